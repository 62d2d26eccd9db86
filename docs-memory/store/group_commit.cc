#include "docs-memory/store/group_commit.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<size_t> kInFlightMax{"docs.commits_in_flight", 64, 1, 3};

}  // namespace

void GroupCommit::Add(WriteRequestRef request) {
  CHECK(!full() && failure_.ok());
  queue_.push_back(std::move(request));
  added_.WakeOne();
}

bool GroupCommit::AwaitWork(Fiber& fiber) {
  while (queue_.empty()) added_.Wait(fiber);
  while (in_flight_.size() >= kInFlightMax() && failure_.ok()) progress_.Wait(fiber);
  is_grouping_ = failure_.ok();
  return is_grouping_;
}

WriteRequestRef GroupCommit::Take() {
  if (queue_.empty()) return nullptr;
  WriteRequestRef request = std::move(queue_.front());
  queue_.pop_front();
  return request;
}

void GroupCommit::Launch(WriteGroup group) {
  is_grouping_ = false;
  if (failure_.ok()) {
    in_flight_.push_back(std::move(group));
    return Release();
  }
  for (const WriteRequestRef& request : group.requests) Refuse(*request);
}

void GroupCommit::OnDurable(raft::WriteId write) {
  durable_ = write;
  Release();
}

void GroupCommit::Release() {
  while (!in_flight_.empty() && IsDurable(in_flight_.front().write)) {
    const WriteGroup group = std::move(in_flight_.front());
    in_flight_.pop_front();
    release_(group);
  }
  progress_.WakeAll();
}

absl::Status GroupCommit::AwaitDurable(Fiber& fiber, raft::WriteId write) {
  while (!IsDurable(write) && failure_.ok()) progress_.Wait(fiber);
  return failure_;
}

absl::Status GroupCommit::AwaitIdle(Fiber& fiber) {
  while (failure_.ok() && (!queue_.empty() || is_grouping_ || !in_flight_.empty()))
    progress_.Wait(fiber);
  return failure_;
}

void GroupCommit::Fail(const absl::Status& failure) {
  if (!failure_.ok()) return;
  failure_ = failure;
  for (const WriteGroup& group : std::exchange(in_flight_, {})) {
    for (const WriteRequestRef& request : group.requests) Refuse(*request);
  }
  for (const WriteRequestRef& request : std::exchange(queue_, {})) Refuse(*request);
  progress_.WakeAll();
}

// What was not acknowledged may have happened, or not.
void GroupCommit::Refuse(WriteRequest& request) const {
  if (request.done.is_set()) return;
  request.status = failure_;
  request.done.Set();
}

}  // namespace lockstep::docs
