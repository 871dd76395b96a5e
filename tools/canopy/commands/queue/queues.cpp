// queue ls, create, stats, purge, rm and call.
#include <algorithm>
#include <deque>
#include <map>
#include <sstream>

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "base/json_text.hpp"
#include "base/text_reader.hpp"
#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/input/input.hpp"
#include "canopy/output/output.hpp"
#include "io/json_attribute.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct QueueList : QueueCommand {
  std::string prefix;
};

struct QueueCreate : QueueCommand {
  bool fifo = false;
  std::vector<std::string> attribute_words;
  std::map<std::string, std::string> attributes;
};

struct QueueRemove : QueueCommand {
  bool sure = false;
};

struct QueueCallAction : QueueCommand {
  std::string action;
  std::string parameters = "{}";  // "-": from standard input
};

constexpr std::uint64_t queues_of_page = 1'000;

// Queues that are asked about at the same time.
constexpr std::size_t asked_at_once = 32;

constexpr std::string_view available = "ApproximateNumberOfMessages";
constexpr std::string_view in_flight = "ApproximateNumberOfMessagesNotVisible";
constexpr std::string_view delayed = "ApproximateNumberOfMessagesDelayed";

struct Counts {
  std::string available;
  std::string in_flight;
  std::string delayed;

  std::uint64_t all() const {
    return std::stoull(available) + std::stoull(in_flight) + std::stoull(delayed);
  }
};

json::object attributes_of(const json::object& answer) {
  const json::value* attributes = answer.if_contains("Attributes");
  return attributes && attributes->is_object() ? attributes->get_object() : json::object();
}

json::object count_parameters(const QueueClient& queues) {
  json::object parameters = queues.parameters();
  parameters["AttributeNames"] = json::array{available, in_flight, delayed};
  return parameters;
}

Counts counts_of(const json::object& answer) {
  const json::object attributes = attributes_of(answer);
  return {text_of(attributes, available), text_of(attributes, in_flight),
          text_of(attributes, delayed)};
}

// Prints each page as it arrives.
class Listing {
 public:
  Listing(QueueClient& queues, const QueueList& list) : queues_(queues), list_(list) {}

  int run() {
    try {
      std::string token;
      do {
        token = find(token);
        count();
        std::erase_if(found_, [](const Found& one) { return one.gone; });
        queues_.context().json ? print_as_json() : print_as_table(token);
        has_begun_ = true;
      } while (!token.empty());
    } catch (const Failure&) {
      // The list stays unfinished, and the error gets a line of its own.
      if (has_begun_ && queues_.context().json) print("\n");
      throw;
    }
    if (unavailable_) throw Failure(*unavailable_);
    if (queues_.context().json) print_line("]}");
    return 0;
  }

 private:
  struct Found {
    std::string url;
    Counts counts;
    bool gone = false;
  };

  json::object page_at(const std::string& token, bool with_counts) {
    json::object parameters;
    parameters["QueueNamePrefix"] = list_.prefix;
    parameters["MaxResults"] = queues_of_page;
    parameters["WithCounts"] = with_counts;
    if (!token.empty()) parameters["NextToken"] = token;
    json::object page = queues_.ask("ListQueues", parameters);
    page.emplace("QueueUrls", json::array());
    page.emplace("Counts", json::object());
    return page;
  }

  // Returns the token of the next page.
  std::string find(const std::string& token) {
    const json::object page = page_at(token, true);
    found_.clear();
    for (const json::value& url : page.at("QueueUrls").as_array()) {
      Found& one = found_.emplace_back(Found{std::string(url.as_string()), {}});
      std::istringstream counts(text_of(page.at("Counts").as_object(), name_of(one.url)));
      counts >> one.counts.available >> one.counts.in_flight >> one.counts.delayed;
    }
    return text_of(page, "NextToken");
  }

  // Reads the names of the later pages ahead, so that the columns of all pages line up.
  void measure_names(std::string token) {
    const auto fit = [this](std::string_view url) {
      name_heading_.resize(std::max(name_heading_.size(), name_of(url).size()), ' ');
    };
    for (const Found& one : found_) fit(one.url);
    while (!token.empty()) {
      const json::object page = page_at(token, false);
      for (const json::value& url : page.at("QueueUrls").as_array()) fit(url.as_string());
      token = text_of(page, "NextToken");
    }
  }

  // Asks for the counts that the page lacks.
  void count() {
    std::size_t next = 0;
    std::size_t under_way = 0;
    const auto ask_more = [&] {
      for (; next < found_.size() && under_way < asked_at_once; ++next) {
        if (!found_[next].counts.delayed.empty()) continue;
        if (unavailable_) {  // each further answer could take seconds
          found_[next].counts = {"-", "-", "-"};
          continue;
        }
        ++under_way;
        ask_about(found_[next], [&under_way] { --under_way; });
      }
    };
    while (next < found_.size() || under_way > 0) {
      ask_more();
      if (under_way == 0) break;
      const std::size_t before = under_way;
      if (!queues_.context().client.run([&] { return under_way < before; },
                                        queues_.context().deadline()))
        throw Failure("timed out: try a longer --timeout");
    }
  }

  void ask_about(Found& one, std::function<void()> done) {
    QueueClient queue = queues_.of(one.url);
    queue.start("GetQueueAttributes", count_parameters(queue),
                [this, &one, done = std::move(done)](const QueueReply& reply) {
                  done();
                  if (reply.failure && reply.failure->queue_code() == "ServiceUnavailable" &&
                      !queues_.context().json) {
                    one.counts = {"-", "-", "-"};
                    unavailable_ = reply.failure;
                    return;
                  }
                  one.gone = reply.failure && reply.failure->queue_code() == "QueueDoesNotExist";
                  if (!one.gone) one.counts = counts_of(reply.object());
                });
  }

  void print_as_json() {
    std::string text = has_begun_ ? "" : R"({"queues":[)";
    for (const Found& one : found_) {
      json::object object;
      object["name"] = name_of(one.url);
      object["url"] = one.url;
      object["available"] = std::stoull(one.counts.available);
      object["in_flight"] = std::stoull(one.counts.in_flight);
      object["delayed"] = std::stoull(one.counts.delayed);
      if (std::exchange(has_entries_, true)) text += ',';
      text += json::serialize(object);
    }
    print(text);
  }

  void print_as_table(const std::string& next_token) {
    if (!has_begun_) measure_names(next_token);
    std::vector<std::vector<std::string>> rows{
        {name_heading_, "AVAILABLE", "IN FLIGHT", "DELAYED"}};
    for (const Found& one : found_)
      rows.push_back(
          {name_of(one.url), one.counts.available, one.counts.in_flight, one.counts.delayed});
    const std::string text = table(rows);
    print(std::string_view(text).substr(has_begun_ ? text.find('\n') + 1 : 0));
  }

  QueueClient& queues_;
  const QueueList& list_;
  std::deque<Found> found_;  // of the current page
  std::string name_heading_ = "NAME";
  std::optional<Failure> unavailable_;  // reported after the table
  bool has_begun_ = false;
  bool has_entries_ = false;
};

// Whether the user, if there is one, agrees to what happens to the queue.
bool agreed(QueueClient& queues, bool sure, std::string_view what) {
  if (sure || ::isatty(STDIN_FILENO) == 0) return true;
  const Counts counts = counts_of(queues.ask("GetQueueAttributes", count_parameters(queues)));
  return confirm(fmt::format("{} ({} messages)", what, counts.all()));
}

int tell(QueueClient& queues, const char* done) {
  const std::string name = name_of(queues.queue());
  queues.context().report({{done, name}}, fmt::format("{} {}\n", done, name));
  return 0;
}

int run_queue_ls(QueueClient& queues, const QueueList& command) {
  return Listing(queues, command).run();
}

int run_queue_create(QueueClient& queues, const QueueCreate& command) {
  constexpr std::string_view fifo_ending = ".fifo";
  std::string name = command.queue;
  if (command.fifo && !name.ends_with(fifo_ending)) name += fifo_ending;
  json::object attributes;
  if (name.ends_with(fifo_ending)) attributes["FifoQueue"] = "true";
  for (const auto& [key, value] : command.attributes)
    attributes[key] = read_attribute_value(key, value);
  json::object parameters;
  parameters["QueueName"] = name;
  parameters["Attributes"] = std::move(attributes);
  const std::string url = text_of(queues.ask("CreateQueue", parameters), "QueueUrl");
  queues.context().report({{"created", name}, {"url", url}}, fmt::format("created {}\n", url));
  return 0;
}

int run_queue_stats(QueueClient& queues, const QueueCommand&) {
  json::object parameters = queues.parameters();
  parameters["AttributeNames"] = json::array{"All"};
  const json::object attributes = attributes_of(queues.ask("GetQueueAttributes", parameters));
  std::vector<std::vector<std::string>> rows;
  for (const auto& attribute : attributes)
    rows.push_back({attribute.key(), escaped(text_of(attributes, attribute.key()))});
  std::sort(rows.begin(), rows.end());
  queues.context().report({{"name", name_of(queues.queue())}, {"attributes", attributes}},
                          table(rows));
  return 0;
}

int run_queue_purge(QueueClient& queues, const QueueRemove& command) {
  const std::string name = name_of(command.queue);
  if (!agreed(queues, command.sure, fmt::format("Delete all messages of {}", name)))
    throw Failure("nothing was deleted");
  queues.ask("PurgeQueue", queues.parameters());
  return tell(queues, "purged");
}

int run_queue_rm(QueueClient& queues, const QueueRemove& command) {
  const std::string name = name_of(command.queue);
  if (!agreed(queues, command.sure, fmt::format("Delete the queue {} and all its messages", name)))
    throw Failure("nothing was deleted");
  queues.ask("DeleteQueue", queues.parameters());
  return tell(queues, "deleted");
}

int run_queue_call(QueueClient& queues, const QueueCallAction& command) {
  const bool piped = command.parameters == "-";
  const std::string text(without_byte_order_mark(
      piped ? read_input({control::queue_call_bytes_max, "the limit of a request"})
            : read_json_argument(command.parameters)));
  // The longest wait of a receive may be among the parameters.
  const QueueReply reply = queues.ask(command.action, text, receive_wait_max);
  if (reply.failure) {
    json::value parameters;
    try {
      if (!text.empty()) parameters = parse_json_text(text);
    } catch (const std::runtime_error& error) {
      throw Failure(fmt::format("{} ({})", error.what(), reply.failure->queue_code()),
                    *reply.failure);
    }
    throw explained(*reply.failure,
                    parameters.is_object() ? parameters.get_object() : json::object());
  }
  print_line(reply.json);
  return 0;
}

void declare_queue_ls(Command& command) {
  auto& given = runs_on_queue(command, run_queue_ls);
  command.also_called("list");
  command.option("prefix", given.prefix, "List only queues with this name prefix")
      .value_name("PREFIX");
}

const Registration queue_ls_entry("queue", 10, "ls", declare_queue_ls,
                                  "List the queues of one region, with their message counts");

void declare_queue_create(Command& command) {
  auto& given = runs_on_queue(command, run_queue_create);
  command.option("name", given.queue, "1 to 80 letters, digits, - and _")
      .required()
      .value_name("NAME");
  command.flag("--fifo", given.fifo, "Create a FIFO queue; appends .fifo to the name");
  add_attributes(command, given.attribute_words, "K=V",
                 "Queue attribute, such as VisibilityTimeout, DelaySeconds or "
                 "Policy=file://PATH; repeatable");
  command.check([&] {
    for (const std::string& word : given.attribute_words)
      given.attributes.insert(key_and_value(word));
  });
}

const Registration queue_create_entry("queue", 20, "create", declare_queue_create,
                                      "Create a queue");

void declare_queue_purge(Command& command) {
  auto& given = runs_on_queue(command, run_queue_purge);
  add_queue(command, given.queue);
  add_yes(command, given.sure);
}

const Registration queue_purge_entry("queue", 80, "purge", declare_queue_purge,
                                     "Delete all messages of a queue");

void declare_queue_stats(Command& command) {
  auto& given = runs_on_queue(command, run_queue_stats);
  add_queue(command, given.queue);
}

const Registration queue_stats_entry("queue", 90, "stats", declare_queue_stats,
                                     "Show a queue's attributes and counts");

void declare_queue_rm(Command& command) {
  auto& given = runs_on_queue(command, run_queue_rm);
  command.also_called("remove");
  command.footer("The queue's bridges are removed with it.");
  add_queue(command, given.queue);
  add_yes(command, given.sure);
}

const Registration queue_rm_entry("queue", 100, "rm", declare_queue_rm,
                                  "Delete a queue and its messages");

void declare_queue_call(Command& command) {
  auto& given = runs_on_queue(command, run_queue_call);
  command.footer(
      "Prints the response unchanged. JSON is the request body from the Amazon SQS API\n"
      "reference. A QueueUrl can be shortened to /queue/NAME.");
  command.option("action", given.action, "SendMessage, ListQueueTags...")
      .required()
      .value_name("ACTION");
  command
      .option("json", given.parameters,
              "Its parameters (default {}), file://PATH, or - for standard input")
      .value_name("JSON");
}

const Registration queue_call_entry("queue", 130, "call", declare_queue_call,
                                    "Call any action of the Amazon SQS API");

}  // namespace
}  // namespace canopy::tools
