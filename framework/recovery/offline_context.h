// OfflineContext: an entry that no log has, for a restore or a rehearsal.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_CONTEXT_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_CONTEXT_H_

#include <cstdint>
#include <string>

#include "framework/machine/state_machine.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// Borrows its arguments.
class OfflineContext final : public machine::ApplyContext {
 public:
  OfflineContext(machine::StoreTransaction& store, const raft::SnapshotMeta& entry,
                 uint32_t version)
      : store_(store), entry_(entry), version_(version) {}

  machine::StoreTransaction& store() override { return store_; }
  uint64_t index() const override { return entry_.index.value(); }
  uint64_t term() const override { return entry_.term.value(); }
  WallTime time() const override { return {entry_.timestamp_ns}; }
  void Publish(std::string /*event*/) override {}
  uint32_t machine_version() const override { return version_; }

 private:
  machine::StoreTransaction& store_;
  const raft::SnapshotMeta& entry_;
  const uint32_t version_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_CONTEXT_H_
