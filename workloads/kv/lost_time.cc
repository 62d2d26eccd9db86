#include "workloads/kv/lost_time.h"

#include <algorithm>

#include "framework/base/time.h"

namespace lockstep::kv {
namespace {

// An answer that took longer tells nothing about the time before it.
constexpr int64_t kSoonNs = Milliseconds(250).count();
// Clients may have nothing to write for so long.
constexpr int64_t kSilentNs = Milliseconds(500).count();
// How old what a replica has stored may be when it starts, and what its first tick takes.
constexpr int64_t kPerTermNs = Milliseconds(1200).count();

}  // namespace

void LostTime::OnWritten(int64_t called_ns, int64_t returned_ns, uint64_t term) {
  terms_.try_emplace(term, returned_ns);
  if (returned_ns - called_ns > kSoonNs) return;
  if (returned_ns - written_ > kSilentNs) silent_.push_back({written_, returned_ns});
  written_ = returned_ns;
}

int64_t LostTime::Between(int64_t from_ns, int64_t until_ns) const {
  int64_t lost = until_ns - written_ > kSilentNs ? until_ns - std::max(written_, from_ns) : 0;
  for (auto at = silent_.rbegin(); at != silent_.rend() && at->until > from_ns; ++at) {
    lost += std::max<int64_t>(0, std::min(at->until, until_ns) - std::max(at->from, from_ns));
  }
  for (const auto& [term, heard] : terms_) {
    if (heard > from_ns && heard <= until_ns) lost += kPerTermNs;
  }
  return lost;
}

}  // namespace lockstep::kv
