// Answers `canopy file status` for a receiver, after checking its files. It also reads the files
// that `--until-current` depends on.
#pragma once

#include "files/auditor.hpp"
#include "files/downloads.hpp"

namespace canopy::files {

class StatusService {
 public:
  // The references must outlive this object. `on_state` is as in Env::join.
  StatusService(const Download::Context& context, const Catalog& catalog, Downloads& downloads,
                Env::Done on_state);

  void tick();
  // Compares the contents of the unread downloads, unless that is under way.
  void read_unread();

 private:
  enum class Audit : std::uint8_t {
    sizes,     // for `status`
    contents,  // for `status --verify`
    unread,    // the same check, for `--until-current`
  };

  Auditor::Handlers audit_handlers(Audit audit);
  bool on_inquiry(const Buffer& payload, const Respond& respond);
  std::string outdated_name(const Download& download) const;
  Buffer inventory(bool checking) const;

  const Download::Context& context_;
  const Catalog& catalog_;
  Downloads& downloads_;
  Auditor sizes_;
  Auditor contents_;
  Auditor unread_;
  Attachment member_;
};

}  // namespace canopy::files
