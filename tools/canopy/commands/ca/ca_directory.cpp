#include "canopy/commands/ca/ca_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <sys/file.h>
#include <sys/stat.h>
#include <utility>

#include <fmt/core.h>
#include <openssl/x509.h>

#include "base/text.hpp"
#include "canopy/failure.hpp"
#include "canopy/output/output.hpp"
#include "io/clock.hpp"
#include "io/durable_file.hpp"

namespace canopy::tools {
namespace {

// Leaves room for the suffixes within a file name of 255 bytes.
constexpr std::size_t certified_name_bytes_max = 247;
constexpr std::size_t alt_names_max = 100;

std::string serial_of(const X509& certificate) {
  const ASN1_INTEGER* serial = X509_get0_serialNumber(&certificate);
  const unsigned char* bytes = ASN1_STRING_get0_data(serial);
  return to_hex(std::string(bytes, bytes + ASN1_STRING_length(serial)));
}

// A missing or damaged certificate can be replaced too.
std::vector<std::string> earlier_names(const std::string& path) {
  try {
    return net::host_names(*net::read_certificates(path).front());
  } catch (const std::runtime_error&) {
    return {};
  }
}

std::string archive_file(const std::string& serial) { return "issued/" + serial + ".pem"; }

}  // namespace

std::string CaDirectory::name_problem(const std::string& name) {
  if (name == "ca" || name == "crl")
    return fmt::format("'{}' is reserved for the CA's own files", name);
  if (is_valid_name(name) && name.size() <= certified_name_bytes_max &&
      name.find('/') == std::string::npos)
    return {};
  return fmt::format("give 1 to {} bytes of printable text without a slash",
                     certified_name_bytes_max);
}

CaDirectory::CaDirectory(std::string path, bool create) : path_(std::move(path)) {
  std::error_code error;
  if (create) std::filesystem::create_directories(path_, error);
  if (error) throw Failure(fmt::format("cannot create {}: {}", path_, error.message()));
  if (!create && !has("ca.pem"))
    throw Failure(
        fmt::format("{} does not exist: create the CA with `canopy ca init`", path_of("ca.pem")));
  lock_.reset(::opendir(path_.c_str()));
  if (!lock_ || ::flock(::dirfd(lock_.get()), LOCK_EX) != 0)
    throw Failure(fmt::format("cannot lock {}: {}", path_, node::last_error().message()));
}

WallTime CaDirectory::init(WallTime expiry) {
  for (const char* file : {"ca.pem", "ca.key", "crl.pem"})
    if (has(file))
      throw Failure(
          fmt::format("{} already exists: choose another directory for a new CA", path_of(file)));
  const net::CertifiedKey authority = net::create_authority(expiry);
  write("crl.pem", net::to_pem(*net::create_revocation_list(authority)));
  return write_pair("ca", authority);
}

WallTime CaDirectory::issue(const std::string& name, WallTime expiry, bool renew,
                            const std::vector<std::string>& alt_names) {
  for (const std::string& file : {name + ".pem", name + ".key"})
    if (!renew && has(file))
      throw Failure(fmt::format("{} already exists: use --renew to replace it", path_of(file)));
  if (alt_names.size() > alt_names_max)
    throw UsageError(fmt::format("--alt-name: give at most {}", alt_names_max));
  const std::vector<std::string> earlier = earlier_names(path_of(name + ".pem"));
  const net::CertifiedKey authority = read_authority();
  const net::CertifiedKey peer =
      net::issue_certificate(authority, name, expiry, alt_names.empty() ? earlier : alt_names);
  if (const WallTime end = net::expiry_of(*authority.certificate); end < expiry)
    complain(
        fmt::format("warning: the CA expires at {}, and the new certificate with it: replace the "
                    "CA before then",
                    net::format_utc(end)));
  for (const std::string& each : earlier)
    if (!net::has_alternative_name(*peer.certificate, each))
      complain(fmt::format("the new certificate is no longer for {}", each));
  std::error_code reported_by_write;
  std::filesystem::create_directory(path_of("issued"), reported_by_write);
  write(archive_file(serial_of(*peer.certificate)), net::to_pem(*peer.certificate));
  return write_pair(name, peer);
}

BundleFiles CaDirectory::files_of(const std::string& name, WallTime expiry, bool renew,
                                  const std::vector<std::string>& alt_names) {
  const auto revoked = read_list();
  if (renew || !has(name + ".pem")) issue(name, expiry, renew, alt_names);
  const auto certificate = read_certificate(name + ".pem");
  const bool expired = net::expiry_of(*certificate) < net::wall_now();
  if (expired || X509_CRL_get0_by_cert(revoked.get(), nullptr, certificate.get()) == 1)
    throw Failure(fmt::format("{} {}: use --renew to replace it", path_of(name + ".pem"),
                              expired ? "has expired" : "is revoked"));
  for (const std::string& each : alt_names)
    if (!net::has_alternative_name(*certificate, each))
      throw Failure(
          fmt::format("{} is not for {}: use --renew to replace it", path_of(name + ".pem"), each));
  // During a change of CA, ca.pem holds both.
  std::string authorities;
  for (const auto& authority : net::read_certificates(path_of("ca.pem")))
    authorities += net::to_pem(*authority);
  return {{"ca.pem", authorities},
          {"crl.pem", net::to_pem(*revoked)},
          {"peer.pem", net::to_pem(*certificate)},
          {"peer.key", net::to_pem(*net::read_private_key(path_of(name + ".key")))}};
}

std::size_t CaDirectory::revoke(const std::string& name, bool keep_current) {
  std::vector<Issued> matches = list();
  std::erase_if(matches, [&](const Issued& issued) { return issued.name != name; });
  if (matches.empty())
    throw Failure(
        fmt::format("this CA has issued no certificate for '{}': see `canopy ca list`", name));
  const std::string kept = keep_current ? serial_of(*read_certificate(name + ".pem")) : "";
  const net::CertifiedKey authority = read_authority();
  const auto revoked = read_list();
  std::size_t count = 0;
  for (const Issued& issued : matches) {
    if (issued.serial != kept &&
        net::revoke_certificate(authority, *revoked,
                                *read_certificate(archive_file(issued.serial))))
      ++count;
  }
  write("crl.pem", net::to_pem(*revoked));
  return count;
}

std::vector<CaDirectory::Issued> CaDirectory::list() const {
  std::vector<Issued> all;
  if (!has("issued")) return all;
  const auto revoked = read_list();
  for (const auto& entry : std::filesystem::directory_iterator(path_of("issued"))) {
    if (entry.path().extension() != ".pem") continue;
    const auto certificate = read_certificate("issued" / entry.path().filename());
    const std::vector<std::string> names = net::certified_names(*certificate);
    all.push_back({names.empty() ? "" : names.front(), net::expiry_of(*certificate),
                   serial_of(*certificate),
                   X509_CRL_get0_by_cert(revoked.get(), nullptr, certificate.get()) == 1});
  }
  std::ranges::sort(all);
  return all;
}

std::string CaDirectory::path_of(const std::string& file) const {
  return std::filesystem::path(path_) / file;
}

bool CaDirectory::has(const std::string& file) const {
  return std::filesystem::exists(std::filesystem::symlink_status(path_of(file)));
}

net::OpenSslPtr<X509> CaDirectory::read_certificate(const std::string& file) const {
  return std::move(net::read_certificates(path_of(file)).front());
}

net::CertifiedKey CaDirectory::read_authority() const {
  return {read_certificate("ca.pem"), net::read_private_key(path_of("ca.key"))};
}

net::OpenSslPtr<X509_CRL> CaDirectory::read_list() const {
  auto lists = net::read_revocation_lists(path_of("crl.pem"));
  if (lists.size() > 1)
    throw Failure(path_of("crl.pem") +
                  " must contain only this CA's list: keep bundles in another file");
  return std::move(lists.front());
}

// Only their owner can read keys; certificates and revocation lists are public.
void CaDirectory::write(const std::string& file, const std::string& text) {
  const std::filesystem::path path = path_of(file);
  auto error = node::replace_file(path.parent_path(), path.filename(), text);
  if (!error && ::chmod(path.c_str(), file.ends_with(".key") ? 0600 : 0644) != 0)
    error = node::last_error();
  if (error) throw Failure(fmt::format("cannot write {}: {}", path.string(), error.message()));
}

WallTime CaDirectory::write_pair(const std::string& name, const net::CertifiedKey& pair) {
  write(name + ".key", net::to_pem(*pair.key));
  write(name + ".pem", net::to_pem(*pair.certificate));
  return net::expiry_of(*pair.certificate);
}

}  // namespace canopy::tools
