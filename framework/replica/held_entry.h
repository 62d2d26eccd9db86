// What a replica tells about an entry at which it is held (entry_hold.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_HELD_ENTRY_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_HELD_ENTRY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/replica/entry_decision.h"

namespace lockstep::replica {

struct HeldEntry final {
  EntryToken entry;
  std::string cause{};    // of the crash; empty: it only waits for a decision that was begun
  std::string handler{};  // that crashed; empty without a machine::Step
  std::string command{};  // as DescribeEntry; only for administrators

  // For the log and for `doctor`. The words before the first colon are the same on all members.
  std::string Explain() const;
  bool operator==(const HeldEntry&) const = default;
};

// UNAVAILABLE. The call had no effect. Any client may see the message.
absl::Status HeldError(const EntryToken& entry);
// Also if it has passed through another node, or has words before it.
bool IsHeldError(const absl::Status& status);

// Where one replica stands with an entry.
struct EntryView final {
  bool has_applied = false;
  bool has_begun = false;  // it may have applied the entry, here or in an earlier process
  bool has_crashed = false;
  bool is_serving = false;   // it is a voter whose state others may copy
  bool is_refusing = false;  // a skip of the entry still refuses its culprit
  bool is_dormant = false;
  raft::Index commit{};
  raft::Index applied{};
  raft::Index last_skip{};    // the newest decision to skip any entry that it knows; 0: none
  raft::Index prepared_at{};  // of a decision that is under way; 0: none
  raft::Index skipped_at{};   // of the last skip; 0: none
  uint64_t call = 0;          // of the Culprit, if it has crashed
  uint64_t handler = 0;
  uint32_t agreed_version = 0;
  NodeId leader{};
  std::vector<NodeId> replicas{};

  bool operator==(const EntryView&) const = default;
};

std::string EncodeEntryView(const EntryView& view);
std::optional<EntryView> DecodeEntryView(std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_HELD_ENTRY_H_
