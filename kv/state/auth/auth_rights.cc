#include "kv/state/auth/auth_rights.h"

#include <algorithm>
#include <utility>

#include "kv/state/mutants.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {

void KeySet::Add(std::string_view key, std::string_view range_end) {
  Span span;
  span.begin = std::string(key);
  span.is_unbounded = range_end == kNoEnd;
  if (range_end.empty()) {
    span.end = span.begin + '\0';
  } else if (!span.is_unbounded) {
    if (range_end <= key) return;  // holds nothing; etcd 3.4 lets it be granted
    span.end = std::string(range_end);
  }
  spans_.push_back(std::move(span));
}

void KeySet::Merge() {
  std::sort(spans_.begin(), spans_.end(),
            [](const Span& a, const Span& b) { return a.begin < b.begin; });
  std::vector<Span> merged;
  for (Span& span : spans_) {
    if (merged.empty() || (!merged.back().is_unbounded && merged.back().end < span.begin)) {
      merged.push_back(std::move(span));
      continue;
    }
    Span& last = merged.back();
    last.is_unbounded |= span.is_unbounded;
    if (last.end < span.end) last.end = std::move(span.end);
  }
  spans_ = std::move(merged);
}

const KeySet::Span* KeySet::Find(std::string_view key) const {
  const auto next = std::upper_bound(
      spans_.begin(), spans_.end(), key,
      [](std::string_view wanted, const Span& span) { return wanted < span.begin; });
  if (next == spans_.begin()) return nullptr;
  const Span& span = *std::prev(next);
  return span.is_unbounded || key < span.end ? &span : nullptr;
}

bool KeySet::Covers(std::string_view key, std::string_view range_end) const {
  const Span* const span = Find(key);
  if (span == nullptr) return false;
  if (span->is_unbounded) return true;
  if (range_end == kNoEnd) return mutant::Enabled(mutant::kM324OpenEndedRangeIsItsFirstKey);
  return range_end <= span->end;  // also if there is no range_end
}

std::optional<std::string_view> KeySet::EndAfter(std::string_view key) const {
  const Span* const span = Find(key);
  if (span == nullptr) return std::nullopt;
  return span->is_unbounded ? std::string_view() : std::string_view(span->end);
}

std::vector<KeyRange> KeySet::Ranges() const {
  std::vector<KeyRange> ranges;
  ranges.reserve(spans_.size());
  for (const Span& span : spans_) {
    ranges.emplace_back(span.begin, span.is_unbounded ? kNoEnd : std::string_view(span.end));
  }
  return ranges;
}

void Rights::Add(const Permission& permission) {
  if (permission.type != Permission::Type::kWrite) {
    readable.Add(permission.key, permission.range_end);
  }
  if (permission.type != Permission::Type::kRead) {
    writable.Add(permission.key, permission.range_end);
  }
}

void Rights::Merge() {
  readable.Merge();
  writable.Merge();
}

}  // namespace lockstep::kv
