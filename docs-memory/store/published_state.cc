#include "docs-memory/store/published_state.h"

#include <iterator>
#include <utility>

#include "docs-memory/store/store.h"

namespace lockstep::docs {

void PublishedState::AddTouched(uint64_t applied, std::vector<std::string> keys) {
  touched_.push_back({applied, std::move(keys)});
}

void PublishedState::Publish(const ReadStateRef& state) {
  // (An asynchronous write shows its state at once, and with it those of writes before it, which
  // still wait for the disk.)
  if (state == state_ || (state_ != nullptr && state->state.applied < state_->state.applied))
    return;
  state_ = state;
  std::vector<std::string> touched;
  while (!touched_.empty() && touched_.front().applied <= state->state.applied) {
    std::vector<std::string>& keys = touched_.front().keys;
    touched.insert(touched.end(), std::make_move_iterator(keys.begin()),
                   std::make_move_iterator(keys.end()));
    touched_.pop_front();
  }
  if (observer_ != nullptr) observer_->OnState(state, touched);
  changed_.WakeAll();
}

void PublishedState::WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) {
  while (state_->state.sequence <= sequence && !has_ended_) {
    if (!changed_.Wait(fiber, deadline)) return;
  }
}

void PublishedState::End() {
  has_ended_ = true;
  changed_.WakeAll();
}

}  // namespace lockstep::docs
