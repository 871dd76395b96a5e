// The files of a certificate authority: ca.pem, ca.key, crl.pem, NAME.pem and NAME.key, and a copy
// of every certificate in issued/, so that replaced ones can still be revoked. The directory is
// locked while the object exists. Failures throw std::runtime_error.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <dirent.h>

#include "canopy/commands/ca/bundle.hpp"
#include "node/links/tls/certificate_authority.hpp"

namespace canopy::tools {

class CaDirectory {
 public:
  struct Issued {
    std::string name;
    WallTime expiry;
    std::string serial;
    bool revoked = false;
    auto operator<=>(const Issued&) const = default;
  };

  // Empty if certificates can be issued for this name.
  static std::string name_problem(const std::string& name);

  CaDirectory(std::string path, bool create);

  // Both return the new certificate's expiry.
  WallTime init(WallTime expiry);
  WallTime issue(const std::string& name, WallTime expiry, bool renew,
                 const std::vector<std::string>& alt_names);
  // What the peer needs: ca.pem, crl.pem, and its certificate and key as peer.pem and peer.key.
  // Issues the certificate if there is none, or with `renew`. Refuses a revoked or expired one.
  BundleFiles files_of(const std::string& name, WallTime expiry, bool renew,
                       const std::vector<std::string>& alt_names);
  // Returns the number of newly revoked certificates.
  std::size_t revoke(const std::string& name, bool keep_current);
  std::vector<Issued> list() const;

  std::string path_of(const std::string& file) const;

 private:
  bool has(const std::string& file) const;
  net::OpenSslPtr<X509> read_certificate(const std::string& file) const;
  net::CertifiedKey read_authority() const;
  net::OpenSslPtr<X509_CRL> read_list() const;
  void write(const std::string& file, const std::string& text);
  WallTime write_pair(const std::string& name, const net::CertifiedKey& pair);

  std::string path_;
  std::unique_ptr<DIR, int (*)(DIR*)> lock_{nullptr, ::closedir};
};

}  // namespace canopy::tools
