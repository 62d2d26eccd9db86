// The stamp certificate: strict serializability of a store that tells each operation its stamp.
//
// The stamps claim an order. The check replays the commits in that order, compares every read with
// the state at its stamp, and compares the order with real time. It needs no search: O(n log n).
#ifndef LOCKSTEP_CHECKERS_STAMP_CERTIFICATE_H_
#define LOCKSTEP_CHECKERS_STAMP_CERTIFICATE_H_

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"

namespace lockstep::checkers {

struct StampedRow final {
  std::string key;
  std::string value;
  int64_t stamp = 0;  // of the commit that wrote it

  bool operator==(const StampedRow&) const = default;
};

// All keys that exist from `begin` up to `end`, in key order. An empty `end` means no end.
struct StampedRead final {
  std::string begin;
  std::string end;
  std::vector<StampedRow> rows;
};

struct StampedWrite final {
  // kAdd and kMax: of decimal numbers. kDeleteRange: up to `value`.
  enum class Kind { kPut, kDelete, kAdd, kMax, kPutIfAbsent, kDeleteRange };
  Kind kind = Kind::kPut;
  std::string key;
  std::string value;
};

struct StampedOperation final {
  enum class Kind {
    kCommit,      // its stamp is new; its reads hold right before it
    kFreshRead,   // its stamp is new
    kNewestRead,  // at its stamp, or at the greatest that was returned before its call
    kPastRead,    // at a stamp that the client chose
  };
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  Kind kind = Kind::kCommit;
  std::string name;  // for people
  int64_t call = 0;  // real time
  int64_t returned = kNever;
  int64_t stamp = 0;
  std::vector<StampedRead> reads{};
  std::vector<StampedWrite> writes{};
  std::vector<StampedRow> results{};  // some keys as the commit left them
};

// `operations` has every commit that happened, also those whose clients were never told. The
// oracles are "stamp order" and "stamp certificate".
std::optional<Violation> CheckStamps(const std::vector<StampedOperation>& operations);

}  // namespace lockstep::checkers

#endif  // LOCKSTEP_CHECKERS_STAMP_CERTIFICATE_H_
