#include "files/loss_service.hpp"

#include "files/cipher.hpp"
#include "files/losses.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t questions_max = 16;
// Of all questions together. An entry has at most three facts of 8 bytes.
constexpr std::size_t question_bytes_max = 32 * entries_max;
constexpr Duration question_patience = std::chrono::seconds(10);

}  // namespace

void LossService::on_announcement(const Announcement& heard) {
  if (heard.question_secret().size() == secret_bytes) announced_secret_ = heard.question_secret();
}

void LossService::tick() {
  std::erase_if(questions_, [now = context_.env.now()](const auto& each) {
    return now > each.second.asked_at + question_patience;
  });
}

Buffer LossService::answer(const Inquiry& inquiry) {
  Env& env = context_.env;
  Inventory reply;
  reply.set_host(env.here.host);
  reply.set_machine(env.here.machine);
  std::string announced = catalog_.offers().empty() ? announced_secret_ : "";
  if (const Offer* offer = catalog_.find(inquiry.secret_of())) announced = offer->secret();
  const std::string secret = loss_secret(announced);
  const auto plain =
      announced.empty() ? std::nullopt : decrypt(secret, inquiry.encrypted_question());
  const auto part = plain ? parse_as<LossQuestion>(*plain) : std::nullopt;
  if (const Question* question = part ? take_part(*part) : nullptr) {
    reply.set_checking(!question->answer);
    if (question->answer)
      reply.set_encrypted_losses(encrypt_text(env, secret, question->answer->SerializeAsString()));
  }
  return Buffer::copy_of(reply.SerializeAsString());
}

// Returns null if an earlier part is missing, or there is no room.
LossService::Question* LossService::take_part(const LossQuestion& part) {
  if (questions_.size() == questions_max && !questions_.contains(part.id())) {
    const auto answered = std::ranges::find_if(
        questions_, [](const auto& each) { return each.second.answer.has_value(); });
    if (answered == questions_.end()) return nullptr;
    questions_.erase(answered);
  }
  Question& question = questions_[part.id()];
  question.asked_at = context_.env.now();
  if (part.part() < question.next_part) return &question;
  std::size_t bytes = part.ByteSizeLong();
  for (const auto& [id, each] : questions_) bytes += each.parts.ByteSizeLong();
  if (part.part() > question.next_part || bytes > question_bytes_max) return nullptr;
  question.parts.MergeFrom(part);
  question.next_part = part.is_last() ? UINT64_MAX : part.part() + 1;
  if (part.is_last()) search(question);
  return &question;
}

void LossService::search(Question& question) {
  std::map<std::string, std::shared_ptr<const Manifest>> previous;
  for (const auto& [name, tree] : context_.trees)
    if (tree.manifest) previous.emplace(name, tree.manifest);
  const auto found = std::make_shared<Losses>();
  context_.env.parallel(
      [found, previous, destination = context_.destination,
       is_allowed = context_.options.allow_replace, asked = std::exchange(question.parts, {}),
       is_wanted = question.lifetime.guard([] { return true; })] {
        if (!is_allowed && !asked.merges()) throw FileError("this receiver lacks --allow-replace");
        *found = destination->foresee_losses({asked, previous, is_wanted});
      },
      question.lifetime.guard([&question, found](const Problem& problem) {
        found->set_problem(abridged(problem.text));
        question.answer = *found;
      }));
}

}  // namespace canopy::files
