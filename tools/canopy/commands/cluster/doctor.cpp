// `canopy doctor`: prints the daemon's diagnosis.
#include <algorithm>

#include <boost/json/array.hpp>

#include "canopy/commands.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {
namespace {

control::Diagnosis request_diagnosis(Context& context) {
  ProgressBar progress;
  progress.show("checking peers", 0);
  return context.client.ask<control::Diagnosis>(
      control::request(&control::Request::mutable_diagnose), context.deadline());
}

void print_diagnosis_json(const control::Diagnosis& diagnosis, bool healthy) {
  boost::json::array findings;
  for (const control::Finding& finding : diagnosis.findings()) {
    boost::json::object object{{"check", finding.check()}, {"severity", finding.severity()}};
    put_bytes(object, "message", finding.message());
    object["remedy"] = finding.remedy();
    findings.push_back(std::move(object));
  }
  print_json({{"ok", healthy}, {"findings", std::move(findings)}});
}

void print_diagnosis(const control::Diagnosis& diagnosis) {
  for (const control::Finding& finding : diagnosis.findings()) {
    print_line(escaped(
        fmt::format("{:9}{:13}{}", finding.severity(), finding.check(), finding.message())));
    if (!finding.remedy().empty())
      print_line(escaped(fmt::format("{:22}{}", "", finding.remedy())));
  }
}

}  // namespace

int run(Context& context, const DoctorCommand& command) {
  const control::Diagnosis diagnosis = request_diagnosis(context);
  const bool healthy = std::all_of(diagnosis.findings().begin(), diagnosis.findings().end(),
                                   [&](const control::Finding& finding) {
                                     return finding.severity() == "ok" ||
                                            (finding.severity() == "warning" && !command.strict);
                                   });
  if (context.json)
    print_diagnosis_json(diagnosis, healthy);
  else
    print_diagnosis(diagnosis);
  return healthy ? 0 : 1;
}

}  // namespace canopy::tools
