#include "clients/nats/parser.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "support/seeds.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::size_t payload_max = 64;

ParseStatus status_of(std::string_view input) { return parse_command(input, payload_max).status; }

std::string random_text(Random& random, std::size_t size_min, std::string_view alphabet) {
  std::string text(size_min + random.below(12), ' ');
  for (char& c : text) c = alphabet[random.below(alphabet.size())];
  return text;
}

TEST(NatsParser, NamesWhatIsWrong) {
  for (const char* input : {"FOO\r\n", "\r\n", " PING\r\n", "PUBa 1\r\n", "UNSUB\r\n",
                            "PUB a 1\r\nab", "PUB a 1\nb\n", "PUB a 1\r\nb\r\r"})
    EXPECT_EQ(status_of(input), ParseStatus::unknown_operation) << input;
  for (const char* input :
       {"PUB a\r\n", "PUB a x\r\n", "PUB a -1\r\n", "PUB a +1\r\n", "PUB a b c 1\r\n",
        "PUB a 99999999999999999999\r\n", "HPUB a 5 4\r\n", "HPUB a 4\r\n", "HPUB a b c 1 1\r\n",
        "SUB a\r\n", "SUB a b c d\r\n", "UNSUB 1 2 3\r\n"})
    EXPECT_EQ(status_of(input), ParseStatus::bad_arguments) << input;
  for (const char* input : {"PUB a 65\r\n", "HPUB a 60 65\r\n", "PUB a 18446744073709551615\r\n"})
    EXPECT_EQ(status_of(input), ParseStatus::payload_too_large) << input;
  EXPECT_EQ(status_of("PUB a 64\r\n"), ParseStatus::incomplete);
}

TEST(NatsParser, BoundsLines) {
  EXPECT_EQ(status_of("SUB " + std::string(4094, 'a') + " 1\r\n"), ParseStatus::complete);
  EXPECT_EQ(status_of("SUB " + std::string(4095, 'a') + " 1\r\n"), ParseStatus::line_too_long);
  EXPECT_EQ(status_of("CONNECT " + std::string(4096, 'a') + "\r\n"), ParseStatus::complete);
  EXPECT_EQ(status_of(std::string(4200, 'a')), ParseStatus::line_too_long);
}

TEST(NatsParser, ReadsWhatWasWrittenAndNeedsAllOfIt) {
  for (std::uint64_t seed = 0; seed < seeds_or(20'000); ++seed) {
    Random random(seed);
    const auto word = [&] { return random_text(random, 1, "ab.*>@\"{1\xff"); };
    const std::string subject = word(), sid = word();
    const std::string optional = random.below(2) == 0 ? word() : "";
    const std::string block = random_text(random, 0, "N:\r\n ");
    const std::string payload = random_text(random, 0, std::string_view("x\r\n\0PUB ", 8));
    const std::uint64_t max = random.below(3);
    Command wanted;
    std::vector<std::string> words;
    std::string body;
    switch (random.below(4)) {
      case 0:
        wanted = {Operation::publish, subject, optional, {}, {}, {}, payload};
        words = {"PUB", subject, optional, std::to_string(payload.size())};
        body = payload + "\r\n";
        break;
      case 1:
        wanted = {Operation::publish, subject, optional, {}, {}, block, payload, 0, true};
        words = {"HPUB", subject, optional, std::to_string(block.size()),
                 std::to_string(block.size() + payload.size())};
        body = block + payload + "\r\n";
        break;
      case 2:
        wanted = {Operation::subscribe, subject, {}, optional, sid};
        words = {"SUB", subject, optional, sid};
        break;
      default:
        wanted = {.operation = Operation::unsubscribe, .sid = sid, .messages_max = max};
        words = {"UNSUB", sid, max == 0 ? "" : std::to_string(max)};
    }
    for (char& c : words[0]) c = static_cast<char>(random.below(2) == 0 ? c : c + ('a' - 'A'));
    const std::string gap = random_text(random, 1, " \t");
    const std::string text =
        fmt::format("{}{}{}", fmt::join(words, gap), random.below(2) == 0 ? "\r\n" : "\n", body);
    const std::string followed = text + "PING\r\n";
    const Parsed parsed = parse_command(followed, payload_max);
    ASSERT_EQ(parsed.status, ParseStatus::complete) << text;
    ASSERT_EQ(parsed.size, text.size()) << text;
    ASSERT_TRUE(parsed.command == wanted) << text;
    for (std::size_t size = 0; size < text.size(); ++size)
      ASSERT_EQ(status_of(text.substr(0, size)), ParseStatus::incomplete) << text << size;
  }
}

}  // namespace
}  // namespace canopy::clients::nats
