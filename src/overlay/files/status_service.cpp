#include "overlay/files/status_service.hpp"

#include "overlay/files/catalog.hpp"
#include "overlay/files/cipher.hpp"

namespace canopy::files {
namespace {

constexpr std::uint32_t inquiries_at_once = 16;
constexpr std::size_t inquiry_nonce_bytes_max = 32;

}  // namespace

StatusService::StatusService(const Download::Context& context, Downloads& downloads,
                             Env::Done on_state)
    : context_(context),
      downloads_(downloads),
      sizes_(context.env, context.destination, false, audit_handlers(false)),
      contents_(context.env, context.destination, true, audit_handlers(true)),
      member_(context.env,
              Interest{status_group(context.env.here),
                       std::bind_front(&StatusService::on_inquiry, this), inquiries_at_once},
              std::move(on_state)) {}

void StatusService::tick() {
  member_.tick();
  sizes_.tick();
  contents_.tick();
}

Auditor::Handlers StatusService::audit_handlers(bool of_contents) {
  const auto list = [this] {
    std::vector<Auditor::Item> items;
    for (const auto& [id, download] : downloads_)
      if (download.phase() == Download::Phase::installed && !is_ended(download.offer()))
        items.push_back({download.manifest(), downloads_.newer_names(download.offer())});
    return items;
  };
  const auto on_result = [this, of_contents](const Auditor::Item& item,
                                             const std::string& problem) {
    const auto found = downloads_.find(transfer_id(item.manifest->offer()));
    if (found == downloads_.end() || found->second.phase() != Download::Phase::installed) return;
    // An installation may have caused the difference.
    if (!downloads_.is_installing() &&
        downloads_.newer_names(found->second.offer()) == item.skipped)
      found->second.set_damage(problem, of_contents);
  };
  return {list, on_result};
}

bool StatusService::on_inquiry(const Buffer& payload, const Respond& respond) {
  if (!respond) return false;
  const Inquiry inquiry = parse_as<Inquiry>(payload.view()).value_or(Inquiry());
  const bool verify = inquiry.verify();
  (verify ? contents_ : sizes_)
      .ask(inquiry.nonce().substr(0, inquiry_nonce_bytes_max),
           [this, respond, verify](bool is_finished) {
             respond(inventory(!is_finished, is_finished && verify));
           });
  return true;
}

Buffer StatusService::inventory(bool checking, bool verified) const {
  Env& env = context_.env;
  Inventory reply;
  reply.set_host(env.here.host);
  reply.set_machine(env.here.machine);
  reply.set_checking(checking);
  reply.set_verified(verified);
  const auto is_too_large = [&] { return reply.ByteSizeLong() > env.here.payload_bytes_max; };
  for (const auto& [id, download] : downloads_) {
    FileTransfer transfer = download.status();
    Inventory::Item& item = *reply.add_items();
    if (download.phase() == Download::Phase::installed) {
      item.set_command(static_cast<std::uint32_t>(context_.commands.state(id)));
      if (transfer.withdrawn) transfer.problem.clear();
      if (transfer.problem.empty()) {
        transfer.problem = context_.commands.problem(id);
      } else {
        transfer.state = TransferState::failed;
        transfer.done_bytes = 0;
      }
    }
    item.set_id(id);
    item.set_order(download.offer().order());
    item.set_state(static_cast<std::uint32_t>(transfer.state));
    item.set_bytes(transfer.done_bytes);
    item.set_total_bytes(transfer.bytes);
    item.set_withdrawn(transfer.withdrawn);
    if (!transfer.problem.empty())
      item.set_encrypted_problem(
          encrypt_text(env, download.offer().secret(), abridged(transfer.problem)));
    if (is_too_large()) reply.mutable_items()->RemoveLast();
  }
  attempt([&] {
    for (const Offer& version : context_.destination->kept()) {
      reply.add_kept(version_tag(version));
      if (is_too_large()) reply.mutable_kept()->RemoveLast();
    }
  });
  return Buffer::copy_of(reply.SerializeAsString());
}

}  // namespace canopy::files
