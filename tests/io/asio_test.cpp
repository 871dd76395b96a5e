#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/version.hpp>
#include <gtest/gtest.h>

#if BOOST_VERSION < 108700  // which has removed them
TEST(Asio, ProgramsThatLinkCanopyCanCallDeprecatedFunctions) {
  boost::system::error_code error;
  EXPECT_EQ(boost::asio::ip::address::from_string("10.0.0.1").to_string(error), "10.0.0.1");
  EXPECT_EQ(boost::asio::io_context().run(error), 0U);
}
#endif
