// The library's client at a scripted daemon of another protocol version.
#include <filesystem>

#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/write.hpp>

#include "node/client/client_case.hpp"

namespace canopy::client_test {
namespace {

class ForeignDaemonTest : public testing::Test {
 protected:
  // The daemon sends this answer, and keeps the connection open.
  error_code start_against(std::uint64_t id, control::AnswerEnvelope answer) const {
    using Local = boost::asio::local::stream_protocol;
    const wire::EncodedFrame frame = control::encode(id, std::move(answer)).value();
    boost::asio::io_context io;
    std::filesystem::remove(path);
    Local::acceptor acceptor(io, Local::endpoint(path));
    Local::socket socket(io);
    acceptor.async_accept(socket, [&](error_code) {
      socket.async_wait(Local::socket::wait_read, [&](error_code) {
        boost::asio::write(socket, boost::asio::buffer(frame.head));
      });
    });
    Node node(io.get_executor(), {.client = ClientOptions{.control = path}});
    const auto started = START(bool, node.async_start);
    while (!started.is_ready() && io.run_one_for(40s) != 0) continue;
    return started.error();
  }

  error_code start_against_greeting(std::uint32_t version) const {
    control::Greeting greeting;
    greeting.set_protocol(version);
    return start_against(1, control::make_answer(greeting));
  }

  const ScratchDirectory scratch;
  const std::string path = scratch.path() + "/control";
  const std::string daemon = "the daemon at " + path;
};

TEST_F(ForeignDaemonTest, a_daemon_with_a_lower_version_or_none_must_be_upgraded) {
  for (const std::uint32_t version : {0, 1}) {
    const error_code error = start_against_greeting(version);
    EXPECT_EQ(error, errc::version);
    EXPECT_EQ(
        error.message(),
        daemon + " uses protocol version 1, but this client uses version 2: upgrade " + daemon);
  }
}

TEST_F(ForeignDaemonTest, a_higher_version_needs_an_upgrade_of_the_client) {
  const error_code error = start_against_greeting(3);
  EXPECT_EQ(error, errc::version);
  EXPECT_EQ(error.message(), "this client uses protocol version 2, but " + daemon +
                                 " uses version 3: upgrade this client");
}

TEST_F(ForeignDaemonTest, the_daemons_own_refusal_is_passed_on) {
  control::Failure refusal;
  refusal.set_error(static_cast<std::uint32_t>(errc::version));
  refusal.set_text(wire::version_mismatch({"the client", 2}, {"the daemon next", 3}));
  const error_code error = start_against(0, control::make_answer(refusal));
  EXPECT_EQ(error, errc::version);
  EXPECT_EQ(error.message(), refusal.text());
}

}  // namespace
}  // namespace canopy::client_test
