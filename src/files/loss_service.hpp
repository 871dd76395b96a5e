// Tells a dry run what its replacement would remove from this receiver. The question comes in
// parts through the status group, encrypted with a secret from the named group.
#pragma once

#include "files/catalog.hpp"
#include "files/download.hpp"

namespace canopy::files {

class LossService {
 public:
  // The references must outlive this object.
  LossService(const Download::Context& context, const Catalog& catalog)
      : context_(context), catalog_(catalog) {}

  void on_announcement(const Announcement& heard);
  // Returns an Inventory, which has no `encrypted_losses` if the question is not understood.
  Buffer answer(const Inquiry& inquiry);
  void tick();

 private:
  struct Question {
    LossQuestion parts;  // merged
    std::uint64_t next_part = 0;
    MonoTime asked_at{};
    std::optional<Losses> answer;
    Lifetime lifetime;
  };

  Question* take_part(const LossQuestion& part);
  void search(Question& question);

  const Download::Context& context_;
  const Catalog& catalog_;
  std::string announced_secret_;
  std::map<std::string, Question> questions_;  // by id
};

}  // namespace canopy::files
