// Reads a group's catalog once, for commands that end soon. That needs the right to join.
#pragma once

#include "files/attachment.hpp"
#include "files/catalog.hpp"

namespace canopy::files {

class CatalogQuery {
 public:
  CatalogQuery(Env& env, Duration time_max) : env_(env), due_at_(env.now() + time_max) {
    result_ = check_locality(env.here);
    if (*result_) return;
    result_.reset();
    const auto on_message = [this](const Buffer& payload, const Respond&) {
      catalog.read(payload.view());
      result_ = Problem();
      return false;
    };
    named_.emplace(env, Interest{env.here.group, on_message, 0, true},
                   [this](const Problem& problem) {
                     if (problem && !result_) result_ = problem;
                   });
  }

  // Nothing until the catalog has been read, or that has failed.
  std::optional<Problem> result() const {
    if (result_ || env_.now() < due_at_) return result_;
    return Problem{errc::timed_out, "the group's root has not answered"};
  }

  Catalog catalog;

 private:
  Env& env_;
  const MonoTime due_at_;
  std::optional<Problem> result_;
  std::optional<Attachment> named_;
};

}  // namespace canopy::files
