// Arithmetic on spans of keys.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_SPANS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_SPANS_H_

#include <algorithm>
#include <vector>

#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

// The smallest span that covers both.
inline Span Hull(const Span& a, const Span& b) {
  if (a.is_empty() || b.is_empty()) return a.is_empty() ? b : a;
  return {std::min(a.begin, b.begin), a.end.empty() || b.end.empty() ? "" : std::max(a.end, b.end)};
}

// What is left of `whole`: up to two spans, in key order.
inline std::vector<Span> Subtract(const Span& whole, const Span& part) {
  if (whole.is_empty()) return {};
  if (!whole.Overlaps(part)) return {whole};
  std::vector<Span> rest;
  if (whole.begin < part.begin) rest.push_back({whole.begin, part.begin});
  if (!part.end.empty() && whole.EndsAfter(part.end)) rest.push_back({part.end, whole.end});
  return rest;
}

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_SPANS_H_
