// What nodes send to each other on a peer connection: one struct per kind, and Frame, any of them.
//
// Values; the bytes are codec.h's business and docs/formats.md has them.
#ifndef LOCKSTEP_FRAMEWORK_WIRE_FRAMES_H_
#define LOCKSTEP_FRAMEWORK_WIRE_FRAMES_H_

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "framework/base/ids.h"
#include "framework/raft/message.h"

namespace lockstep::wire {

// What frames mean, beyond what their bytes are. Each connection has a version: that of its Hello.
//   2: data directories have names.
//   3: SnapshotBegin names its transfer, and SnapshotResume comes back. The log may hold an
//      agreement on a version. Progress tells how far the sender's log is durable.
//   4: frames may have limits::kPeerFrameBytesMax; 8 MiB before. So may entries, with what is
//   around
//      them.
//   5: Echo comes back. The log may hold commands of services that came with it: leases and users
//      of the key-value store.
//   6: groups may be opened at run time. Their leaders answer a Question.
//   7: client sessions keep only small results. Services may store what came with this version.
//      Replicas exchange StateReport and VersionPoll, and nodes NodeCall.
//   8: the log may hold the commands that docs/formats.md lists for it. Raft uses commit offers and
//      direct reads.
//   9: the log and frames may hold what docs/formats.md lists for it.
inline constexpr uint32_t kProtocolVersion = 9;     // the newest that this code speaks
inline constexpr uint32_t kProtocolVersionMin = 2;  // the oldest: the release before can stay
inline constexpr uint32_t kResumingVersion = 3;
inline constexpr uint32_t kAgreeingVersion = 3;
inline constexpr uint32_t kProgressVersion = 3;
inline constexpr uint32_t kLargeEntriesVersion = 4;
inline constexpr uint32_t kLeasesAndUsersVersion = 5;
inline constexpr uint32_t kEchoVersion = 5;
inline constexpr uint32_t kHostedGroupsVersion = 6;
inline constexpr uint32_t kSmallResultsVersion = 7;
inline constexpr uint32_t kKeyedCommandsVersion = 7;
inline constexpr uint32_t kStateReportsVersion = 7;
inline constexpr uint32_t kNodeCallsVersion = 7;

// What a connection is for. Bulk never delays consensus: a snapshot has a connection of its own.
enum class Purpose : uint8_t {
  kRaft = 0,      // RaftMessages, Forward, ForwardRefused
  kSnapshot = 1,  // SnapshotBegin; SnapshotResume comes back; chunks, an end; SnapshotResult
  kJoin = 2,      // nothing more; a HelloAnswer with what a node that joins has to know comes back
};

// A process that began to work on a shard's data (framework/node/directory/start_records.h).
struct Start final {
  uint64_t number = 0;  // from 1
  uint64_t id = 0;      // drawn
  uint64_t batch = 0;   // the newest that its log held then

  bool operator==(const Start&) const = default;
};

// First on every connection, from the side that dialed.
struct Hello final {
  uint32_t protocol_version = kProtocolVersion;  // of what follows on this connection
  ClusterId cluster;                             // 0 with kJoin: not known yet
  NodeId node;                                   // who dials; 0 with kJoin
  ShardId shard;                                 // the shard of the dialed node that is meant
  Purpose purpose = Purpose::kRaft;
  NodeId to;                        // who is meant; 0 with kJoin
  uint64_t directory = 0;           // of the data directory of who dials
  uint64_t expected_directory = 0;  // of the dialed node, as who dials knows it; 0: does not
  std::string address;              // where who dials listens for the same shard
  // The newest that who dials speaks, whatever this connection's is. 0: it does not say, and it is
  // protocol_version.
  uint32_t version_max = 0;
  // The last ones on the data of who dials, itself among them. Empty: it does not say.
  std::vector<Start> starts;
  uint64_t history = 0;       // framework/members/lineage.h:HistoryTag; 0: not known yet
  bool wants_report = false;  // with kJoin: answer with a HistoryReport

  uint32_t newest() const { return version_max > 0 ? version_max : protocol_version; }
};

enum class HelloRefusal : uint8_t {
  kNone = 0,
  kUnreadable = 1,      // no Hello, or of another protocol version
  kOtherCluster = 2,    // this node belongs to another cluster
  kNotMeant = 3,        // this is another node, or another shard
  kRemoved = 4,         // who dials was a member and was removed, for good
  kOtherDirectory = 5,  // who dials is known under another data directory: it was wiped
  kOutdated = 6,        // who dials has less than was heard of it: its data are an older copy
};

// Comes back only if the connection is refused, or to kJoin. Nothing follows.
struct HelloAnswer final {
  HelloRefusal refusal = HelloRefusal::kNone;
  std::string error;     // for people
  std::string info;      // kJoin: framework/members/member_list.h:JoinInfo
  uint64_t history = 0;  // as in Hello
};

struct GroupMessage final {
  GroupId group;
  raft::Message message;
};

// Raft messages of any groups of one shard, in the order in which they were made.
struct RaftMessages final {
  std::vector<GroupMessage> messages;
};

// One proposal; `payload` is what the entry will hold, and is not null.
struct ForwardItem final {
  RequestNumber number;
  raft::Payload payload;
};

// A follower hands proposals of its session to the leader, in the order of their numbers.
struct Forward final {
  GroupId group;
  SessionId session;
  RequestNumber acked_below;  // answers to all smaller numbers have been received
  std::vector<ForwardItem> items;
  bool is_upkeep = false;  // taken by a leader that refuses clients' requests
  // The sender's term when it first sent anything of this session. 0: unknown, because the sender
  // is older or the term does not fit into 32 bits.
  raft::Term session_term{};
};

enum class ForwardRefusal : uint8_t {
  kNotLeader = 0,     // `leader` may know better
  kTransferring = 1,  // leadership is being handed over
  kOverloaded = 2,    // a limit was reached; wait a little
  kNoGroup = 3,       // this node has no replica of the group
};

// These proposals were not appended and never will be under this forward.
struct ForwardRefused final {
  GroupId group;
  SessionId session;
  std::vector<RequestNumber> numbers;
  ForwardRefusal reason = ForwardRefusal::kNotLeader;
  NodeId leader;  // 0: unknown
};

// All of the sender's log up to this batch is durable; said before whatever relies on it.
struct Progress final {
  uint64_t batch = 0;
  int64_t wall_ns = 0;   // the sender's wall clock; 0: it speaks a version before 8
  uint64_t history = 0;  // for a connection whose Hello had none yet
};

// The receiver sends it back at once, as an answer: that takes a round trip.
struct Echo final {
  int64_t sent_ns = 0;  // by the clock of who asks
  bool is_answer = false;
};

// To the leader of a group (framework/replica/leader_calls.h).
struct Question final {
  GroupId group;
  uint64_t id = 0;
  raft::Term term;  // in which the sender follows the receiver; 0: it confirms nothing
  uint64_t count = 0;
  NodeId replica{};  // the id of the replica that asks; 0: that of its node
};

struct Answer final {
  GroupId group;
  uint64_t id = 0;
  raft::Term term;  // the leader's; 0: there is no answer, ask again
  uint64_t value = 0;
};

// A replica's running hashes after the entry at `index` (framework/replica/hash_history.h).
struct StateHashes final {
  raft::Index index;
  uint64_t writes = 0;
  uint64_t results = 0;
};

// The indexes after which the two hashes start. Only hashes of the same origin can be compared.
struct HashOrigins final {
  raft::Index writes;
  raft::Index results;  // not below `writes`
};

// Between any two replicas of a group (framework/replica/divergence_check.h).
struct StateReport final {
  GroupId group;
  HashOrigins origins;
  std::vector<StateHashes> hashes;  // the newest last; none if the sender keeps no hashes
  raft::Index oldest;               // the sender has forgotten earlier hashes
  raft::Index verified;             // up to here, a majority of the voters has the sender's hashes
  bool wants_reply = false;
  raft::Index keys_index;  // the first entry that differs from the receiver's; 0: unknown
  std::string keys;        // EntryDigest::keys of that entry
  // A majority had the sender's hashes before other members replayed the log differently.
  bool upholds = false;
};

// Asks for, or tells, the highest state machine version of a replica's program.
struct VersionPoll final {
  GroupId group;
  uint64_t id = 0;
  uint32_t highest = 0;  // 0 in the question
  // These two are set only before a typed service gets a new version. Release 0.5.0 ignores them.
  uint64_t build = 0;     // of the sender
  std::string program{};  // a question has the sender's types, and an answer how the two differ
};

// A service's request to another node, or the reply.
struct NodeCall final {
  uint64_t id = 0;
  bool is_reply = false;
  uint8_t code = 0;  // a request's method; a reply's absl::StatusCode
  int64_t timeout_ns = 0;
  std::string body;  // or an error's message
};

struct SnapshotBegin final {
  GroupId group;
  raft::SnapshotMeta meta;
  raft::Term term;  // the sender's
  NodeId from;      // the id of its replica
  // Drawn by the sender, for all its attempts to deliver this very snapshot; 0: there is only one,
  // and no SnapshotResume comes back.
  uint64_t transfer = 0;
};

// The receiver's answer to SnapshotBegin: what it holds of this transfer already.
struct SnapshotResume final {
  uint64_t chunk = 0;     // the first that it lacks
  uint64_t rows = 0;      // of all before, as SnapshotEnd counts
  uint64_t checksum = 0;  // over them
};

struct SnapshotRow final {
  uint8_t column = 0;  // machine::Column
  std::string key;     // without the group's prefix
  std::string value;

  bool operator==(const SnapshotRow&) const = default;
};

struct SnapshotChunk final {
  uint64_t sequence = 0;  // from 0, without gaps
  std::vector<SnapshotRow> rows;
};

struct SnapshotEnd final {
  uint64_t rows = 0;      // of all chunks
  uint64_t checksum = 0;  // over all rows, as the driver defines it
};

// The receiver's verdict; after `ok` the data is durable there.
struct SnapshotResult final {
  bool ok = false;
  std::string error;  // for people; empty when ok
};

using Frame = std::variant<Hello, RaftMessages, Forward, ForwardRefused, SnapshotBegin,
                           SnapshotChunk, SnapshotEnd, SnapshotResult, HelloAnswer, SnapshotResume,
                           Progress, Echo, Question, Answer, StateReport, VersionPoll, NodeCall>;

}  // namespace lockstep::wire

#endif  // LOCKSTEP_FRAMEWORK_WIRE_FRAMES_H_
