// What clients, gateways and partitions agree on: stamps, ids, spans of keys, and limits.
#ifndef LOCKSTEP_KV_PARTITIONS_PROTO_TERMS_H_
#define LOCKSTEP_KV_PARTITIONS_PROTO_TERMS_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/time.h"
#include "kv/partitions/proto/messages.h"

namespace lockstep::ranges {

// Nanoseconds since 1970 by the cluster's clock. No two transactions have the same.
using Stamp = int64_t;
inline constexpr Stamp kNewest = std::numeric_limits<Stamp>::max();

inline constexpr size_t kKeyBytesMax = 4096;
inline constexpr size_t kValueBytesMax = size_t{1} << 20;
// Of one transaction: all its bytes, its keys and ranges, and the partitions that it touches.
inline constexpr size_t kTransactionBytesMax = size_t{3} << 19;
inline constexpr size_t kTransactionKeysMax = 10'000;
inline constexpr size_t kPartsMax = 512;
// Keys that one log entry looks at for the ranges of a transaction.
inline constexpr size_t kCheckedKeysMax = 100'000;
inline constexpr size_t kOpenLocksMax = 100'000;  // of one partition
inline constexpr size_t kPageBytesMax = size_t{1} << 20;
inline constexpr size_t kReadBytesMax = size_t{16} << 20;
inline constexpr Duration kTransactionLifetime = Seconds(60);
inline constexpr Duration kDefaultHistory = Seconds(600);

inline constexpr char kBeginMethod[] = "/lockstep.ranges.v1.Ranges/Begin";
inline constexpr char kReadMethod[] = "/lockstep.ranges.v1.Ranges/Read";
inline constexpr char kScanMethod[] = "/lockstep.ranges.v1.Ranges/Scan";
inline constexpr char kCommitMethod[] = "/lockstep.ranges.v1.Ranges/Commit";
inline constexpr char kOutcomeMethod[] = "/lockstep.ranges.v1.Ranges/Outcome";
inline constexpr char kChangesMethod[] = "/lockstep.ranges.v1.Ranges/Changes";
inline constexpr char kHoldMethod[] = "/lockstep.ranges.v1.Ranges/Hold";
inline constexpr char kNoteRestoreMethod[] = "/lockstep.ranges.v1.Ranges/NoteRestore";

// Ends the text of an UNAVAILABLE that a gateway has made itself. Proxies use that code too, for
// calls whose outcome is unknown.
inline constexpr std::string_view kNothingHappened = "; nothing happened";

// A transaction's id begins with a stamp, so ids sort by age.
inline constexpr size_t kIdBytes = 16;
std::string MakeId(Stamp stamp, uint64_t random);
// REQUIRES: id.size() == kIdBytes.
Stamp StampOfId(std::string_view id);

// The keys from `begin` up to, but without, `end`.
struct Span final {
  std::string begin;
  std::string end;  // empty: no end

  static Span OfKey(const std::string& key) { return {key, key + '\0'}; }
  // The range of a spare partition.
  static Span None() { return {"\1", "\1"}; }
  static Span Of(const v1::KeyRange& range);
  void CopyTo(v1::KeyRange& range) const;

  bool is_empty() const { return !end.empty() && end <= begin; }
  bool EndsAfter(std::string_view key) const { return end.empty() || key < end; }
  bool Contains(std::string_view key) const { return key >= begin && EndsAfter(key); }
  bool Covers(const Span& other) const;
  bool Overlaps(const Span& other) const {
    return Contains(other.begin) ? !other.is_empty() : !is_empty() && other.Contains(begin);
  }
  // May be empty.
  Span Intersection(const Span& other) const;
  bool operator==(const Span&) const = default;
};

// For messages: quoted, with C escapes, and shortened.
std::string Shown(std::string_view key);
std::string Shown(const Span& span);

// Digits with an optional minus sign. Nothing if it is no number of 64 bits.
std::optional<int64_t> ParseNumber(std::string_view text);
// The value after an ADD, or else a MAX. Nothing: one of the two is no number, or the sum
// overflows.
std::optional<std::string> Combine(bool adds, const std::optional<std::string>& current,
                                   std::string_view operand);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_PROTO_TERMS_H_
