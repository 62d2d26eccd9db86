// The identity of a shard's data: whose it is, how the node is laid out, and who the cluster began
// with. The first file that a shard writes and the first that it reads (a TwinFile).
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/members/member_list.h"
#include "framework/node/directory/twin_file.h"
#include "framework/runtime/disk.h"

namespace lockstep::replica {

// Where the data of a shard is, below the node's: identity, log and state.
std::string ShardPath(ShardId shard);
inline constexpr char kIdentityName[] = "IDENTITY";

struct Identity final {
  // The oldest that is read, and what a new directory gets: see FormatOf.
  static constexpr uint32_t kFormatVersionMin = 3;

  // Of everything in a shard's directory.
  uint32_t format_version = kFormatVersionMin;
  ClusterId cluster;
  NodeId node;
  uint32_t shard_count = 1;
  // Drawn when the directory was claimed, never 0 then: a directory that lost its content and is
  // claimed again is another one. Peers remember it (docs/decisions/0010).
  uint64_t directory = 0;
  // What the replicated state of a fresh replica starts from. Settled with the claim: a restart
  // between joining and the first entry must not begin with something else.
  std::vector<Member> initial;

  bool operator==(const Identity&) const = default;
};

// The format that directories have once the members have agreed on a protocol version, and the
// newest that a program reads which speaks up to that version. Nothing that only a newer format has
// is written before the agreement: until then the version before can be taken back, with its data
// (docs/decisions/0022).
//   3: the directory's id and the initial members.
//   4: the log and the state hold an agreement, and what came with protocol version 3.
//   5: leases and users.
//   6: hosted groups, with the file GROUPS.
//   7 and later: what came with the protocol version of the same number.
uint32_t FormatOf(uint32_t protocol_version);

// The file's content, one line of text with a checksum (docs/formats.md), and back. DATA_LOSS: it
// is damaged.
std::string EncodeIdentity(const Identity& identity);
absl::Status DecodeIdentity(const std::string& text, Identity* identity);

// Whose `directory` it is, from whichever file is whole. NOT_FOUND, DATA_LOSS. Suspends.
absl::StatusOr<Identity> ReadIdentity(Fiber& fiber, runtime::Disk& disk,
                                      const std::string& directory);

// DATA_LOSS: one of its files is damaged, whether or not the other is whole. Suspends.
absl::Status CheckIdentityFiles(Fiber& fiber, runtime::Disk& disk, const std::string& directory);

// Claims the shard's `directory` for `wanted`, durably, or checks that it is its own, and returns
// what it is claimed for: the id and the initial members are then those of the first claim. Creates
// it; a file that is damaged is written again from the other. `wanted` has the newest format that
// is read. FAILED_PRECONDITION: it belongs to another cluster or node, has another number of
// shards, or has a newer or a too old format; the message says which and what to do. Suspends.
absl::StatusOr<Identity> ClaimDirectory(Fiber& fiber, runtime::Disk& disk,
                                        const std::string& directory, const Identity& wanted);

// The id of a cluster that is restored from `content`. It differs from `origin`, so the two
// clusters refuse each other's members, but keeps its lower 32 bits. ClaimDirectory accepts such a
// directory for a node that is configured with `origin`.
ClusterId RestoredCluster(ClusterId origin, std::string_view content);
bool IsRestoredFrom(ClusterId restored, ClusterId origin);

// Replaces the identity of `directory`, which exists. Without an identity it marks a restore in
// progress: until the next call, reading or claiming the directory fails with a status for which
// IsUnfinishedRestore is true. Durable on return. Suspends.
absl::Status ReplaceIdentity(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                             const std::optional<Identity>& identity);
bool IsUnfinishedRestore(const absl::Status& status);

// Whether somebody has claimed it. Suspends.
absl::StatusOr<bool> IsClaimed(Fiber& fiber, runtime::Disk& disk, const std::string& directory);

// A claimed directory has at least this format from now on: a program that does not read it refuses
// the directory. Durable on return. Suspends.
absl::Status RaiseFormat(Fiber& fiber, TwinFile& identity, uint32_t format);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_H_
