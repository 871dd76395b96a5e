#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

bool is_question(const recovery::Record& record) {
  return std::holds_alternative<recovery::Fetch>(record) ||
         std::holds_alternative<recovery::Survey>(record);
}

}  // namespace

void Recovery::on(PeerRef from, const wire::RecoveryData& data) {
  const auto decoded = recovery::decode(data.body, context_.core.config.body_max);
  // A peer that sends a record directly may name only itself as the origin.
  if (!decoded || (from && data.origin && from != data.origin)) {
    ++context_.core.counters.malformed;
    return;
  }
  const recovery::Record& record = *decoded;
  if (const auto* fetch = std::get_if<recovery::Fetch>(&record); fetch && fetch->from_root)
    return source_.on_fetch(from, *fetch);
  Group* group = context_.table.find(data.group);
  const bool is_root = group != nullptr && group->serves_as_root();
  if (is_root && data.origin) on_publisher_record(*group, data, record);
  // Only a fetch for a publisher and a publisher's record for the root can be routed.
  if (!from) return;
  if (const auto* ping = std::get_if<recovery::Ping>(&record)) {
    if (ping->is_answer) return source_.on_pong(from);
    context_.send(from, {.body = recovery::encode(recovery::Ping{true}), .urgent = true});
  } else if (const auto* reminder = std::get_if<recovery::Reminder>(&record)) {
    if (!reminder->is_answer) return;  // on_publisher_record() has handled it.
    source_.on_reminded(from, data.group);
    context_.host.resend_beyond(data.group, reminder->recovered);
  } else if (const auto* end = std::get_if<recovery::OrderEnd>(&record)) {
    if (end->is_answer) return context_.host.on_order_end(from, data.group, end->position);
    const recovery::OrderEnd answer{true, context_.host.acknowledged_until(data.group)};
    context_.send(from, {.group = data.group, .body = recovery::encode(answer), .urgent = true});
  } else if (std::holds_alternative<recovery::LedgerRequest>(record)) {
    ledgers_.send_copy(from, data.group);
  } else if (const auto* copy = std::get_if<recovery::LedgerCopy>(&record)) {
    ledgers_.on_copy(from, data, *copy);
    if (is_root) surveys_.ledger_changed(*group, data.group);
  } else if (is_question(record) && from != context_.core.self &&
             (group == nullptr || !group->children.contains(from))) {
    // The asker takes this node for its parent. If its messages come on direct paths, it would
    // otherwise take seconds to notice that it has been dropped.
    context_.core.send(from, wire::Orphaned{data.group});
  } else if (group != nullptr && !data.origin) {
    on_tree_record(*group, from, data, record);
  }
}

// Answers count only from the parent, and questions only from those who may get the messages.
void Recovery::on_tree_record(Group& group, PeerRef from, const wire::RecoveryData& data,
                              const recovery::Record& record) {
  if (from == group.parent()) {
    if (const auto* page = std::get_if<recovery::Page>(&record))
      fetches_.on_page(group, data, *page);
    if (const auto* reply = std::get_if<recovery::SurveyReply>(&record))
      surveys_.on_reply(group, data.group, *reply);
  } else if (context_.is_below(group, from)) {
    if (const auto* fetch = std::get_if<recovery::Fetch>(&record);
        fetch && fetch->group == data.group)
      fetches_.on_fetch(group, from, *fetch);
    if (const auto* survey = std::get_if<recovery::Survey>(&record))
      surveys_.on_survey(group, from, data, *survey);
  }
}

// A publisher may speak only of its own streams.
void Recovery::on_publisher_record(Group& group, const wire::RecoveryData& data,
                                   const recovery::Record& record) {
  const Id publisher = context_.table.peers().id(data.origin);
  const auto* page = std::get_if<recovery::Page>(&record);
  if (page != nullptr && page->stream.publisher == publisher)
    fetches_.on_publisher_page(group, data, *page);
  const auto* reminder = std::get_if<recovery::Reminder>(&record);
  if (reminder == nullptr || reminder->mark.stream.publisher != publisher ||
      group.standing() != Standing::root)
    return;
  if (group.has_ledger() && context_.may_publish(group, data))
    spread(group, data.group, reminder->mark);
  context_.send(data.origin, {data.group, recovery::encode(recovery::Reminder{
                                              {}, true, context_.host.recovered(data.group)})});
}

}  // namespace canopy::scribe
