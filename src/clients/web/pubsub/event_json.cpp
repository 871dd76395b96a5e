#include "clients/web/pubsub/event_json.hpp"

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include "base/base64.hpp"
#include "base/text.hpp"
#include "base/text/loss_cause.hpp"
#include "gateway/aws/json_writer.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::clients::web {
namespace {

// JSON allows these characters in strings, but some clients split lines at them.
void escape_unicode_line_breaks(std::string& out, std::size_t from) {
  constexpr std::pair<std::string_view, std::string_view> escapes[] = {
      {"\xc2\x85", "\\u0085"}, {"\xe2\x80\xa8", "\\u2028"}, {"\xe2\x80\xa9", "\\u2029"}};
  for (const auto& [character, escape] : escapes) {
    if (out.find(character, from) == std::string::npos) continue;
    const std::string text = out.substr(from);
    out.resize(from);
    std::size_t done = 0;
    for (auto at = text.find(character); at != std::string::npos; at = text.find(character, done)) {
      out.append(text, done, at - done).append(escape);
      done = at + character.size();
    }
    out.append(text, done);
  }
}

json::array member_names(const std::vector<MemberName>& members) {
  json::array names;
  for (const MemberName& member : members) names.emplace_back(member.name);
  return names;
}

}  // namespace

void put_bytes(json::object& object, std::string_view name, std::string_view bytes) {
  const bool text = is_utf8(bytes);
  object[std::string(name) + (text ? "" : "_base64")] =
      text ? std::string(bytes) : to_base64(bytes);
}

json::array headers_json(const Headers& headers) {
  json::array list;
  for (const auto& [key, value] : headers) {
    json::object& header = list.emplace_back(json::object_kind).get_object();
    put_bytes(header, "key", key);
    put_bytes(header, "value", value);
  }
  return list;
}

void append_message_fields(std::string& out, const Message& message, std::string_view cluster,
                           bool with_payload) {
  const std::size_t start = out.size();
  out += R"("event":"message","group":)";
  gateway::append_json_string(out, message.group.to_string(cluster));
  out.append(R"(,"id":")").append(format_id(message.id)) += '"';
  if (message.epoch != 0)
    out += fmt::format(R"(,"epoch":{},"position":{})", message.epoch, message.position);
  if (message.stored_at_ms != 0) out += fmt::format(R"(,"stored_at_ms":{})", message.stored_at_ms);
  if (message.anycast) out += R"(,"anycast":true)";
  if (message.last) out += R"(,"last":true)";
  if (message.is_removal()) out += R"(,"removed":true)";
  if (message.request)
    out += fmt::format(R"(,"reply_within_ms":{})", message.request->within.count());
  if (!message.headers.empty())
    out.append(R"(,"headers":)").append(json::serialize(headers_json(message.headers)));
  const std::string_view payload = message.payload.view();
  if (with_payload && is_utf8(payload))
    gateway::append_json_string(out.append(R"(,"payload":)"), payload);
  else if (with_payload)
    out.append(R"(,"payload_base64":")").append(to_base64(payload)) += '"';
  out += '}';
  escape_unicode_line_breaks(out, start);
}

json::object notice_json(const Event& event, const StreamPosition& position) {
  if (detail::SubscriptionReader::is_skip(event))
    return {{"event", "skipped"}, {"after", format_position(position)}};
  if (const auto* lost = std::get_if<Lost>(&event))
    return {{"event", "lost"}, {"count", lost->count}, {"cause", cause_name(lost->cause)}};
  if (const auto* gap = std::get_if<Gap>(&event))
    return {{"event", "gap"},
            {"count", gap->last == 0 ? 0 : gap->last - gap->first + 1},
            {"cause", cause_name(gap->cause)},
            {"epoch", gap->epoch},
            {"first", gap->first},
            {"last", gap->last}};
  if (const auto* presence = std::get_if<Presence>(&event))
    return {{"event", "presence"},
            {"members", presence->members},
            {"complete", presence->complete},
            {"joined", member_names(presence->joined)},
            {"left", member_names(presence->left)}};
  if (const auto* request = std::get_if<RequestEnded>(&event))
    return {{"event", "request_ended"}, {"id", format_id(request->id)}};
  if (const auto* sync = std::get_if<Sync>(&event)) return {{"event", to_string(sync->state)}};
  const auto* detached = std::get_if<Detached>(&event);
  if (detached && !detached->reason)
    return {{"event", "ended"}, {"complete", true}, {"after", format_position(position)}};
  json::object notice = detached ? failure(detached->reason).body : json::object();
  notice["event"] = detached ? "ended" : "no_last";
  return notice;
}

}  // namespace canopy::clients::web
