#include "overlay/interest/directory/directory.hpp"

#include <algorithm>
#include <charconv>

#include "base/text.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"

namespace canopy::interest {
namespace {

using std::chrono::milliseconds;

wire::GroupName directory_group(const std::string& role, const wire::GroupName& name, Scope scope) {
  const std::size_t length = scope == Scope::all_names ? 0 : name.name.find('.');
  const std::string key = name.creator + '\n' + name.name.substr(0, length);
  return scribe::internal_group(role + Id::hash_of(key, Id::bits).to_hex());
}

std::string age_text(MonoTime time, MonoTime now) {
  const auto age = std::chrono::duration_cast<milliseconds>(now - time).count();
  return std::to_string(std::min<std::int64_t>(age, INT32_MAX)) + ' ';
}

// Removes a number and the space after it.
std::optional<std::int32_t> take_age(std::string_view& line) {
  std::int32_t age = 0;
  const auto [end, error] = std::from_chars(line.data(), line.data() + line.size(), age);
  line.remove_prefix(static_cast<std::size_t>(end - line.data()));
  if (error != std::errc() || !line.starts_with(' ')) return std::nullopt;
  line.remove_prefix(1);
  return age;
}

}  // namespace

wire::GroupName subscribers_group(const wire::GroupName& name, Scope scope) {
  return directory_group(std::string(scribe::announcements_prefix), name, scope);
}

wire::GroupName publishers_group(const wire::GroupName& name, Scope scope) {
  return directory_group("publishers:", name, scope);
}

std::string encode(const std::vector<Announcement>& announcements, MonoTime now) {
  std::string text;
  for (const auto& [name, sent] : announcements) {
    text += sent ? age_text(sent->first, now) + age_text(sent->last, now) : "-1 -1 ";
    text += name;
    text += '\n';
  }
  return text;
}

std::vector<Announcement> decode(std::string_view text, MonoTime now) {
  std::vector<Announcement> announcements;
  while (announcements.size() < announcements_max) {
    const std::size_t end = text.find('\n');
    if (end == std::string_view::npos) break;
    std::string_view line = text.substr(0, end);
    text.remove_prefix(end + 1);
    const auto first = take_age(line);
    const auto last = take_age(line);
    if (!first || !last || *first < *last || !is_valid_name(line)) continue;
    Announcement& added = announcements.emplace_back();
    added.name = line;
    if (*last >= 0) added.sent = {now - milliseconds(*first), now - milliseconds(*last)};
  }
  return announcements;
}

}  // namespace canopy::interest
