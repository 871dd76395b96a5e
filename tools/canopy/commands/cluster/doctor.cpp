// `canopy doctor`: prints the daemon's diagnosis.
#include <algorithm>

#include <boost/json/array.hpp>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"

namespace canopy::tools {
namespace {

struct DoctorCommand {
  bool strict = false;
};

control::Diagnosis request_diagnosis(Context& context) {
  ProgressBar progress;
  progress.show("checking peers", 0);
  return context.ask<control::Diagnosis>(control::request(&control::Request::mutable_diagnose));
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

int run_doctor(Context& context, const DoctorCommand& command) {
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

void declare_doctor(Command& command) {
  auto& given = command.runs(run_doctor);
  command.flag("--strict", given.strict, "Exit with status 1 on warnings, too");
  command.footer(
      "The daemon connects to up to 32 neighbours and seeds, and asks each to connect back.\n"
      "Each problem comes with a remedy. The exit status is 1 if there is an error.");
}

const Registration doctor_entry(Section::cluster, 30, "doctor", declare_doctor,
                                "Check the ring, certificates, disk space, storage and deliveries");

}  // namespace
}  // namespace canopy::tools
