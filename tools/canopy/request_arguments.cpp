#include "canopy/request_arguments.hpp"

#include <vector>

#include "canopy/access_arguments.hpp"
#include "canopy/failure.hpp"
#include "canopy/header_arguments.hpp"
#include "common/whole_number.hpp"

namespace canopy::tools {

namespace {

constexpr const char* request_footer =
    "The request goes to one nearby responder (see canopy reply) that is not busy. If that one\n"
    "declines or fails, the next is tried. With --all it goes to every member, and the command\n"
    "exits when all have finished, or after --replies successful replies. The deadline is\n"
    "--timeout (10 s; 30 s with canopyd --profile wan). Ctrl-C cancels the request.\n\n"
    "The reply is written unchanged to a file or pipe, and as one escaped line to a terminal.\n"
    "With --all, each line has the peer's name, a tab and the escaped reply. --json preserves\n"
    "all bytes. The exit status is 1 if there is no reply or a failed one; with --replies, if\n"
    "too few succeed.\n\n"
    "Examples:\n"
    "  canopy reply upper --exec 'tr a-z A-Z'     in another terminal, on any peer\n"
    "  canopy request upper 'hello'\n"
    "  canopy request load '' --all --json";

constexpr const char* reply_footer =
    "Prints each request and replies with TEXT, or with the output of COMMAND (up to 1 MiB).\n"
    "/bin/sh runs COMMAND with the request on standard input. A non-zero exit status makes\n"
    "the reply a failure with that status.\n\n"
    "If the request expires or is cancelled, COMMAND is killed, along with every process that\n"
    "inherited its CANOPY_REQUEST environment variable. If COMMAND exits by itself, only the\n"
    "rest of its process group is killed.\n\n"
    "Several responders share a group's requests. Each handles up to --parallel at a time.";

}  // namespace

class RequestParser::Words {
 public:
  Words(cli::Command request, cli::Command reply) {
    add_group(request, request_.group);
    text_ = request.option("text", request_.text, "The message, or - for standard input")
                .value_name("TEXT");
    request.flag("--all", request_.all, "Ask all members");
    request
        .option("--replies", request_.replies,
                "With --all: exit after this many successful replies")
        .check(counting_number)
        .value_name("N");
    add_headers(request, request_headers_, "A header of the message; repeatable");
    add_token_option(request, token_file_);
    request.footer(request_footer);

    add_group(reply, reply_.group);
    reply.option("text", reply_.text, "The reply").value_name("TEXT");
    reply.option("--exec", reply_.exec, "Shell command that produces the reply")
        .value_name("COMMAND");
    reply.option("--parallel", reply_.parallel, "Maximum number of concurrent requests (default 1)")
        .check(counting_number)
        .value_name("N");
    reply.option("--count", reply_.count, "Exit after this many replies")
        .check(counting_number)
        .value_name("N");
    add_headers(reply, reply_headers_, "A header of each reply; repeatable");
    add_token_option(reply, token_file_);
    reply.footer(reply_footer);
  }

  RequestCommand request() const {
    RequestCommand command = request_;
    if (!text_->given())
      throw UsageError("request: no message: give its text, or - for standard input");
    if (command.replies > 1 && !command.all)
      throw UsageError("request: more than one reply needs --all");
    if (command.replies > replies_max)
      throw UsageError("request: --replies must be at most " + std::to_string(replies_max));
    command.headers = parse_headers("request", request_headers_);
    command.token = presented_token(token_file_);
    return command;
  }

  ReplyCommand reply() const {
    ReplyCommand command = reply_;
    if (command.text.has_value() == command.exec.has_value())
      throw UsageError("reply: give one of TEXT and --exec COMMAND");
    if (command.parallel > parallel_max)
      throw UsageError("reply: --parallel must be at most " + std::to_string(parallel_max));
    command.headers = parse_headers("reply", reply_headers_);
    command.token = presented_token(token_file_);
    return command;
  }

 private:
  static constexpr std::uint64_t replies_max = 1000;  // that the daemon keeps
  static constexpr std::uint64_t parallel_max = 1024;

  static void add_group(cli::Command command, std::string& group) {
    command.option("group", group, "NAME or NAME@CREATOR").required().value_name("GROUP");
  }
  static void add_headers(cli::Command command, std::vector<std::string>& headers,
                          const char* help) {
    command.option("--header", headers, help).value_name("KEY=VALUE").repeatable();
  }

  RequestCommand request_;
  ReplyCommand reply_;
  std::optional<cli::Option> text_;
  std::vector<std::string> request_headers_;
  std::vector<std::string> reply_headers_;
  std::string token_file_;  // of either
};

RequestParser::RequestParser(cli::Command request, cli::Command reply)
    : words_(std::make_unique<Words>(request, reply)) {}
RequestParser::~RequestParser() = default;

RequestCommand RequestParser::request() const { return words_->request(); }
ReplyCommand RequestParser::reply() const { return words_->reply(); }

}  // namespace canopy::tools
