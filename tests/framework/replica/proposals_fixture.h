// The fixture of the tests of Proposals.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_REPLICA_PROPOSALS_FIXTURE_H_
#define LOCKSTEP_TESTS_FRAMEWORK_REPLICA_PROPOSALS_FIXTURE_H_

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/replica/proposals.h"

namespace lockstep::replica {

inline constexpr SessionId kProposerSession(77);
inline constexpr NodeId kOwner(3);

// Callers in fibers; the test is the leader and the applier.
class ProposalsTest : public testing::Test {
 protected:
  struct Caller {
    bool done = false;
    absl::StatusOr<std::string> result{absl::UnknownError("waiting")};
  };

  explicit ProposalsTest(ProposalLimits limits = {})
      : proposals_(kProposerSession, kOwner, limits, [this] { return log_is_full_; }) {}

  Caller& Propose(const std::string& command, MonoTime deadline = kNoDeadline,
                  machine::Purpose purpose = machine::Purpose::kRequest) {
    callers_.push_back(std::make_unique<Caller>());
    Caller& caller = *callers_.back();
    scope_.Spawn("caller", [this, &caller, command, deadline, purpose](Fiber& fiber) {
      caller.result = proposals_.Propose(fiber, command, deadline, purpose);
      caller.done = true;
    });
    scheduler_.RunReady();
    return caller;
  }

  // "r" for a registration, else number:command, as an entry would carry them.
  std::string Take() {
    std::string text;
    for (const wire::ForwardItem& item : proposals_.TakeUnsent(scheduler_.now(), 1 << 20).items) {
      const std::optional<Envelope> envelope = DecodeEnvelope(*item.payload);
      CHECK(envelope && envelope->number == item.number);
      if (!text.empty()) text += " ";
      text += envelope->kind == EnvelopeKind::kRegister
                  ? "r"
                  : absl::StrCat(item.number.value(), ":", std::string(envelope->command));
    }
    return text;
  }

  void Applied(uint64_t number, Admission admission, std::string result,
               SessionId session = kProposerSession) {
    std::vector<AppliedRequest> requests{
        {session, RequestNumber(number), admission, std::move(result)}};
    proposals_.OnApplied(requests);
    scheduler_.RunReady();
  }
  void Registered() { Applied(0, Admission::kNew, ""); }

  fiber::Scheduler scheduler_;
  bool log_is_full_ = false;
  Proposals proposals_;
  std::vector<std::unique_ptr<Caller>> callers_;
  fiber::Scope scope_{scheduler_};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_TESTS_FRAMEWORK_REPLICA_PROPOSALS_FIXTURE_H_
