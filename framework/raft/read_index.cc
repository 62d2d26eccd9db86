#include "framework/raft/read_index.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "framework/base/check.h"

namespace lockstep::raft {

void ReadIndexQueue::StartRound(Index commit, NodeId self, Index offered) {
  CHECK(has_waiting());
  in_flight_.push_back({commit, std::exchange(waiting_, {}), offered});
  confirmed_[self] = ++round_;
}

void ReadIndexQueue::Confirm(NodeId from, uint64_t round) {
  if (round > round_ || round <= round_ - in_flight_.size()) return;
  confirmed_[from] = std::max(confirmed_[from], round);
}

bool ReadIndexQueue::HasConfirmed(NodeId node) const {
  CHECK(in_flight());
  const auto found = confirmed_.find(node);
  return found != confirmed_.end() && found->second > round_ - in_flight_.size();
}

bool ReadIndexQueue::Confirmed(const Configuration& configuration) const {
  const auto confirms = [this](NodeId voter) { return std::optional(HasConfirmed(voter)); };
  return Outcome(configuration, confirms) == VoteOutcome::kWon;
}

ReadIndexQueue::Round ReadIndexQueue::FinishRound() {
  CHECK(in_flight());
  Round round = std::move(in_flight_.front());
  in_flight_.erase(in_flight_.begin());
  if (in_flight_.empty()) confirmed_.clear();
  return round;
}

std::vector<ReadIndexQueue::Read> ReadIndexQueue::TakeAll() {
  std::vector<Read> reads;
  for (const Round& round : in_flight_)
    reads.insert(reads.end(), round.reads.begin(), round.reads.end());
  reads.insert(reads.end(), waiting_.begin(), waiting_.end());
  in_flight_.clear();
  waiting_.clear();
  confirmed_.clear();
  return reads;
}

void ReadIndexQueue::CheckInvariants() const {
  CHECK_LE(in_flight_.size(), round_);
  CHECK_EQ(in_flight(), !confirmed_.empty());
}

}  // namespace lockstep::raft
