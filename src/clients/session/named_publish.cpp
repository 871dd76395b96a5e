// Divides a client's named batch as PublishIntake would: each group gets a batch of its own, and
// the names that need their order or their keys stay together.
#include <map>

#include <boost/asio/post.hpp>

#include "base/text.hpp"
#include "clients/session/session.hpp"
#include "node/publish_intake.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::clients {
namespace {

struct NamedPublish : std::enable_shared_from_this<NamedPublish> {
  using Indices = std::vector<std::uint32_t>;

  NamedPublish(boost::asio::any_io_executor of_node, PublishOptions terms, Buffer batch,
               wire::LabelsRef ids, Session::OnPart on_part)
      : executor(std::move(of_node)),
        options(std::move(terms)),
        body(std::move(batch)),
        labels(std::move(ids)),
        done(std::move(on_part)) {}

  node::BatchCompletion completion(const Indices& indices) {
    return [self = shared_from_this(),
            all = std::make_shared<Indices>(indices)](node::BatchOutcome outcome) {
      boost::asio::post(self->executor, [self, all, part = std::move(outcome)] {
        self->done(part, std::span(*all).subspan(part.offset, part.count));
      });
    };
  }

  void refuse(const Indices& indices, error_code error) {
    completion(indices)({0, static_cast<std::uint32_t>(indices.size()), error});
  }

  // Without a name, the messages keep their own.
  void send(node::PublishIntake& intake, const GroupName& group, const Indices& indices) {
    const bool named = group.name.empty();
    const auto ids = labels ? std::make_shared<wire::LogLabels>() : nullptr;
    wire::BatchWriter writer;
    for (const std::uint32_t index : indices) {
      if (ids) ids->set_id(writer.count(), wire::id_at(labels->ids, index));
      writer.append_encoded(named ? entries[index]
                                  : wire::NamedEntry::parse(entries[index]).content);
    }
    intake.publish(group, writer.finish(), options, completion(indices),
                   named ? node::Recipients::by_name : node::Recipients::all, ids);
  }

  void checked(node::PublishIntake& intake, const std::string& creator) {
    if (--unchecked != 0 || together.empty()) return;
    std::ranges::sort(together);
    send(intake, {"", creator}, together);
  }

  boost::asio::any_io_executor executor;
  PublishOptions options;
  Buffer body;
  wire::LabelsRef labels;
  Session::OnPart done;
  std::vector<std::string_view> entries = {};
  Indices together = {};
  std::size_t unchecked = 1;  // names for `together`, and one until all checks have begun
};

}  // namespace

void Session::publish_named(const std::string& creator, const PublishOptions& options,
                            const wire::Batch& batch, wire::LabelsRef labels, OnPart done) {
  published_ += batch.count;
  node::PublishIntake& intake = node::PublishIntake::of(hub_.node);
  const auto run = std::make_shared<NamedPublish>(hub_.node.get_executor(), options, batch.body,
                                                  std::move(labels), std::move(done));
  std::map<std::string_view, NamedPublish::Indices> names;
  wire::BatchReader reader(batch.body.view(), batch.count);
  for (std::uint32_t index = 0; index < batch.count; ++index)
    names[wire::NamedEntry::parse(run->entries.emplace_back(reader.next())).name].push_back(index);
  for (auto& name : names) {
    const GroupName group{std::string(name.first), creator};
    if (!is_valid_name(group.name)) {
      run->refuse(name.second, errc::bad_name);
      continue;
    }
    const bool is_alone = intake.classify(group) == node::NameClass::group;
    if (!is_alone) ++run->unchecked;
    check_sender(
        group, options.token,
        [&intake, run, group, is_alone, indices = std::move(name.second)](error_code refusal) {
          if (refusal)
            run->refuse(indices, refusal);
          else if (is_alone)
            run->send(intake, group, indices);
          else
            run->together.insert(run->together.end(), indices.begin(), indices.end());
          if (!is_alone) run->checked(intake, group.creator);
        });
  }
  run->checked(intake, creator);
}

}  // namespace canopy::clients
