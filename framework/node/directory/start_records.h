// StartRecords: whether a peer comes back with all that it had, and what proves it of this shard.
//
// A data directory that is replaced by an older copy of itself has the right name (identity.h), and
// has forgotten what it promised since: votes, and entries that others count it for. So every
// process that starts on a directory writes down a number, an id of its own, and the newest batch
// that it found in the log. The list of these is the directory's line of life. A peer remembers the
// farthest point that it has heard of: which start, and which batch of its log was durable. Whoever
// comes with a line that does not pass through that point has lost something: an older copy, or a
// disk that lost what it had synced. Of two processes on copies of one directory each peer believes
// one. (docs/decisions/0030)
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_START_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_START_RECORDS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/ids.h"
#include "framework/node/directory/twin_file.h"
#include "framework/runtime/disk.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// The file, in a shard's directory.
inline constexpr char kStartsName[] = "STARTS";

// Owned by the Shard. What has a Fiber suspends.
class StartRecords final {
 public:
  StartRecords(runtime::Disk& disk, const std::string& directory)
      : file_(disk, directory + "/" + kStartsName) {}

  // DATA_LOSS: the file is damaged.
  absl::Status Load(Fiber& fiber);
  // This process has started, as `id`, with a log whose newest batch is this one. Durable on
  // return. REQUIRES: before the first Hello.
  absl::Status Begin(Fiber& fiber, uint64_t id, uint64_t batch);
  // Oldest first, this process last.
  const std::vector<wire::Start>& own() const { return own_; }

  // The peer has less than what was heard of it, or is a process that another one has replaced.
  bool IsOutdated(const wire::Hello& hello) const;
  // It is let in. REQUIRES: !IsOutdated(hello).
  void Note(const wire::Hello& hello);
  // That peer's log is durable up to this batch. REQUIRES: its newest process says so.
  void Heard(NodeId peer, uint64_t batch);

  // Keeps what was heard for the next start of this shard. Without it nothing is wrong, but a copy
  // might pass.
  absl::Status Save(Fiber& fiber);
  // Whether a start of a peer was heard of that is not kept yet.
  bool HasNews() const;
  // The farthest that is kept of the peer; number 0: nothing.
  wire::Start KeptOf(NodeId peer) const;

  TwinFile& file() { return file_; }

 private:
  using Peers = std::map<NodeId, wire::Start>;

  std::string Encode() const;
  absl::Status Decode(const std::string& body);

  TwinFile file_;
  std::vector<wire::Start> own_;
  Peers peers_;  // `batch` is the newest heard of, not that of the start
  Peers kept_;   // of them, in the file
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_START_RECORDS_H_
