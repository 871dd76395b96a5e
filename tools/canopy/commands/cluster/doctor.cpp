// `canopy doctor`: prints the daemon's diagnosis.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "common/progress_bar.hpp"
#include "node/client/verb_results.hpp"

namespace canopy::tools {
namespace {

struct DoctorCommand {
  bool strict = false;
};

boost::json::object request_diagnosis(const Context& context) {
  ProgressBar progress;
  progress.show("checking peers", 0);
  return call_verb(context, "doctor", {}, {});
}

int run_doctor(Context& context, const DoctorCommand& command) {
  const boost::json::object diagnosis = request_diagnosis(context);
  bool healthy = true;
  std::string text;
  for (const Finding& finding : client::findings_in(diagnosis)) {
    healthy &= finding.severity == Finding::Severity::ok ||
               (finding.severity == Finding::Severity::warning && !command.strict);
    text += escaped(fmt::format("{:9}{:13}{}", to_string(finding.severity), finding.check,
                                finding.message)) +
            '\n';
    if (!finding.remedy.empty()) text += escaped(fmt::format("{:22}{}", "", finding.remedy)) + '\n';
  }
  context.report({{"ok", healthy}, {"findings", diagnosis.at("findings")}}, text);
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
