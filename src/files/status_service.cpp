#include "files/status_service.hpp"

#include "files/catalog.hpp"
#include "files/cipher.hpp"

namespace canopy::files {
namespace {

constexpr std::uint32_t inquiries_at_once = 16;
constexpr std::size_t inquiry_nonce_bytes_max = 32;

}  // namespace

StatusService::StatusService(const Download::Context& context, const Catalog& catalog,
                             Downloads& downloads, Env::Done on_state)
    : context_(context),
      catalog_(catalog),
      downloads_(downloads),
      sizes_(context.env, context.destination, false, audit_handlers(Audit::sizes)),
      contents_(context.env, context.destination, true, audit_handlers(Audit::contents)),
      unread_(context.env, context.destination, true, audit_handlers(Audit::unread)),
      member_(context.env,
              Interest{status_group(context.env.here),
                       std::bind_front(&StatusService::on_inquiry, this), inquiries_at_once},
              std::move(on_state)) {}

void StatusService::tick() {
  member_.tick();
  sizes_.tick();
  contents_.tick();
}

void StatusService::read_unread() {
  if (unread_.is_idle()) unread_.ask({}, nullptr);
}

Auditor::Handlers StatusService::audit_handlers(Audit audit) {
  const auto list = [this, audit] {
    std::vector<Auditor::Item> items;
    for (const auto& [id, download] : downloads_) {
      if (download.phase() != Download::Phase::installed || is_ended(download.offer())) continue;
      if (audit != Audit::unread || download.is_unread())
        items.push_back({download.manifest(), context_.skipped_names(download)});
    }
    return items;
  };
  const auto on_result = [this, audit](const Auditor::Item& item, const std::string& problem) {
    context_.changed();
    const auto found = downloads_.find(transfer_id(item.manifest->offer()));
    if (found == downloads_.end() || found->second.phase() != Download::Phase::installed) return;
    Download& download = found->second;
    // An installation may have caused the difference.
    if (downloads_.is_installing() || context_.skipped_names(download) != item.skipped) return;
    if (audit == Audit::unread) return download.set_read(problem);
    download.set_damage(problem, audit == Audit::contents);
  };
  return {list, on_result};
}

bool StatusService::on_inquiry(const Buffer& payload, const Respond& respond) {
  if (!respond) return false;
  if (payload.empty()) {  // A sender is counting the receivers.
    respond(Buffer());
    return true;
  }
  const Inquiry inquiry = parse_as<Inquiry>(payload.view()).value_or(Inquiry());
  (inquiry.verify() ? contents_ : sizes_)
      .ask(inquiry.nonce().substr(0, inquiry_nonce_bytes_max),
           [this, respond](bool is_finished) { respond(inventory(!is_finished)); });
  return true;
}

// No transfer will bring such a name up to date.
std::string StatusService::outdated_name(const Download& download) const {
  for (const std::string& name : download.names()) {
    const std::string tag = tag_of(name);
    const Offer* latest = catalog_.latest(tag);
    const auto tree = context_.trees.find(name);
    if (latest == nullptr || !is_withdrawn(*latest, tag) || tree == context_.trees.end()) continue;
    const Offer& own = tree->second.manifest == download.manifest()
                           ? download.offer()
                           : tree->second.manifest->offer();
    if (own.names_hash() == download.offer().names_hash() &&
        (tree->second.is_outdated ||
         (own.public_key() != latest->public_key() && !is_same_tree(*latest, own, tag))) &&
        context_.destination->has(name))
      return name;
  }
  return {};
}

Buffer StatusService::inventory(bool checking) const {
  Env& env = context_.env;
  Inventory reply;
  reply.set_host(env.here.host);
  reply.set_machine(env.here.machine);
  reply.set_checking(checking);
  const auto is_too_large = [&] { return reply.ByteSizeLong() > env.here.payload_bytes_max; };
  for (const auto& [id, download] : downloads_) {
    FileTransfer transfer = download.status();
    Inventory::Item& item = *reply.add_items();
    if (download.phase() == Download::Phase::installed) {
      item.set_command(static_cast<std::uint32_t>(context_.commands.state(id)));
      if (transfer.problem.empty()) transfer.problem = download.receipt().shortfall();
      if (transfer.withdrawn) transfer.problem.clear();
      item.set_lacks_earlier(!download.receipt().whole_orders().empty() &&
                             is_partial(all_versions(catalog_), download.offer()));
      if (const std::string name = outdated_name(download); !name.empty()) {
        item.set_outdated(true);
        transfer.problem =
            "'" + name +
            "' is older than the version that was withdrawn: delete it there, or send it again";
      }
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
