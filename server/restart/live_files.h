// Whether a start would find the directories, log segments and tables that the node is using.
#ifndef LOCKSTEP_SERVER_RESTART_LIVE_FILES_H_
#define LOCKSTEP_SERVER_RESTART_LIVE_FILES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "disk/open_directory.h"
#include "framework/diagnostics/restart_module.h"
#include "server/serve.h"

namespace lockstep::server {

struct FileStamp final {
  uint64_t bytes = 0;
  int64_t modified_ns = 0;

  bool operator==(const FileStamp&) const = default;
};
using FileStamps = std::map<std::string, FileStamp>;  // by name

// An open file or directory goes on working after it was deleted, replaced or covered by a mount.
class LiveFiles final {
 public:
  // Call it before the node runs, whose `options.open_store` then tells this object of each store.
  // The node must not outlive this object or `shards`. Blocks.
  LiveFiles(const std::string& data_dir, replica::ShardDirectory& shards,
            replica::NodeOptions& options);
  LiveFiles(const LiveFiles&) = delete;
  LiveFiles& operator=(const LiveFiles&) = delete;

  // On shard 0, one call at a time. Skips a shard that is opening its store again. Suspends.
  std::optional<diagnostics::Obstacle> Check(Fiber& fiber, runtime::Environment& environment,
                                             const ServePlan& plan,
                                             const replica::MemberList& list);

 private:
  using Pin = std::shared_ptr<const disk::OpenDirectory>;
  struct InUse final {
    Pin store;
    std::vector<replica::SegmentExtent> segments;
    uint64_t open_segment = 0;
  };
  struct OfShard final {
    Pin store;  // only the shard's own thread uses it
    Pin log;
    std::map<uint64_t, uint64_t> segment_inodes;  // by sequence, when the log was last sound
    FileStamps opened_files;                      // the store's, when it last opened
  };

  std::optional<InUse> AskShard(Fiber& fiber, runtime::Environment& environment, ShardId shard);
  absl::Status CheckDirectoriesBlocking(const ServePlan& plan, ShardId shard, const InUse& in_use);
  absl::Status CheckSegments(Fiber& fiber, runtime::Environment& environment, const ServePlan& plan,
                             ShardId shard, const InUse& in_use);
  absl::Status CheckWrittenFiles(Fiber& fiber, runtime::Environment& environment,
                                 const ServePlan& plan, ShardId shard);
  absl::Status CheckReplacedSegments(Fiber& fiber, runtime::Offload& offload, const ServePlan& plan,
                                     ShardId shard, bool has_peers);
  absl::Status CheckTables(Fiber& fiber, runtime::Offload& offload, const ServePlan& plan,
                           ShardId shard);

  replica::ShardDirectory& directory_;
  std::vector<OfShard> shards_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_LIVE_FILES_H_
