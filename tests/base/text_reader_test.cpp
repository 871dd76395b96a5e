#include "base/text_reader.hpp"

#include <array>
#include <vector>

#include <gtest/gtest.h>

#include "base/json_text.hpp"
#include "base/random.hpp"

namespace canopy {
namespace {

TEST(TextReader, NamesTheFirstByteThatIsNotUtf8Text) {
  EXPECT_EQ(encoding_problem(""), "");
  EXPECT_EQ(encoding_problem("\ufeffcaf\u00e9\r\n\U0001f600"), "");
  EXPECT_EQ(encoding_problem("a\r\ncaf\xe9"), "line 2, column 4: not UTF-8 text");
  // UTF-16 without a byte order mark differs from UTF-8 only by its NUL bytes.
  EXPECT_EQ(encoding_problem({"a\0b\0", 4}), "line 1, column 2: not UTF-8 text");
}

TEST(TextReader, FindsTheSameLinesHoweverTheyWereSaved) {
  const std::array<std::string, 4> blanks{"", " ", "\t ", "\u00a0"};
  const std::array<std::string, 3> ends{"\n", "\r\n", "\r"};
  const std::array<std::string, 4> words{"", "a", "b c", "voil\u00e0"};
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    Random random(seed);
    const auto any = [&](const auto& from) { return from.at(random.next() % from.size()); };
    const std::string end = any(ends);
    std::string text = random.chance(0.5) ? "\ufeff" : "";
    std::vector<std::string> written(seed % 8);
    for (std::string& line : written) {
      line = any(words);
      text.append(any(blanks)).append(line).append(any(blanks)).append(end);
    }
    std::vector<std::string> read;
    TextLines lines(text);
    while (const auto line = lines.next()) read.emplace_back(trim_blanks(*line));
    EXPECT_EQ(read, written) << seed;
    EXPECT_EQ(lines.number(), written.size());
  }
}

TEST(JsonText, NamesThePositionAndTheCause) {
  const auto problem = [](std::string_view text) -> std::string {
    try {
      parse_json_text(text);
      return "";
    } catch (const std::runtime_error& error) {
      return error.what();
    }
  };
  EXPECT_EQ(problem("\ufeff[1]\r\n"), "");
  EXPECT_EQ(problem("[\r\n\"\u00e4\",]"),
            "not JSON: line 2, column 5: syntax error (remove the trailing comma)");
  EXPECT_EQ(problem("\ufeff[ // x"),
            "not JSON: line 1, column 3: syntax error (JSON has no comments)");
  EXPECT_EQ(problem("[\n1"), "not JSON: line 2, column 2: incomplete JSON");
}

}  // namespace
}  // namespace canopy
