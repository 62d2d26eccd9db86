#include "kv/state/response_meter.h"

#include <algorithm>

#include "framework/base/limits.h"

namespace lockstep::kv {

ResponseMeter::~ResponseMeter() {
  if (held_bytes_ == 0) return;
  budget_->held_bytes -= held_bytes_;
  std::erase(budget_->large, this);
  CHECK_EQ(budget_->large.empty(), budget_->held_bytes == 0);
  budget_->finished.WakeAll();
}

bool ResponseMeter::Add(Fiber& fiber, size_t bytes) {
  if (is_exceeded()) return false;
  bytes_ += bytes;
  peak_bytes_ = std::max(peak_bytes_, bytes_);
  if (is_exceeded()) return false;
  // The client port has reserved kResponseRoomBytes for every read.
  if (budget_ == nullptr || bytes_ <= held_bytes_ + limits::kResponseRoomBytes) return true;
  if (held_bytes_ == 0) budget_->large.push_back(this);
  budget_->held_bytes += bytes_ - held_bytes_;
  held_bytes_ = bytes_;
  while (budget_->held_bytes > shared_bytes_max_ && budget_->large.front() != this) {
    budget_->finished.Wait(fiber);
  }
  return true;
}

}  // namespace lockstep::kv
