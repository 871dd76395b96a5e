// Compares a receiver's installed files with their manifests. One audit runs at a time, and it
// answers the inquiries that came before its start.
#pragma once

#include "files/pipeline.hpp"
#include "files/storage.hpp"

namespace canopy::files {

class Auditor {
 public:
  struct Item {
    std::shared_ptr<const Manifest> manifest;
    Names skipped;
  };
  struct Handlers {
    std::function<std::vector<Item>()> list;
    // The text is empty if the files are intact.
    std::function<void(const Item&, const std::string& problem)> on_result;
  };
  using Answer = std::function<void(bool is_finished)>;

  // Without `reads_contents`, it compares names and sizes.
  Auditor(Env& env, std::shared_ptr<Destination> destination, bool reads_contents,
          Handlers handlers);

  // Answers within about a second. If the audit is not finished by then, the same nonce asks again.
  void ask(const std::string& nonce, const Answer& answer);
  void tick();
  bool is_idle() const noexcept { return items_.empty(); }

 private:
  enum class Stage : std::uint8_t { waiting, running, finished };
  struct Request {
    std::string nonce;
    Stage stage = Stage::waiting;
    Answer answer = nullptr;
    MonoTime answer_at = never;
  };

  void advance();
  void start_job();

  Env& env_;
  const std::shared_ptr<Destination> destination_;
  const bool reads_contents_;
  const Handlers handlers_;
  std::deque<Request> requests_;
  std::vector<Item> items_;                  // the last one is being audited
  std::optional<std::uint64_t> next_block_;  // once its entries are being checked
  std::string problem_;
  Pipeline jobs_;
};

}  // namespace canopy::files
