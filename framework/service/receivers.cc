#include "framework/service/receivers.h"

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/random.h"

namespace lockstep::service {

Receivers::Key Receivers::Key::Of(std::string_view name, size_t places) {
  return {base::KeyedDraw(0, name, 0, 0), places};
}

bool Receivers::HasRoom(Key key) const {
  const auto found = states_.find(key);
  return found == states_.end() ||
         (!found->second.paused_until && found->second.taken < key.places);
}

bool Receivers::HasWaiting(Key key) const {
  const auto found = states_.find(key);
  return found != states_.end() && !found->second.waiting.empty();
}

void Receivers::Release(Key key) {
  CHECK_GT(states_.at(key).taken, 0u) << "a place is released twice";
  --states_.at(key).taken;
  Update(key);
}

void Receivers::Pause(Key key, MonoTime until) {
  std::optional<MonoTime>& paused_until = states_[key].paused_until;
  if (paused_until && *paused_until >= until) return;
  if (paused_until) pauses_.erase({*paused_until, key});
  paused_until = until;
  pauses_.emplace(until, key);
}

void Receivers::AddWaiting(Key key, uint64_t position) {
  const bool is_new = states_[key].waiting.insert(position).second;
  CHECK(is_new) << "a message waits twice";
  ++waiting_;
  Update(key);
}

std::optional<Receivers::Resumed> Receivers::Resume() {
  while (!ready_.empty()) {
    const auto next = ready_.upper_bound(last_resumed_);
    const Key key = next == ready_.end() ? *ready_.begin() : *next;
    if (!HasRoom(key) || !HasWaiting(key)) {
      ready_.erase(key);
      continue;
    }
    last_resumed_ = key;
    Acquire(key);
    --waiting_;
    std::set<uint64_t>& waiting = states_.at(key).waiting;
    return Resumed{key, waiting.extract(waiting.begin()).value()};
  }
  if (base::AreCostlyChecksOn()) {
    size_t waiting = 0;
    for (const auto& [key, state] : states_) {
      CHECK(state.waiting.empty() || !HasRoom(key)) << "a message waits for a free receiver";
      CHECK(state.taken > 0 || state.paused_until) << "an idle receiver is kept";
      waiting += state.waiting.size();
    }
    CHECK_EQ(waiting, waiting_);
  }
  return std::nullopt;
}

MonoTime Receivers::EndPauses(MonoTime now) {
  while (!pauses_.empty()) {
    const auto [until, key] = *pauses_.begin();
    if (until > now) return until;
    pauses_.erase(pauses_.begin());
    CHECK(states_.at(key).paused_until == until) << "a pause ends at an outdated time";
    states_.at(key).paused_until.reset();
    Update(key);
  }
  return kNoDeadline;
}

void Receivers::Update(Key key) {
  const State& state = states_.at(key);
  if (!state.waiting.empty()) {
    ready_.insert(key);
  } else if (state.taken == 0 && !state.paused_until) {
    states_.erase(key);
  }
}

}  // namespace lockstep::service
