#include "overlay/scribe/request/open_offers.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

class OpenOffersTest : public testing::Test {
 protected:
  static constexpr Duration first_pause = std::chrono::seconds(1);

  // Offers the messages 1 to 3, and sends the first copy.
  OpenOffers::Offer& offer_three() {
    AnycastRun run;
    run.first = 1;
    run.count = 3;
    run.deadline = never;
    run.caller = std::make_shared<AnycastCaller>();
    OpenOffers::Offer& offer = offers.add(known[ann], std::move(run), 0, never, first_pause);
    send_copy(offer);
    return offer;
  }
  void send_copy(OpenOffers::Offer& offer) { offers.note_copy(offer, start, 3 * first_pause); }

  KnownMembers known{false};
  OpenOffers offers;
};

TEST_F(OpenOffersTest, OnlyTheLatestCopyCanBeRefused) {
  OpenOffers::Offer& offer = offer_three();
  send_copy(offer);
  EXPECT_FALSE(offer.is_settled_by({.serial = 1, .taken = 2}));
  EXPECT_TRUE(offer.is_settled_by({.serial = 1, .taken = 3}));
  EXPECT_TRUE(offer.is_settled_by({.serial = 2, .taken = 0}));
}

TEST_F(OpenOffersTest, AReceiptForAnEarlierOfferOfTheSameMessagesDoesNotCount) {
  offer_three();
  offers.remove(offers.find(1), known);
  EXPECT_FALSE(offer_three().is_settled_by({.serial = 1, .taken = 3}));
}

TEST_F(OpenOffersTest, ThePauseDoublesUpToItsLimit) {
  OpenOffers::Offer& offer = offer_three();
  for (const int pauses : {1, 2, 3, 3}) {
    EXPECT_EQ(offers.next_deadline(), start + pauses * first_pause);
    send_copy(offer);
  }
}

TEST_F(OpenOffersTest, AWithdrawnOfferStaysInFlight) {
  EXPECT_TRUE(OpenOffers::withdraw(offer_three()).caller);
  EXPECT_EQ(known[ann].in_flight, 3U);
  EXPECT_FALSE(offers.remove(offers.find(1), known).caller);
  EXPECT_EQ(known[ann].in_flight, 0U);
}

}  // namespace
}  // namespace canopy::scribe
