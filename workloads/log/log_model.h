// LogModel: what one group has asked its log to hold, and what a recovery may therefore find.
#ifndef LOCKSTEP_WORKLOADS_LOG_LOG_MODEL_H_
#define LOCKSTEP_WORKLOADS_LOG_LOG_MODEL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "framework/log/log.h"

namespace lockstep::sim {

// Plays a Raft group: it appends, replaces what is not compacted, votes and installs snapshots.
// Verdicts are empty if all is well. Nothing suspends.
class LogModel final : public replica::LogClient {
 public:
  raft::Persist NextWrite(base::SequentialRandom& random);
  // Somewhere in what is durable and is not being replaced; nothing if that is compacted.
  std::optional<raft::SnapshotMeta> NextCompaction(base::SequentialRandom& random, bool all);

  // Judges what a new process found, and goes on from there. `may_be_repaired`: the log may have
  // gone back, if it says so and keeps the vote.
  std::string Recover(const replica::RecoveredGroup& found, bool may_be_repaired);
  // Judges what Log::Read returned for `first`.
  std::string CheckRead(uint64_t first, const std::vector<raft::Entry>& entries) const;

  bool is_durable() const { return acknowledged_ + 1 == versions_.size(); }
  uint64_t compacted() const { return compacted_; }
  uint64_t installed() const { return versions_.back().installed; }

  // LogClient
  void OnDurable(raft::WriteId id) override;
  std::optional<raft::Persist> WholeLog() override;

 private:
  struct Item final {
    uint64_t term = 0;
    uint64_t number = 0;  // no two entries have the same; it decides the payload
    bool operator==(const Item&) const = default;
  };
  // The group after one write.
  struct Version final {
    raft::HardState hard_state;
    std::vector<Item> items;     // from index 1 on
    uint64_t installed = 0;      // the last snapshot that replaced the log
    uint64_t compacted = 0;      // was asked for before this write
    bool discards_tail = false;  // this write's snapshot ends before the log did
  };

  static raft::Entry EntryAt(const Version& version, uint64_t index);
  static raft::SnapshotMeta MetaAt(const Version& version, uint64_t index);
  static bool HasEntries(const Version& version, const replica::RecoveredGroup& found);
  bool IsVersion(const Version& version, const replica::RecoveredGroup& found) const;
  bool KeepsBallot(const raft::HardState& found) const;

  // Of all processes. A process begins with a copy of what it recovered.
  std::vector<Version> versions_{1};
  size_t recovered_ = 0;
  size_t acknowledged_ = 0;
  uint64_t compacted_ = 0;
  uint64_t numbers_ = 0;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_WORKLOADS_LOG_LOG_MODEL_H_
