#include "gateway/aws/status_endpoints.hpp"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "gateway/aws/answers.hpp"
#include "gateway/aws/base_url.hpp"
#include "gateway/aws/json_writer.hpp"

namespace canopy::gateway {

namespace {

Answer status_answer(std::string body, unsigned status = 200) {
  return {status, plain_json_type, {}, {}, std::move(body)};
}

Answer health_answer(const std::string& problem) {
  std::string body;
  append_json_object(body, [&](JsonWriter& writer) {
    writer.text("status", problem.empty() ? "ok" : "failing");
    if (!problem.empty()) writer.text("reason", problem);
  });
  return status_answer(std::move(body), problem.empty() ? 200 : 503);
}

// Scripts grep these bodies, so the spaces matter. Declared queues exist before the gateway
// listens, so every start-up stage is complete.
std::optional<Answer> localstack_answer(std::string_view name, const Service& service) {
  if (name == "health")
    return status_answer(
        fmt::format(R"({{"services": {{"sqs": "{0}", "sts": "{0}", "sns": "{0}"}}, )"
                    R"("edition": "canopy", "version": "{1}"}})",
                    service.problem().empty() ? "running" : "error", CANOPY_VERSION));
  if (name == "init")
    return status_answer(R"({"completed": {"BOOT": true, "START": true, "READY": true, )"
                         R"("SHUTDOWN": false}, "scripts": []})");
  for (const std::string_view stage : {"init/boot", "init/start", "init/ready", "init/shutdown"})
    if (equal_ignoring_case(name, stage))
      return status_answer(
          fmt::format(R"({{"completed": {}, "scripts": []}})", stage != "init/shutdown"));
  return std::nullopt;
}

}  // namespace

std::optional<Answer> answer_status(std::string_view path, const Service& service) {
  constexpr std::string_view localstack = "/_localstack/";
  path = without_trailing_slashes(path);
  if (path == "/health") return health_answer(service.problem());
  if (!path.starts_with(localstack)) return std::nullopt;
  return localstack_answer(path.substr(localstack.size()), service);
}

}  // namespace canopy::gateway
