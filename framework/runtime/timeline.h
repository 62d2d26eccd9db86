// Timeline: where the time of one client request goes, for the slow request log and for traces.
//
// It travels with the request's fiber. Nothing here suspends, draws a number or emits an event.
#ifndef LOCKSTEP_FRAMEWORK_RUNTIME_TIMELINE_H_
#define LOCKSTEP_FRAMEWORK_RUNTIME_TIMELINE_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "framework/base/ids.h"
#include "framework/fiber/scheduler.h"
#include "framework/runtime/clock.h"

namespace lockstep::runtime {

// docs/operations/tracing.md defines them. A write passes kQueue to kApply in this order.
enum class Stage {
  kQueue,
  kForward,
  kFsync,
  kQuorum,
  kApply,
  kReadIndex,
  kCatchUp,
  kQuery,
  kTimestamp,
  kShard,
  kWait,  // the client asked to wait, so this time does not make a request slow
};
inline constexpr size_t kStageCount = static_cast<size_t>(Stage::kWait) + 1;

// The first bytes of a text, kept without an allocation.
class Excerpt final {
 public:
  static constexpr size_t kBytesMax = 128;

  void Set(std::string_view text) {
    size_ = text.size();
    text.copy(bytes_.data(), kBytesMax);
  }
  std::string_view text() const { return {bytes_.data(), std::min(size_, kBytesMax)}; }
  bool is_truncated() const { return size_ > kBytesMax; }

 private:
  size_t size_ = 0;
  std::array<char, kBytesMax> bytes_;
};

// Belongs to one shard at a time.
class Timeline final {
 public:
  struct Interval {
    Stage stage;
    MonoTime begin;
    MonoTime end;
    GroupId group{0};    // 0: none
    uint64_t index = 0;  // of the log entry; 0: none
  };
  // What the request is about. It never holds a value or a password.
  struct Subject {
    bool has_keys = false;
    Excerpt key;
    Excerpt range_end;
    Excerpt user;
  };
  // Later intervals count only in the totals.
  static constexpr size_t kIntervalsMax = 128;

  // Only a sampled timeline keeps its intervals. The clock is borrowed.
  Timeline(Clock& clock, bool is_sampled) : clock_(clock), is_sampled_(is_sampled) {}

  // Unless the request is sampled, the scheduler's time is exact enough and costs nothing.
  MonoTime Now(const Fiber& fiber) const {
    return is_sampled_ ? clock_.Monotonic() : std::max(fiber.now(), latest_);
  }
  void Add(const Interval& interval) {
    totals_[static_cast<size_t>(interval.stage)] += interval.end - interval.begin;
    latest_ = std::max(latest_, interval.end);
    if (is_sampled_) Keep(interval);
  }
  // Adds the part of the request that ran on another shard.
  void Merge(const Timeline& part) {
    for (size_t i = 0; i < kStageCount; ++i) totals_[i] += part.totals_[i];
    for (const Interval& interval : part.intervals_) Keep(interval);
  }

  bool is_sampled() const { return is_sampled_; }
  const std::array<Duration, kStageCount>& totals() const { return totals_; }
  const std::vector<Interval>& intervals() const { return intervals_; }
  Subject& subject() { return subject_; }
  const Subject& subject() const { return subject_; }

 private:
  void Keep(const Interval& interval) {
    if (intervals_.size() < kIntervalsMax) intervals_.push_back(interval);
  }

  Clock& clock_;
  const bool is_sampled_;
  MonoTime latest_;
  std::array<Duration, kStageCount> totals_{};
  std::vector<Interval> intervals_;
  Subject subject_;
};

// Counts its own lifetime as a stage of the fiber's request, also if the fiber is unwound. Stages
// that begin meanwhile are not counted.
class StageTimer final {
 public:
  StageTimer(Fiber& fiber, Stage stage, GroupId group = GroupId(0))
      : fiber_(fiber), timeline_(fiber.timeline()), stage_(stage), group_(group) {
    if (timeline_ != nullptr) begin_ = timeline_->Now(fiber);
    fiber.set_timeline(nullptr);
  }
  StageTimer(const StageTimer&) = delete;
  StageTimer& operator=(const StageTimer&) = delete;
  ~StageTimer() {
    if (timeline_ == nullptr) return;
    timeline_->Add({stage_, begin_, timeline_->Now(fiber_), group_});
    fiber_.set_timeline(timeline_);
  }

  // Counts nothing after all.
  void Cancel() {
    if (timeline_ != nullptr) fiber_.set_timeline(timeline_);
    timeline_ = nullptr;
  }

 private:
  Fiber& fiber_;
  Timeline* timeline_;
  const Stage stage_;
  const GroupId group_;
  MonoTime begin_;
};

// Names the key or key range of the fiber's request. The first call counts. A streaming call is
// reported only if it calls this, because most streams are meant to stay open.
inline void NoteKeys(Fiber& fiber, std::string_view key, std::string_view range_end = {}) {
  if (fiber.timeline() == nullptr) return;
  Timeline::Subject& subject = fiber.timeline()->subject();
  if (subject.has_keys) return;
  subject.has_keys = true;
  subject.key.Set(key);
  subject.range_end.Set(range_end);
}

// Names the authenticated user of the fiber's request, whose connections share its limits.
inline void NoteUser(Fiber& fiber, std::string_view user) {
  if (fiber.timeline() != nullptr) fiber.timeline()->subject().user.Set(user);
  if (!user.empty() && fiber.client() != 0)
    fiber.set_client(std::hash<std::string_view>()(user) | 1);
}

}  // namespace lockstep::runtime

#endif  // LOCKSTEP_FRAMEWORK_RUNTIME_TIMELINE_H_
