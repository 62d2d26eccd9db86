#include "framework/node/directory/peer_records.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/lineage.h"
#include "framework/node/directory/recorded_history.h"

namespace lockstep::replica {
namespace {

constexpr NodeId kHistoryRecord{0xffffffff'68697374};

bool AnotherVotes(NodeId self, const std::vector<Member>& members) {
  return std::ranges::any_of(
      members, [self](const Member& member) { return member.id != self && !member.is_learner; });
}

absl::StatusOr<std::map<NodeId, uint64_t>> ParsePeerRecords(const std::string& body) {
  std::map<NodeId, uint64_t> records;
  const std::vector<std::string> words = absl::StrSplit(body, ' ');
  absl::Status malformed = absl::DataLossError("the file PEERS is malformed");
  if (words.size() % 2 == 0) return malformed;  // "peers", then pairs
  for (size_t i = 1; i < words.size(); i += 2) {
    uint64_t peer = 0;
    uint64_t directory = 0;
    if (!absl::SimpleHexAtoi(words[i], &peer) || !absl::SimpleHexAtoi(words[i + 1], &directory)) {
      return malformed;
    }
    records[NodeId(peer)] = directory;
  }
  return records;
}

}  // namespace

ClusterId ReadPublicClusterId(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                              ClusterId configured) {
  auto records = ParsePeerRecords(PeerRecords(disk, directory).file().Read(fiber).value_or(""));
  return records.ok() ? PublicClusterId(configured, (*records)[kHistoryRecord]) : configured;
}

absl::Status PeerRecords::Load(Fiber& fiber) {
  const absl::StatusOr<std::string> body = file_.Read(fiber);
  if (absl::IsNotFound(body.status())) return absl::OkStatus();
  RETURN_IF_ERROR(body.status());
  static_assert(kHistory == kHistoryRecord);
  ASSIGN_OR_RETURN(records_, ParsePeerRecords(*body));
  // The process that wrote it may have died before its name was durable.
  RETURN_IF_ERROR(file_.Mend(fiber).status());
  return file_.SyncNames(fiber);
}

uint64_t PeerRecords::Find(NodeId peer) const {
  const auto at = records_.find(peer);
  return at == records_.end() ? 0 : at->second;
}

absl::Status PeerRecords::Record(Fiber& fiber, NodeId peer, uint64_t directory) {
  CHECK_NE(directory, 0u);
  if (peer == kVoters) return absl::InvalidArgumentError("no node has the id 0");
  if (peer == kHistory) return absl::InvalidArgumentError("this member id is reserved");
  return Write(fiber, peer, directory);
}

bool PeerRecords::HasOtherVoter(NodeId self, const std::vector<Member>& initial) const {
  const auto voters = records_.find(kVoters);
  return voters == records_.end() ? AnotherVotes(self, initial) : voters->second % 2 == 1;
}

absl::Status PeerRecords::RecordVoters(Fiber& fiber, NodeId self, const MemberList& list) {
  // After a restart, older lists are applied again.
  if (list.version <= Find(kVoters) / 2) return absl::OkStatus();
  const bool has_other = AnotherVotes(self, list.members);
  if (has_other == HasOtherVoter(self, list.initial)) return absl::OkStatus();
  return Write(fiber, kVoters, 2 * list.version + (has_other ? 1 : 0));
}

absl::Status PeerRecords::RecordHistory(Fiber& fiber, uint64_t tag) {
  return tag == history() ? absl::OkStatus() : Write(fiber, kHistory, tag);
}

absl::Status PeerRecords::Write(Fiber& fiber, NodeId id, uint64_t value) {
  writing_.Acquire(fiber);
  struct Release {
    fiber::Semaphore& semaphore;
    ~Release() { semaphore.Release(); }
  } release{writing_};
  const bool is_peer = id != kVoters && id != kHistory;
  if (is_peer && records_.contains(id)) return absl::OkStatus();
  if (is_peer && records_.size() >= kRecordsMax) {
    return absl::ResourceExhaustedError("too many peers have come in this node's life");
  }
  std::map<NodeId, uint64_t> records = records_;
  records[id] = value;
  std::swap(records, records_);
  std::string body = Encode();
  std::swap(records, records_);  // known only once it is durable
  if (base::AreCostlyChecksOn()) {
    const auto parsed = ParsePeerRecords(body);
    CHECK(parsed.ok() && *parsed == records) << "a restart would load other peer records";
    CHECK(!is_peer || !records_.contains(id)) << "a peer is known before its record is durable";
  }
  RETURN_IF_ERROR(file_.Write(fiber, std::move(body)));
  records_ = std::move(records);
  return absl::OkStatus();
}

std::string PeerRecords::Encode() const {
  std::string body = "peers";
  for (const auto& [peer, directory] : records_) {
    absl::StrAppendFormat(&body, " %016x %016x", peer.value(), directory);
  }
  return body;
}

}  // namespace lockstep::replica
