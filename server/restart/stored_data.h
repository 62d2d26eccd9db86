// Reads a member's logs and stores with the code of a start, while their owner may be writing.
#ifndef LOCKSTEP_SERVER_RESTART_STORED_DATA_H_
#define LOCKSTEP_SERVER_RESTART_STORED_DATA_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "framework/diagnostics/restart_module.h"
#include "server/serve.h"

namespace lockstep::server {

// Changes nothing. Borrows its arguments. Its methods suspend, and return ABORTED if the files
// changed too quickly for a verdict.
class StoredData final {
 public:
  // Its error counts as that of the store, and it may be called again.
  using UseStore = std::function<absl::Status(machine::OrderedStore&)>;
  struct LogExtent final {
    raft::SnapshotMeta start;
    raft::Index end;
  };

  // Fails while a change of the encryption is unfinished, which only a start can read.
  static absl::StatusOr<StoredData> Unlock(Fiber& fiber, const ServePlan& plan,
                                           runtime::Offload& offload);

  // Opens the store, which proves that each file of its manifest is there and whole. OK if
  // there is none.
  absl::Status ReadStore(Fiber& fiber, ShardId shard, const UseStore& use = nullptr);
  // Reads the whole log.
  absl::StatusOr<std::map<GroupId, LogExtent>> ReadLog(Fiber& fiber, ShardId shard, bool has_peers);
  // For a sole voter, whose log was read before the store. DATA_LOSS: the rows end before the log.
  absl::Status CheckRowsReachLog(Fiber& fiber, ShardId shard, machine::OrderedStore& store,
                                 GroupId group, const LogExtent& log);

 private:
  StoredData(const ServePlan& plan, runtime::Offload& offload) : plan_(plan), offload_(offload) {}

  const ServePlan& plan_;
  runtime::Offload& offload_;
  std::unique_ptr<runtime::Disk> disk_;
  encryption::DirectoryCipher cipher_;
};

bool HasOtherVoterIn(const replica::MemberList& list, NodeId self);

// In bytes. Not above 0: there is none.
int64_t QuotaOf(const ServePlan& plan);
diagnostics::Obstacle QuotaBelowUse(int64_t quota);

// For a file of the log or the store that is missing or damaged.
diagnostics::Obstacle LostData(const absl::Status& loss, const replica::MemberList& list,
                               NodeId self);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_STORED_DATA_H_
