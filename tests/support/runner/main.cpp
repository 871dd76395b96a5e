// The main function of the C++ test programs. With `--file PATH`, a program runs the cases that
// this source file defines, unless --gtest_filter selects others.
#include <iostream>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

namespace {

constexpr int status_skipped = 77;

// Empty if the file has no cases.
std::string filter_for(std::string_view file) {
  const testing::UnitTest& program = *testing::UnitTest::GetInstance();
  std::string filter;
  for (int suite_index = 0; suite_index < program.total_test_suite_count(); ++suite_index) {
    const testing::TestSuite& suite = *program.GetTestSuite(suite_index);
    for (int index = 0; index < suite.total_test_count(); ++index) {
      const testing::TestInfo& test = *suite.GetTestInfo(index);
      if (std::string_view(test.file()).ends_with(file))
        filter.append(suite.name()).append(".").append(test.name()).append(":");
    }
  }
  return filter;
}

}  // namespace

int main(int count, char** words) {
  testing::InitGoogleTest(&count, words);
  if (count != 1 && (count != 3 || std::string_view(words[1]) != "--file")) {
    std::cerr << "usage: " << words[0] << " [--file PATH] [--gtest_OPTION...]\n";
    return 2;
  }
  if (count == 3 && GTEST_FLAG_GET(filter) == "*") GTEST_FLAG_SET(filter, filter_for(words[2]));
  if (const int status = RUN_ALL_TESTS(); status != 0 || GTEST_FLAG_GET(list_tests)) return status;
  const testing::UnitTest& program = *testing::UnitTest::GetInstance();
  if (program.test_to_run_count() == 0) {
    std::cerr << "no test case was selected\n";
    return 1;
  }
  return program.successful_test_count() == 0 ? status_skipped : 0;
}
