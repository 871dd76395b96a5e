// Carries an SNS request to the partition of its topic as an ExtensionCall, and the response back.
// Both bodies are JSON. Pure functions, which throw Rejection.
#pragma once

#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"
#include "storage/topic/api/names.hpp"
#include "storage/topic/api/parameters.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

inline constexpr std::string_view extension_name = "sns";

struct Request {
  queue::Caller caller;  // has no account if somebody follows an unsigned link
  std::string action;
  std::string region;
  std::string base_url;  // for links in messages; empty means the delivering gateway's own URL
  json::object members;
  TopicName topic = {};  // filled in by decode_request(), if the action is about one topic

  Parameters parameters() const { return Parameters(members); }
  // Whether it comes from the configuration, and so updates a topic or subscription that exists.
  bool declares() const { return caller.local && parameters().flag("Update"); }
};

// A local caller may give a topic or a subscribed queue by name instead of by ARN.
queue::ExtensionCall encode_request(Request request);
Request decode_request(queue::Caller caller, const queue::ExtensionCall& call);

// A request without parameters, about the topic of a hidden queue.
queue::ExtensionCall internal_call(std::string_view action, queue::QueueName hidden);

json::object error_response(const Rejection& rejection);
queue::Outcome encode_response(const json::object& response);
// Merges the partitions' responses. Throws the error that one of them has reported.
// A missing topic travels as queue_does_not_exist, so that routers forget where it was.
json::object decode_response(std::string_view action, const queue::Outcome& outcome);

// One partition's share of a listing. Items must be added in the order of their keys.
class Page {
 public:
  Page(const Request& request, std::size_t size);

  // The listing continues after this key.
  const std::string& after() const noexcept { return after_; }
  // One extra item shows that there is another page.
  bool full() const noexcept { return items_.size() > size_; }
  void add(std::string_view key, json::object item) { items_[key] = std::move(item); }
  json::object response(std::string_view list_name) const;

 private:
  std::size_t size_;
  std::string after_;
  json::object items_;
};

}  // namespace canopy::topic
