#include "kv/partitions/scan_holds.h"

#include "framework/base/random.h"

namespace lockstep::ranges {
namespace {

uint64_t HashOfSpan(const Span& span) {
  uint64_t hash = base::Mix64(span.begin.size());
  for (const char byte : span.begin + span.end)
    hash = base::Mix64(hash + 1 + static_cast<uint8_t>(byte));
  return hash;
}

}  // namespace

void ScanHolds::NotePage(Stamp at, const Span& range, const std::optional<Span>& rest, Stamp now) {
  // Nearly all reads are recent, and many of them never ask for their rest.
  if (now - at < history_.count() / 4) return;
  const auto before = scans_.find({at, HashOfSpan(range)});
  if (before != scans_.end()) scans_.erase(before);
  if (rest && scans_.size() < kHoldsMax) scans_.emplace(std::pair(at, HashOfSpan(*rest)), now);
}

std::optional<Stamp> ScanHolds::Oldest(Stamp now, Duration history) {
  history_ = history;
  const Stamp horizon = now - history.count();
  std::erase_if(scans_, [&](const auto& scan) {
    return scan.second < horizon || scan.first.first < horizon - kHoldMax.count();
  });
  return scans_.empty() ? std::nullopt : std::optional(scans_.begin()->first.first);
}

}  // namespace lockstep::ranges
