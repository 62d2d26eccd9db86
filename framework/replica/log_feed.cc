#include "framework/replica/log_feed.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/marks.h"

namespace lockstep::replica {
namespace {

// Appends under way. What is not acknowledged for so long is sent again, then after twice that, and
// so on, so many times. (A follower that has no room takes nothing for a while.)
constexpr limits::Tunable<size_t> kUnderWayMax{"replica.log_feed_in_flight", 8, 1, 3};
constexpr Duration kResendAfter = Milliseconds(200);
constexpr int kAttempts = 6;
// The slowest installation of a snapshot that the feed waits for, while the follower is alive.
constexpr uint64_t kInstalledBytesPerSecond = uint64_t{1} << 20;
constexpr Duration kFollowerSilenceMax = Seconds(10);
// Much that is written over and over is less as a state. (Which has to be installed, too, while
// nothing is read there.)
constexpr uint64_t kTimesTheState = 2;

// Invariants: `ready_` is what follows next_ - 1, and `before_` its term; what is in `under_way_`
// was sent.
class Feed final {
 public:
  Feed(Replica& replica, const Log& log, NodeId to, const std::function<bool()>& is_wanted,
       const FeedQueue& queue)
      : replica_(replica), log_(log), to_(to), is_wanted_(is_wanted), queue_(queue) {}

  absl::Status Run(Fiber& fiber) {
    if (!StillNeeded()) return absl::FailedPreconditionError("it wants the state");
    RETURN_IF_ERROR(BeginIfWorthIt(fiber.now()));
    while (StillNeeded()) {
      // What is not in memory any more is committed. The core has the rest.
      const bool has_more = next_ <= replica_.raft().snapshot().index;
      if (!has_more || under_way_.size() >= kUnderWayMax()) {
        RETURN_IF_ERROR(AwaitAnswer(fiber));
      } else if (ready_.empty()) {
        RETURN_IF_ERROR(ReadOn(fiber));
      } else {
        SendSome();
      }
    }
    if (!is_wanted_()) return absl::AbortedError("nobody waits for it any more");
    marks::Reach(kMarkFedFromLog);
    return absl::OkStatus();
  }

 private:
  struct Append final {
    raft::Index last;
    uint64_t queue_end = 0;
    bool was_waiting = false;  // in the queue, at the last look
  };

  bool StillNeeded() const {
    if (!is_wanted_()) return false;
    const std::optional<raft::PeerStatus> peer = replica_.Peer(to_);
    return peer && peer->snapshot > raft::Index(0);
  }

  absl::Status BeginIfWorthIt(MonoTime now) {
    Begin(now);
    const bool is_much =
        log_.BytesFrom(replica_.group(), next_) > kTimesTheState * replica_.store_bytes();
    return is_much ? absl::OutOfRangeError("the state is less") : absl::OkStatus();
  }

  void Begin(MonoTime now) {
    // What it has accepted is certain. Without that, the core's guess is tried.
    const raft::PeerStatus peer = *replica_.Peer(to_);
    next_ = peer.match > raft::Index(0) ? peer.match + 1 : peer.next;
    first_ = next_;
    before_.reset();
    ready_.clear();
    under_way_.clear();
    heard_at_ = now;
  }

  absl::Status ReadOn(Fiber& fiber) {
    const absl::Status read = Read(fiber);
    // An answer that was late: the follower has more than was believed, and what it has may be gone
    // from the log.
    const bool is_beyond = StillNeeded() && replica_.Peer(to_)->match >= next_;
    if (is_beyond) Begin(fiber.now());
    return is_beyond ? absl::OkStatus() : read;
  }

  absl::Status Read(Fiber& fiber) {
    if (!before_ && next_ > raft::Index(1)) {
      ASSIGN_OR_RETURN(const auto before, log_.Read(fiber, replica_.group(), next_ - 1));
      before_ = before.front().term;
    }
    ASSIGN_OR_RETURN(std::vector<raft::Entry> entries, log_.Read(fiber, replica_.group(), next_));
    const raft::Index end = replica_.raft().snapshot().index;
    for (raft::Entry& entry : entries) {
      if (entry.index <= end) ready_.push_back(std::move(entry));
    }
    return absl::OkStatus();
  }

  void SendSome() {
    raft::AppendRequest request;
    request.prev_index = next_ - 1;
    request.prev_term = before_.value_or(raft::Term(0));
    request.commit = replica_.raft().commit();
    size_t bytes = 0;
    while (!ready_.empty()) {
      bytes += ready_.front().bytes();
      if (!request.entries.empty() && bytes > replica_.append_bytes_max()) break;
      request.entries.push_back(std::move(ready_.front()));
      ready_.pop_front();
    }
    CHECK_EQ(request.entries.front().index, next_);
    next_ = request.entries.back().index + 1;
    before_ = request.entries.back().term;
    replica_.SendFromLog(to_, std::move(request));
    under_way_.push_back({next_ - 1, queue_.end()});
  }

  absl::Status AwaitAnswer(Fiber& fiber) {
    const Duration patience = std::min(1 + attempts_, kAttempts) * kResendAfter;
    replica_.AwaitReply(fiber, heard_at_ + patience);
    if (!StillNeeded()) return absl::OkStatus();
    const raft::PeerStatus peer = *replica_.Peer(to_);
    if (peer.recently_active) active_at_ = fiber.now();
    // It has refused the guess, as after an absence during which the leader changed.
    if (peer.next < first_) return BeginIfWorthIt(fiber.now());
    while (!under_way_.empty() && under_way_.front().last <= peer.match) {
      under_way_.pop_front();
      heard_at_ = fiber.now();
      attempts_ = 0;
    }
    if (fiber.now() < heard_at_ + patience) return absl::OkStatus();
    if (IsStillLeaving()) {
      heard_at_ = fiber.now();
      return absl::OkStatus();
    }
    if (attempts_ == 0) stalled_since_ = heard_at_;
    if (++attempts_ >= kAttempts && !MayBeInstalling(fiber.now())) {
      return absl::DeadlineExceededError("it takes no entries");
    }
    Begin(fiber.now());
    return absl::OkStatus();
  }

  // On a slow link, copies would queue behind the originals until the follower never catches up.
  // So an append gets its whole time after it has left. A stuck connection ends by itself.
  bool IsStillLeaving() {
    if (under_way_.empty()) return false;
    // The newest one, because copies of the others could not overtake it anyway.
    Append& newest = under_way_.back();
    // The queue of a peer that has moved begins at position 0 again.
    const bool is_waiting = queue_.front() < newest.queue_end && newest.queue_end <= queue_.end();
    return std::exchange(newest.was_waiting, is_waiting) || is_waiting;
  }

  // A follower takes few entries while it installs a snapshot. Another one would restart that.
  bool MayBeInstalling(MonoTime now) const {
    const auto seconds = static_cast<int64_t>(replica_.store_bytes() / kInstalledBytesPerSecond);
    if (now - active_at_ >= kFollowerSilenceMax || now - stalled_since_ >= Seconds(seconds))
      return false;
    // Such a follower applies nothing, so only a snapshot makes room in its log.
    const bool lacks_state =
        DivergenceAlarm::Of(replica_).LacksState(replica_.ids().ReplicaAt(to_));
    marks::Sometimes(lacks_state, {"replica.stateless_follower_not_fed"});
    return !lacks_state;
  }

  Replica& replica_;
  const Log& log_;
  const NodeId to_;
  const std::function<bool()>& is_wanted_;
  const FeedQueue& queue_;
  raft::Index first_;                 // that was sent since Begin
  raft::Index next_;                  // to be sent
  std::optional<raft::Term> before_;  // of the entry before it, if that is known
  std::deque<raft::Entry> ready_;
  std::deque<Append> under_way_;
  MonoTime heard_at_;       // or began
  MonoTime active_at_;      // when the follower last showed that it is alive
  MonoTime stalled_since_;  // valid if attempts_ > 0
  int attempts_ = 0;
};

}  // namespace

absl::Status FeedFromLog(Fiber& fiber, Replica& replica, const Log& log, NodeId to,
                         const std::function<bool()>& is_wanted, const FeedQueue& queue) {
  return Feed(replica, log, to, is_wanted, queue).Run(fiber);
}

absl::Status FeedFromLog(Fiber& fiber, Replica& replica, const Log& log, NodeId to,
                         const std::function<bool()>& is_wanted) {
  const auto zero = [] { return uint64_t{0}; };
  return FeedFromLog(fiber, replica, log, to, is_wanted, {zero, zero});
}

}  // namespace lockstep::replica
