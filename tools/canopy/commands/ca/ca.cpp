// ca: a certificate authority in a directory, for TLS between peers. It needs no daemon.
#include <boost/json/array.hpp>
#include <fmt/core.h>
#include <unistd.h>

#include "canopy/command.hpp"
#include "canopy/commands/ca/ca_directory.hpp"
#include "canopy/output/output.hpp"
#include "io/clock.hpp"

namespace canopy::tools {
namespace {

struct CaCommand {
  std::string directory;
  std::string name;
  std::vector<std::string> files;
  std::vector<std::string> alt_names;
  std::optional<std::uint64_t> days;
  bool renew = false;
  bool keep_current = false;
};

constexpr const char* ca_footer =
    "Examples:\n"
    "  canopy ca init pki\n"
    "  canopy ca issue pki a\n"
    "  canopyd --name a --tls-ca pki/ca.pem --tls-certificate pki/a.pem --tls-key pki/a.key \\\n"
    "          --tls-crl pki/crl.pem\n"
    "  canopy ca bundle pki b canopyd.toml | ssh b sudo tar -xmC /etc/canopy\n\n"
    "Anyone who has DIR/ca.key can join the cluster under any name. Peers do not need it.";

WallTime expiry_after(std::uint64_t days) { return net::wall_now() + std::chrono::days(days); }

void report_certificate(const CaDirectory& directory, const std::string& name, WallTime expiry,
                        bool as_json) {
  const std::string certificate = directory.path_of(name + ".pem");
  const std::string key = directory.path_of(name + ".key");
  if (!as_json)
    return print_line(escaped(
        fmt::format("wrote {} and {}, valid until {}", certificate, key, net::format_utc(expiry))));
  boost::json::object object;
  put_bytes(object, "certificate", certificate);
  put_bytes(object, "key", key);
  object["expires"] = net::format_utc(expiry);
  print_json(object);
}

void init_ca(CaDirectory& directory, const CaCommand& command, bool as_json) {
  const WallTime expiry = directory.init(expiry_after(command.days.value_or(3650)));
  report_certificate(directory, "ca", expiry, as_json);
}

void issue_for_peer(CaDirectory& directory, const CaCommand& command, bool as_json) {
  const WallTime expiry = directory.issue(command.name, expiry_after(command.days.value_or(365)),
                                          command.renew, command.alt_names);
  report_certificate(directory, command.name, expiry, as_json);
}

void revoke_peer(CaDirectory& directory, const CaCommand& command, bool as_json) {
  const std::size_t count = directory.revoke(command.name, command.keep_current);
  const std::string list = directory.path_of("crl.pem");
  if (!as_json)
    return print_line(escaped(
        fmt::format("revoked {} certificate(s): copy {} to every peer (--tls-crl) and send SIGHUP",
                    count, list)));
  boost::json::object object;
  object["revoked"] = count;
  put_bytes(object, "crl", list);
  print_json(object);
}

void list_issued(CaDirectory& directory, const CaCommand& /*command*/, bool as_json) {
  std::vector<std::vector<std::string>> rows{{"NAME", "SERIAL", "EXPIRES", "STATE"}};
  boost::json::array objects;
  for (const CaDirectory::Issued& issued : directory.list()) {
    const char* state = issued.expiry < net::wall_now() ? "expired" : "valid";
    if (issued.revoked) state = "revoked";
    const std::string expires = net::format_utc(issued.expiry);
    rows.push_back({issued.name, issued.serial, expires, state});
    objects.push_back(
        {{"name", issued.name}, {"serial", issued.serial}, {"expires", expires}, {"state", state}});
  }
  if (!as_json) return print(table(rows));
  boost::json::object object;
  object["certificates"] = std::move(objects);
  print_json(object);
}

void print_bundle(CaDirectory& directory, const CaCommand& command, bool as_json) {
  if (as_json) throw UsageError("ca bundle prints a tar archive, so it cannot be used with --json");
  if (::isatty(STDOUT_FILENO) == 1)
    throw UsageError("ca bundle prints a tar archive: redirect it to a file or a pipe");
  BundleFiles files = read_bundle_files(command.files);
  refuse_foreign_keys(files, directory.path_of(""), command.name);
  files.merge(directory.files_of(command.name, expiry_after(command.days.value_or(365)),
                                 command.renew, command.alt_names));
  print(to_tar(files));
}

void declare_ca(Command& ca) {
  using Action = void (*)(CaDirectory&, const CaCommand&, bool as_json);
  auto& command = ca.options<CaCommand>();
  ca.footer(ca_footer);
  const auto add = [&](Action action, const char* name, const char* help) -> cli::Command {
    Command& added = ca.add_subcommand(name, help);
    added.footer(ca_footer);
    added.runs_without_daemon([&command, action](bool as_json) {
      CaDirectory directory(command.directory, action == init_ca);
      action(directory, command, as_json);
      return 0;
    });
    added.option("directory", command.directory, "The CA's directory").required().value_name("DIR");
    if (action != init_ca && action != list_issued)
      added.option("name", command.name, "The peer's --name")
          .required()
          .check(CaDirectory::name_problem)
          .value_name("NAME");
    return added;
  };
  const auto add_days = [&](cli::Command to, const char* help) {
    to.option("--days", command.days, help)
        .time_in(std::chrono::days(1))
        .range(1, 36'500)
        .value_name("N");
  };
  add_days(add(init_ca, "init", "Create a CA: DIR/ca.pem, DIR/ca.key and DIR/crl.pem"),
           "Days of validity (default 3650)");
  cli::Command issue =
      add(issue_for_peer, "issue", "Issue a peer certificate: DIR/NAME.pem and DIR/NAME.key");
  add_days(issue, "Days of validity (default 365), limited by the CA's");
  issue.flag("--renew", command.renew, "Replace existing files; the old certificate stays valid");
  cli::Command bundle = add(print_bundle, "bundle",
                            "Print a tar archive of a host's files for /etc/canopy: ca.pem, "
                            "crl.pem, peer.pem and peer.key. Issues a missing certificate");
  bundle.option("files", command.files, "Further files, such as canopyd.toml").value_name("FILE");
  add_days(bundle, "Days of validity of a new certificate (default 365)");
  bundle.flag("--renew", command.renew, "Issue a new certificate; the old one stays valid");
  const auto check_alt_name = [](const std::string& text) {
    return net::is_alternative_name(text) ? "" : "give one host name or IP address, without a port";
  };
  for (cli::Command each : {issue, bundle})
    each.option("--alt-name", command.alt_names,
                "Another name or address by which clients connect; repeatable. A renewal without "
                "it keeps the earlier ones")
        .repeatable()
        .check(check_alt_name)
        .value_name("HOST");
  add(revoke_peer, "revoke", "Add all certificates of a peer to DIR/crl.pem")
      .flag("--keep-current", command.keep_current, "Do not revoke the one in DIR/NAME.pem");
  add(list_issued, "list", "List the issued certificates");
}

const Registration ca_entry(Section::admin, 20, "ca", declare_ca,
                            "Create and revoke certificates for TLS between peers");

}  // namespace
}  // namespace canopy::tools
