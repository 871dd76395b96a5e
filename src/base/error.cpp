#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/dialability.hpp"
#include "base/error_cause.hpp"
#include "base/error_text.hpp"
#include "base/process.hpp"

namespace canopy {

namespace {

// A detail that begins with this is the whole message.
constexpr char whole_text_mark = '\0';

const char* text_of(errc error) noexcept {
  switch (error) {
    case errc::not_active: return "this peer is not an active member of the ring yet";
    case errc::timed_out: return "timed out waiting for a response";
    case errc::shutting_down: return "this peer is shutting down";
    case errc::name_conflict: return "another group has the same id: choose another name";
    case errc::no_such_group:
      return "no such group: nobody has created or joined it, or it was deleted; `canopy create` "
             "creates it";
    case errc::no_member: return "no member of the group took the message";
    case errc::too_large:
      return "the message is too large: its payload exceeds --limit-payload, or it has more "
             "than 64 headers, or 64 KiB of them";
    case errc::queue_full: return "an internal queue is full: try again later";
    case errc::not_joined: return "this peer is not a member of the group";
    case errc::bad_name: return "a name must be 1 to 255 bytes of printable text";
    case errc::unreachable: return "the peer cannot be reached";
    case errc::protocol: return "the other side sent a malformed message";
    case errc::wrong_cluster: return "the other side belongs to another cluster";
    case errc::version: return "the other side uses an incompatible protocol version";
    case errc::limit: return "a configured limit is reached";
    case errc::denied:
      return "access denied: the group's access list does not allow this peer or token: give an "
             "authorised token (canopy: --token-file or CANOPY_TOKEN)";
    case errc::cancelled: return "cancelled";
    case errc::lost_root: return "the group's root became unreachable before it acknowledged";
    case errc::busy: return "the same operation is already in progress: wait for it to finish";
    case errc::unsupported: return "the group's mode does not support this operation";
    case errc::mode_conflict: return "the group already exists in another mode";
    case errc::not_awaited: return "the sender is no longer waiting for a reply";
    case errc::lost_member:
      return "the responder became unreachable before it replied, and no other took the request: "
             "try again";
    case errc::conflict:
      return "a concurrent change was made: check the current state and try again";
    case errc::unconfirmed:
      return "the change was applied, but not all replicas confirmed it: it may be lost if the "
             "root fails now";
    case errc::chain_broken: return "not sent, because an earlier message in its chain failed";
    case errc::no_storage:
      return "the durable group's storage is missing, unreachable or full: it needs a running "
             "canopyd with --gateway, and with --data or --storage";
    case errc::bad_position:
      return "the position is beyond the group's last message, or belongs to a deleted group";
    case errc::no_such_queue: return "no such queue: create it first";
    case errc::no_such_bridge: return "the queue has no bridge to this group";
    case errc::unavailable:
      return "the queues are temporarily unavailable (see the gateway's /health): try again later";
  }
  return "unknown error";
}

std::string storage_text(ErrorCause cause, const std::string& gateway_name) {
  const std::string gateway = gateway_name.empty() ? "gateway" : "gateway '" + gateway_name + "'";
  constexpr const char* if_lost =
      "restore a backup, or start again with an empty group: `canopy delete`, then `canopy create "
      "--mode durable`. If the host is gone for good, first run `canopy ring --forget NAME` and "
      "`canopy storage rm peer:NAME`";
  if (cause == ErrorCause::disk_full)
    return fmt::format(
        "the disk or database of the durable group's {} is full: free some space, for example "
        "with `canopy purge` or `canopy retention`",
        gateway);
  if (cause == ErrorCause::gateway_away)
    return fmt::format(
        "the durable group's storage is unreachable: its {} must be running with --gateway and "
        "the same --data or --storage as before, and its database, if any, must be available. "
        "`canopy doctor` tells which, or that the ring is split. If that data is lost, {}",
        gateway, if_lost);
  return fmt::format(
      "the durable group's {} is running, but its storage does not have the group. If `canopy "
      "create` was interrupted, or you restored a backup from before it, run it again. Otherwise "
      "restart the gateway with its original --data or --storage. If that data is lost, {}",
      gateway, if_lost);
}

std::string text_of(errc error, ErrorCause cause, const std::string& detail) {
  if (detail.starts_with(whole_text_mark)) return detail.substr(1);
  switch (cause) {
    case ErrorCause::none: break;
    case ErrorCause::deleted:
      return "no such group: it was deleted; `canopy create` brings the name back, as an empty "
             "group";
    case ErrorCause::only_subscribers:
      return fmt::format(
          "the group was never created, and exists only through its subscribers, which may be "
          "bridges or patterns: `canopy tree` shows their peers. {}",
          error == errc::mode_conflict
              ? "Its root cannot change its mode while they are there: stop them, and try again"
              : "It ends when they leave. To manage or delete it, run `canopy create` first");
    case ErrorCause::not_durable:
      return fmt::format(
          "the group's mode is {}, so it stores no messages: replaying (from, consumer), history, "
          "retention and purge need a group that was created with `--mode durable`",
          detail.empty() ? "not durable" : detail);
    case ErrorCause::live_only:
      return "a pattern or queue group gets live messages only, and cannot be combined with "
             "`from`, "
             "`consumer` or `filter`: subscribe to one durable group by its name";
    case ErrorCause::too_many_consumers:
      return "the group has 512 consumers, which is a fixed limit, so retrying does not help: "
             "remove one with `canopy history GROUP --forget NAME`";
    case ErrorCause::table_full: return "a configured limit is reached: " + detail;
    case ErrorCause::option_conflict:
      return "the subscription's options conflict" + (detail.empty() ? "" : ": " + detail);
    case ErrorCause::name_in_use:
      return "another peer of the cluster has this node's name: give each node its own";
    case ErrorCause::file_transfer: return detail.empty() ? "the file transfer has failed" : detail;
    case ErrorCause::out_of_reach:
      return "the group's definition, or the majority that it needs, is out of reach: `canopy "
             "doctor` names any missing peers. If none is missing, the definition is lost or was "
             "never created, and `canopy create` supplies it";
    case ErrorCause::too_many_entries:
      return "an access list holds at most 64 entries, for all rights together: let peers share a "
             "group token";
    case ErrorCause::id_reused:
      return "not stored, because the log has another message with this id: use a new id";
    case ErrorCause::consumer_in_use:
      return "another subscriber is reading as this consumer: stop it, or use another name. To "
             "share the work, bridge the group into a queue";
    case ErrorCause::bridge_backlog:
      return "a bridge has not stored the rest of the group's messages: start its gateway, or make "
             "room in its queue. To discard them, use `canopy bridge remove --force`, or `canopy "
             "history GROUP --forget CONSUMER` if its gateway is gone";
    case ErrorCause::forked:
      return "this object belongs to the parent process: create a new one after fork()";
    case ErrorCause::future_time:
      return "the time is in the future, by the gateway's clock: give an earlier one (the default "
             "time zone is UTC)";
    case ErrorCause::disk_full:
      if (error == errc::unconfirmed)
        return fmt::format("{}. The disk of peer '{}' is full: free some space there",
                           text_of(error), detail);
      [[fallthrough]];
    case ErrorCause::gateway_away:
    case ErrorCause::log_missing:
      return (error == errc::timed_out ? "timed out, with an unknown outcome; " : "") +
             storage_text(cause, detail);
    case ErrorCause::not_stored:
      return "the message was not stored, although live subscribers may have got it: this peer "
             "knows of no durable group that has its name or captures it with --subjects";
    case ErrorCause::wrong_log: return "the durable group is not the expected one";
    case ErrorCause::wrong_last_position:
      return "not stored, because the last position is not the expected one: read it again";
    case ErrorCause::wrong_last_id: return "the last publish id is not the expected one";
    case ErrorCause::unchecked_condition:
      return error == errc::limit
                 ? "the gateway's index of subjects is full, so it cannot check the condition"
                 : "the durable group does not support this condition";
    case ErrorCause::old_gateway:
      return "the durable group's gateway does not support this operation";
  }
  return text_of(error);
}

class Category final : public boost::system::error_category {
 public:
  explicit Category(ErrorCause cause = ErrorCause::none, std::string detail = {},
                    std::string suffix = {})
      : error_category(shared_id),
        cause_(cause),
        detail_(std::move(detail)),
        suffix_(std::move(suffix)) {}

  const char* name() const noexcept override { return "canopy"; }
  std::string message(int value) const override {
    return text_of(static_cast<errc>(value), cause_, detail_) + suffix_;
  }
  ErrorCause cause() const noexcept { return cause_; }
  bool is(ErrorCause cause, std::string_view detail) const noexcept {
    return cause == cause_ && detail == detail_;
  }

 private:
  static constexpr std::uint64_t shared_id = 0x6c1f'a7d3'92e4'5b08;  // arbitrary

  const ErrorCause cause_;
  const std::string detail_;
  const std::string suffix_;
};

}  // namespace

const boost::system::error_category& error_category() noexcept {
  static const Category& category = *immortal(std::make_unique<Category>());
  return category;
}

boost::system::error_code make_error_code(errc error) noexcept {
  return {static_cast<int>(error), error_category()};
}

boost::system::error_code explained(errc error, ErrorCause cause, std::string_view detail) {
  constexpr std::size_t categories_max = 1024;
  if (cause < ErrorCause::none || cause > ErrorCause::too_many_entries) cause = ErrorCause::none;
  if (cause == ErrorCause::none && !detail.starts_with(whole_text_mark)) return error;
  // The list only grows, because error codes point into it. A race may add a harmless duplicate.
  struct Entry {
    Category category;
    const Entry* next;
  };
  static std::atomic<const Entry*> newest = nullptr;
  std::size_t count = 0;
  for (const Entry* entry = newest; entry != nullptr; entry = entry->next, ++count)
    if (entry->category.is(cause, detail)) return {static_cast<int>(error), entry->category};
  if (count >= categories_max && !detail.empty()) return explained(error, cause);
  auto* added = new Entry{Category(cause, std::string(detail)), newest};
  while (!newest.compare_exchange_weak(added->next, added)) {
  }
  return {static_cast<int>(error), added->category};
}

boost::system::error_code Dialability::explain(const boost::system::error_code& error) const {
  constexpr std::array symptoms{errc::timed_out,   errc::no_such_group, errc::no_member,
                                errc::unreachable, errc::lost_root,     errc::lost_member};
  if (!error || &error.category() != &error_category()) return error;
  const std::string_view text = advice();
  if (text.empty() || std::ranges::count(symptoms, static_cast<errc>(error.value())) == 0)
    return error;
  static const Category& advised = *immortal(
      std::make_unique<Category>(ErrorCause::none, "", fmt::format(". Note that {}", text)));
  return {error.value(), advised};
}

ErrorCause error_cause(const boost::system::error_code& error) noexcept {
  const auto* category = dynamic_cast<const Category*>(&error.category());
  return category != nullptr ? category->cause() : ErrorCause::none;
}

boost::system::error_code with_text(errc error, ErrorCause cause, std::string_view text) {
  const boost::system::error_code usual = explained(error, cause);
  if (text.empty() || usual.message() == text) return usual;
  return explained(error, cause, whole_text_mark + std::string(text));
}

const char* to_string(ErrorCause cause) noexcept {
  switch (cause) {
    case ErrorCause::none: return "none";
    case ErrorCause::deleted: return "deleted";
    case ErrorCause::only_subscribers: return "only_subscribers";
    case ErrorCause::not_durable: return "not_durable";
    case ErrorCause::live_only: return "live_only";
    case ErrorCause::too_many_consumers: return "too_many_consumers";
    case ErrorCause::future_time: return "future_time";
    case ErrorCause::disk_full: return "disk_full";
    case ErrorCause::gateway_away: return "gateway_away";
    case ErrorCause::log_missing: return "log_missing";
    case ErrorCause::old_gateway: return "old_gateway";
    case ErrorCause::table_full: return "table_full";
    case ErrorCause::option_conflict: return "option_conflict";
    case ErrorCause::name_in_use: return "name_in_use";
    case ErrorCause::file_transfer: return "file_transfer";
    case ErrorCause::forked: return "forked";
    case ErrorCause::bridge_backlog: return "bridge_backlog";
    case ErrorCause::out_of_reach: return "out_of_reach";
    case ErrorCause::too_many_entries: return "too_many_entries";
    case ErrorCause::id_reused: return "id_reused";
    case ErrorCause::consumer_in_use: return "consumer_in_use";
    case ErrorCause::not_stored: return "not_stored";
    case ErrorCause::wrong_log: return "wrong_log";
    case ErrorCause::wrong_last_position: return "wrong_last_position";
    case ErrorCause::wrong_last_id: return "wrong_last_id";
    case ErrorCause::unchecked_condition: return "unchecked_condition";
  }
  return "unknown";
}

}  // namespace canopy
