// The verbs for `canopy file`: those that fill and read the TransferBoard, and `restriction`.
#include "clients/session/verbs.hpp"

namespace canopy::clients {

// The verb's group is the companion that both senders and receivers may publish to.
VerbAction report_transfer_verb(Fields& parameters) {
  TransferBoard::Row row;
  parameters.required_text("id");
  for (const char* name : {"id", "instance", "label", "sender", "problem"}) {
    const std::string text = parameters.text(name).value_or("");
    if (text.size() > 2000) parameters.refuse(name, "must have at most 2000 bytes");
    row.details[name] = text;
  }
  for (const char* name :
       {"files", "bytes", "done_bytes", "moved_bytes", "receivers", "receivers_complete"})
    row.details[name] = parameters.number(name, 0, std::uint64_t{1} << 53).value_or(0);
  const auto number = [&row](const char* name) { return row.details.at(name).as_uint64(); };
  row.role = parameters.choice("role", {TransferBoard::roles[0], TransferBoard::roles[1]});
  row.state = static_cast<TransferState>(
      parameters.choice("state", {"waiting", "running", "complete", "failed"}));
  row.moved_bytes = number("moved_bytes");
  row.remaining_bytes = number("bytes") - std::min(number("bytes"), number("done_bytes"));
  return [row](const VerbCall& call) mutable {
    constexpr std::string_view suffix = "._files.status";
    GroupName named = call.group;
    if (!named.name.ends_with(suffix)) throw InvalidRequest("the group must be NAME._files.status");
    named.name.resize(named.name.size() - suffix.size());
    row.details["group"] = named.to_string(call.hub.cluster);
    for (const char* name : {"group", "id", "instance"})
      row.key.append(row.details.at(name).as_string().c_str()).push_back('\n');
    row.reported_at = call.hub.timers.now();
    call.hub.transfers.update(row);
    call.done({json::object()});
  };
}

// Tells a receiver what it must know of the access list, without the right to inspect it.
VerbAction restriction_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_access(call.group, call.answer([](const GroupDefinition& group) {
      return json::object{{"created", group.created},
                          {"restricted", group.access && !group.access->publish.everybody}};
    }));
  };
}

VerbAction transfers_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.done({json::object{{"transfers", call.hub.transfers.describe(call.hub.timers.now())}}});
  };
}

}  // namespace canopy::clients
