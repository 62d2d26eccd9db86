// The names of a log archive's files (docs/formats.md, "Log archive"). They say how the files
// follow each other, so a listing shows what can be restored and what is missing.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_FILE_NAMES_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_FILE_NAMES_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "framework/base/time.h"

namespace lockstep::backups {

// All names of the schedule's log archive begin with this, and no name of a backup does.
std::string ArchivePrefix(const std::string& schedule);

struct BranchId final {
  std::string schedule;
  uint64_t history = 0;  // machine::History::id
  uint32_t random = 0;   // never 0

  auto operator<=>(const BranchId&) const = default;
};

struct SegmentId final {
  BranchId branch;
  uint64_t sequence = 0;
};

// The consecutive segments of one writer. A leader begins a branch when it takes over, and after an
// upload with an unknown outcome. So no file is ever written twice, and the target needs no lock.
struct Branch final {
  BranchId id;
  // Rises with each gap. It orders the branches when a clock or a data directory was set back.
  uint32_t generation = 0;
  uint64_t term = 0;    // of the main group
  uint32_t parent = 0;  // the branch with segment `first` - 1; 0: none precedes it
  uint64_t first = 1;   // the sequence number of its first segment
  WallTime begun{};

  // Whether the same archive began this one after a gap that followed `other`.
  bool IsLaterThan(const Branch& other) const {
    return id.schedule == other.id.schedule && id.history == other.id.history &&
           generation > other.generation;
  }
  bool operator==(const Branch&) const = default;
};

// A file with the segments from `first` to `last`.
struct SegmentFileName final {
  // Accepts only what ToString returns.
  static std::optional<SegmentFileName> Parse(const std::string& name);
  std::string ToString() const;
  // The common start of the names of the branch's files whose `first` differs from this one only in
  // its last two digits.
  static std::string PrefixOfHundred(const Branch& branch, uint64_t first);
  uint64_t count() const { return last - first + 1; }
  bool Has(uint64_t sequence) const { return first <= sequence && sequence <= last; }
  bool operator==(const SegmentFileName&) const = default;

  Branch branch;
  uint64_t first = 1;
  uint64_t last = 1;
  WallTime until{};    // Segment::until of the last
  uint64_t bytes = 0;  // of the segments
  uint32_t nonce = 0;  // keeps apart what two leaders have merged
};

// A file with this after a SegmentFileName says that the file could not be read.
inline constexpr char kDamagedSuffix[] = ".damaged";

// Says that a backup has all entries up to a segment, so the later segments continue it.
struct BackupLink final {
  // Accepts only what ToString returns.
  static std::optional<BackupLink> Parse(const std::string& name);
  std::string ToString() const;

  BranchId branch;
  uint64_t sequence = 0;
  WallTime from{};     // the backup has no later entry
  uint64_t build = 0;  // Segment::build when the backup began
  std::string backup;  // its file name
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_FILE_NAMES_H_
