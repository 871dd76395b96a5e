#include "storage/postgres/url.hpp"

#include <algorithm>

#include <boost/algorithm/string/split.hpp>
#include <libpq-fe.h>

namespace canopy::postgres {

Settings parse_url(const std::string& url) {
  Settings settings;
  // libpq's error message is not requested, because it may quote the password.
  PQconninfoOption* options = PQconninfoParse(url.c_str(), nullptr);
  for (const auto* option = options; option != nullptr && option->keyword != nullptr; ++option)
    if (option->val != nullptr) settings[option->keyword] = option->val;
  PQconninfoFree(options);
  return settings;
}

std::vector<Settings> split_hosts(const Settings& settings) {
  std::map<std::string, std::vector<std::string>> lists;
  std::size_t count = 1;
  for (const char* keyword : {"host", "hostaddr", "port"}) {
    const auto found = settings.find(keyword);
    if (found == settings.end() || found->second.empty()) continue;
    boost::split(lists[keyword], found->second, [](char c) { return c == ','; });
    if (found->first != "port") count = std::max(count, lists[keyword].size());
  }
  std::vector<Settings> servers(count, settings);
  for (const auto& [keyword, items] : lists) {
    if (keyword == "port" && items.size() == 1) continue;
    if (items.size() != count) return {settings};
    // In a list, an empty port means the standard one and not PGPORT.
    for (std::size_t i = 0; i < count; ++i)
      servers[i][keyword] = keyword == "port" && items[i].empty() ? "5432" : items[i];
  }
  return servers;
}

std::optional<std::string> problem_with_url(const std::string& url) {
  constexpr std::size_t url_bytes_max = 4096;
  std::string form = "give a URL such as postgresql://USER@HOST1,HOST2:5433/DATABASE";
  if (!url.starts_with("postgresql://") && !url.starts_with("postgres://")) return form;
  if (url.size() > url_bytes_max) return "the URL is longer than 4096 bytes";
  // libpq would take part of such a password for a host, and print it in its errors.
  if (const std::size_t at = url.rfind('@');
      at != std::string::npos && at != url.find_first_of("@/?", url.find("//") + 2))
    return "percent-encode special characters in the user, password and parameters: @ as %40, / as "
           "%2F, ? as %3F";
  Settings settings = parse_url(url);
  if (settings.empty() || url.find('\0') != std::string::npos)
    return "the URL has a syntax error, an unknown parameter or invalid percent-encoding: " + form;
  if (settings["port"].find_first_not_of("0123456789,") != std::string::npos)
    return "the URL has a port that is not a number: " + form;
  return std::nullopt;
}

std::string redact_url(const std::string& url) {
  if (url.find_first_of(":=@") == std::string::npos) return url;
  if (problem_with_url(url)) return "(hidden, as it may contain a password)";
  std::string shown = url;
  const std::size_t query = shown.find('?');
  if (query != std::string::npos &&
      std::min(shown.find("password", query), shown.find('%', query)) != std::string::npos)
    shown.replace(query + 1, std::string::npos, "***");
  const std::size_t colon = shown.find(':', shown.find("//"));
  if (const std::size_t at = shown.find('@'); at != std::string::npos && colon < at)
    shown.replace(colon + 1, at - colon - 1, "***");
  return shown;
}

}  // namespace canopy::postgres
