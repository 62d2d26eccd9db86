// FieldStamps: which changes wrote the values in a document's heads, and who can have seen them.
//
// Each winner includes all changes that were merged before it, and has a greater revision. So the
// winners form a trunk, and one comparison tells whether a base on it includes a write. Any other
// base is its author's own unmerged change, on a branch, or was lost in a restore (decision 134).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_FIELD_STAMPS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_FIELD_STAMPS_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/field_digest.h"

namespace lockstep::docs {

// The time and counter of a revision. Bookkeeping keeps them.
constexpr uint64_t TickOf(const Revision& rev) { return rev.ms << 16 | rev.counter; }

// A key of FieldDigest, and the hash of a value.
using FieldValue = std::pair<uint64_t, uint64_t>;

struct FieldWrite final {
  Revision rev = {};
  uint64_t merged = 0;     // the trunk includes it from this tick on
  Revision branch = {};    // StoreBranch::first; none on the trunk
  int64_t time_ms = 0;     // by its author's clock; 0 if opaque
  int64_t arrived_ms = 0;  // at the hub; 0 if opaque or of an earlier epoch
  // It stands for changes that the hub does not know, which may or may not have written the values.
  bool is_opaque = false;
  std::set<FieldValue> values = {};
};

// Consecutive changes of one store that began on a replaced version.
struct StoreBranch final {
  Revision base;
  Revision first;
  Revision last;
  uint64_t trunk = 0;  // these two are the Viewpoint's of `base`
  uint64_t doubt = 0;
};

enum class Sight { kSeen, kDoubtful, kUnseen };

// What the author of a change had seen.
struct Viewpoint final {
  Sight Of(const FieldWrite& write) const;
  // Whether the change is an upload of a version from before that arrival.
  bool Predates(int64_t arrived_ms) const;
  bool MayFollow(const FieldWrite& write) const;  // of an upload

  uint64_t trunk = 0;  // up to this tick
  std::vector<Revision> versions = {};
  std::set<Revision> branches = {};
  uint64_t doubt = 0;    // perhaps also other writes up to this tick
  Revision upload = {};  // the change, if a store gives it back to a restored hub
};

// A change, and what the hub makes of it.
struct StampedChange final {
  const Edit& edit;
  const Viewpoint& viewpoint;
  const std::vector<FieldDigest>& seen;  // as in FieldMerge; empty if the base is unknown
  const Heads& before;
  const std::vector<Edit>& merged;
  int64_t now_ms;
};

struct FieldStamps final {
  // For heads whose writes are unknown.
  static FieldStamps Begin(MergeRules rules, uint64_t epoch, const Heads& heads);

  // Never empty.
  std::vector<const FieldWrite*> WritesOf(const FieldValue& value) const;
  // Those that a deletion of the version would undo.
  std::vector<const FieldWrite*> WritesOfContent(const Head& version) const;
  // The worst among the value's writes.
  Sight SightOf(const Viewpoint& viewpoint, const FieldValue& value) const;
  std::vector<Revision> OpaqueAfter(const Revision& rev) const;
  const StoreBranch* BranchEndingIn(const Revision& rev) const;
  // Adds what that version includes. `is_known`: it is surely not a lost one.
  void See(const Revision& rev, uint64_t author, bool is_known, Viewpoint& viewpoint) const;

  // Versions between these ticks may be of a history that the hub lacks.
  void NoteLost(uint64_t after, uint64_t until);
  void EnterEpoch(uint64_t next, const Heads& heads, int64_t now_ms);
  void Record(const StampedChange& change);

  MergeRules rules = MergeRules::kFields;
  uint64_t epoch = 0;
  // The oldest first. The first, usually the insertion, also has all values that no write lists.
  std::vector<FieldWrite> writes = {FieldWrite()};
  std::vector<StoreBranch> branches = {};  // the last of each store, the oldest first
  uint64_t lost_after = 0;
  uint64_t lost_until = 0;
  // The greatest ticks of what went to bound the size.
  uint64_t dropped_branch = 0;
  uint64_t dropped_removal = 0;
  int64_t deleted_ms = 0;  // FieldWrite::arrived_ms of the last deletion
};

std::string EncodeFieldStamps(const FieldStamps& stamps);
absl::StatusOr<FieldStamps> DecodeFieldStamps(std::string_view bytes);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_FIELD_STAMPS_H_
