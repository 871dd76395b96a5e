// Reads the statements of one policy document and records the first part that cannot be evaluated.
// Such a part does not stop the reader, because a stored policy must always load.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "storage/queue/policy/policy_statement.hpp"

namespace canopy::queue {

class PolicyReader {
 public:
  // `document` is the parsed `text`. `service_keys` must outlive the reader.
  PolicyReader(std::string_view text, const boost::json::object& document,
               std::span<const std::string_view> service_keys);

  // Returns nothing if the object does not have the structure of a statement.
  std::optional<PolicyStatement> read_statement(const boost::json::object& object);

  // Empty if everything read so far can be evaluated.
  const std::string& problem() const noexcept { return problem_; }

 private:
  std::nullopt_t malformed(std::string problem);
  void report(std::string problem);
  bool check_member_names(const boost::json::object& object,
                          std::span<const std::string_view> known);
  bool check_elements(const boost::json::object& object, const PolicyStatement& statement);
  void check_names(const PolicyStatement& statement);
  bool check_no_variables(std::span<const std::string> values);
  bool read_conditions(const boost::json::value& block, PolicyStatement& statement);
  std::optional<Comparison> read_comparison(std::string_view operator_name, std::string_view key,
                                            const std::vector<std::string>& values);

  std::span<const std::string_view> service_keys_;
  bool version_has_variables_ = false;
  std::string problem_;
};

}  // namespace canopy::queue
