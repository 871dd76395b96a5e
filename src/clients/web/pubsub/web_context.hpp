// What the publishers and subscribers of the HTTP listener share. Used on the node's executor only.
#pragma once

#include "base/base64.hpp"
#include "clients/session/id_text.hpp"
#include "clients/session/session.hpp"
#include "clients/web/pubsub/run_encoder.hpp"
#include "io/http/connection.hpp"

namespace canopy::clients::web {

inline constexpr auto heartbeat_interval = std::chrono::seconds(15);

struct StreamCounts {
  std::uint64_t event_streams = 0;  // open now
  std::uint64_t websockets = 0;     // open now
  std::uint64_t refused = 0;
  std::uint64_t published = 0;
  std::uint64_t delivered = 0;
};

struct WebContext {
  Hub& hub;
  const std::size_t request_bytes_max;
  Tokens tokens;
  StreamCounts counts = {};
  RunEncoder encoder{hub.cluster};
};

class ConnectionSink : public Sink {
 public:
  ConnectionSink(WebContext& context, std::shared_ptr<net::Connection> connection)
      : context_(context), connection_(std::move(connection)) {}

  bool is_open() const override { return connection_->is_open(); }
  bool congested() const override { return connection_->congested(); }
  void when_writable(std::function<void()> resume) override {
    connection_->when_writable(std::move(resume));
  }
  // Call it before subscribing.
  void continue_from(const JoinOptions& options) {
    has_cursor_ = options.cursor.has_value();
    if (options.cursor) cursor_ = wire::Cursor::decode(*options.cursor).value_or(wire::Cursor());
  }
  void on_mark(const wire::CursorMark& mark) override { mark_ = mark; }

 protected:
  // Whether the client has asked for a cursor, and the present event moves it.
  bool has_mark() const noexcept { return static_cast<bool>(mark_); }
  // Whether the present event moves `after`. In a group with an order, only its position does that.
  bool moves_after(const StreamPosition& position, std::uint64_t epoch_of_event) const noexcept {
    return has_mark() || (has_cursor_ && position.epoch != 0 && epoch_of_event != 0);
  }
  // The value of `after` that continues behind the present event, or behind the message of its run
  // that has `later` others after it. Call it or run_cursor() for each event that has a mark.
  std::string after_text(StreamPosition position, std::uint32_t later = 0) {
    position.sequence -= position.sequence > later ? later : 0;
    cursor_.note(mark_.before(later));
    // An event without a mark, such as the last message, leaves the cursor where it was.
    const bool needs_cursor = has_mark() || position.epoch == 0;
    return format_position(position, needs_cursor ? cursor_.encode(cursor_streams_max) : "");
  }

  // What follows the position in `after` for all messages of the present run, if each appends its
  // index in the run: ".CURSOR.STREAM.". The cursor is that of the first message. Empty if the
  // run has no mark, or the subscriber cannot resume.
  std::string run_cursor(std::uint32_t count) {
    if (!has_mark()) return {};
    cursor_.note(mark_.before(count - 1));
    const std::string first = cursor_.encode(cursor_streams_max);
    cursor_.note(mark_);
    if (first.empty()) return {};
    return '.' + to_base64url(first) + '.' + std::to_string(mark_.stream) + '.';
  }

  WebContext& context_;
  const std::shared_ptr<net::Connection> connection_;

 private:
  // Every event repeats the cursor, at about 16 characters for each stream.
  static constexpr std::size_t cursor_streams_max = 128;

  bool has_cursor_ = false;
  wire::Cursor cursor_;
  wire::CursorMark mark_;
};

}  // namespace canopy::clients::web
