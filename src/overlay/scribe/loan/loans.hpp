// Loans on one Scribe node: owns the three sides, and passes messages and time to them. README.md
// explains the protocol. A node has none of this until it first takes part in a loan.
// Not thread-safe.
#pragma once

#include "overlay/scribe/flow/admission.hpp"
#include "overlay/scribe/loan/borrower.hpp"
#include "overlay/scribe/loan/enrolments.hpp"
#include "overlay/scribe/loan/lender.hpp"

namespace canopy::scribe {

class Loans {
 public:
  struct Host {
    Environment& core;
    GroupTable& table;
    const FlowControl& flow;
    const Admission& admission;
    LossReports& losses;
    Tree& tree;
    Roots& roots;
    loan::TreePublishes& publisher;
  };

  // Gives other parts access to the node's Loans.
  class Owner {
   public:
    // Creates the Loans if necessary, and starts their reviews.
    Loans& make_loans() {
      if (!loans) loans = std::make_unique<Loans>(loan_host());
      loans->start_reviews();
      return *loans;
    }

    std::unique_ptr<Loans> loans;

   protected:
    ~Owner() = default;

   private:
    virtual Host loan_host() = 0;
  };

  explicit Loans(const Host& host) : host_(host) {}

  loan::Borrower& borrower() noexcept { return borrower_; }
  loan::Lender& lender() noexcept { return lender_; }
  loan::Enrolments& enrolments() noexcept { return enrolments_; }

  // The arguments are those of Enrolments::on_tree_news().
  void on_tree_news(Group& group, const Id& id, const wire::LoanRef& before, std::uint64_t latest);
  void on(PeerRef from, const wire::LoanCall& call);
  void on(PeerRef from, const wire::LoanData& data);
  // A routed call has reached the root, which serves the group if it is `known`.
  void serve(const wire::LoanCall& call, bool known);

  // Sends what has been collected, and handles what this node has sent to itself. Returns whether
  // there was anything.
  bool flush();
  bool is_flushed() const noexcept { return post_.is_idle(); }

  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  void peer_returned();
  void shut_down();
  void tick();
  MonoTime next_deadline() const;

 private:
  void start_reviews();
  void on_call_to_root(PeerRef from, const wire::LoanCall& call);
  void on_deposit(PeerRef from, const wire::LoanCall& call);
  void pass_up(const Group& group, wire::LoanCall call);
  void on_complaint(PeerRef from, const wire::LoanCall& call);
  void handle_records(PeerRef from);
  void on_beat(PeerRef from, const loan::Beat& beat);

  const Host host_;
  Environment& core_ = host_.core;
  loan::Post post_{core_};
  loan::Borrower borrower_{core_, post_, host_.publisher};
  loan::Lender lender_{core_, post_, host_.table, host_.flow, host_.losses, host_.roots};
  loan::Enrolments enrolments_{core_, post_, host_.table, host_.losses, host_.tree};
  std::vector<std::pair<loan::Record, Buffer>> records_;  // A slice of the current frame.
  MonoTime review_at_ = never;
};

}  // namespace canopy::scribe
