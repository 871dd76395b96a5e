#include "io/http/connection.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/write.hpp>
#include <gtest/gtest.h>

namespace canopy::net {
namespace {

using boost::asio::ip::tcp;

struct ReadSizes final : Protocol {
  void on_input() override {
    sizes.push_back(connection->input().size());
    connection->consume(sizes.back());
    connection->read();
  }
  void on_tick(MonoTime /*now*/) override {}

  Connection* connection = nullptr;
  std::vector<std::size_t> sizes;
};

// What one read brings is published as one batch, so small reads would slow the fan-out.
TEST(Connection, EachReadThatFillsTheBufferDoublesIt) {
  boost::asio::io_context io;
  tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
  tcp::socket client(io);
  client.connect(acceptor.local_endpoint());
  tcp::socket server = acceptor.accept();
  constexpr std::size_t total = 512 + 1024 + 2048 + 4096;
  boost::asio::write(client, boost::asio::buffer(std::string(total, 'x')));
  client.close();
  while (server.available() < total) server.wait(tcp::socket::wait_read);

  Traffic traffic;
  const auto connection = std::make_shared<Connection>(std::move(server), nullptr, traffic, [] {});
  const auto protocol = std::make_shared<ReadSizes>();
  protocol->connection = connection.get();
  connection->start(protocol);
  io.run();
  EXPECT_EQ(protocol->sizes, (std::vector<std::size_t>{512, 1024, 2048, 4096}));
}

}  // namespace
}  // namespace canopy::net
