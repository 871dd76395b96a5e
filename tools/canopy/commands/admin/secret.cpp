// secret: generates the secret that admits peers to a cluster.
#include <sys/stat.h>

#include <unistd.h>

#include <canopy/access.hpp>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

void prepare_output_file() {
  struct stat output {};
  if (::fstat(STDOUT_FILENO, &output) != 0 || !S_ISREG(output.st_mode)) return;
  // The shell creates the file with the user's umask, which usually lets every user read it.
  ::fchmod(STDOUT_FILENO, output.st_mode & (S_IRWXU | S_IRWXG));
  // If its last line has no end, an appended secret would become part of it.
  if (output.st_size != 0) print_line("");
}

int run_secret(bool as_json) {
  prepare_output_file();
  if (as_json)
    print_json(boost::json::object{{"secret", make_token()}});
  else
    print_line(make_token());
  return 0;
}

void declare_secret(Command& command) {
  command.runs_without_daemon(run_secret);
  command.footer(
      "canopy secret > cluster.secret      # once; copy it to every host\n"
      "canopyd --listen 0.0.0.0:7400 --join host1:7400 --secret-file cluster.secret");
}

const Registration secret_entry(Section::admin, 9, "secret", declare_secret,
                                "Generate the secret that admits peers to a cluster");

}  // namespace
}  // namespace canopy::tools
