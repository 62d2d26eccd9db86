#include "framework/node/peers/node_members.h"

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/members/lineage.h"
#include "framework/members/peer_address.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/mutants.h"

namespace lockstep::replica {
namespace {

using wire::HelloRefusal;

constexpr char kRemovedPayload[] = "lockstep/removed";

absl::Status Removed() {
  absl::Status status = absl::FailedPreconditionError(
      "this member was removed from the cluster, for good. To bring this machine back, start "
      "it with a new --data-dir and --join. After a forced removal or a recovery, keep the old "
      "directory: it may have the last copy of some data");
  status.SetPayload(kRemovedPayload, absl::Cord());
  return status;
}

absl::Status Wiped() {
  return absl::FailedPreconditionError(
      "the cluster knows this member under another data directory, and what it had promised with "
      "that one is lost: start it with its old --data-dir. If that is gone, remove it (lockstep "
      "member remove), and start it with a new --data-dir and --join. Keep this directory: if "
      "several members were restored or started empty, they may have acknowledged writes that the "
      "others lack (docs/operations/recovery.md)");
}

}  // namespace

bool WasRemoved(const absl::Status& ended) { return ended.GetPayload(kRemovedPayload).has_value(); }

bool NodeMembers::SetList(std::shared_ptr<const MemberList> list, Source source) {
  if (list == nullptr || (list_ != nullptr && list->version < list_->version)) return false;
  if (list_ != nullptr && list->version == list_->version) {
    if (source == Source::kOwnGroup) source_ = source;
    return false;
  }
  list_ = std::move(list);
  source_ = source;
  std::erase_if(guests_, [&](const auto& guest) { return Knows(guest.first); });
  return true;
}

bool NodeMembers::SetLeaders(std::set<NodeId> nodes) {
  if (mutant::Enabled(mutant::kM480RemovedLeaderNotDialed)) return false;
  std::erase_if(nodes, [&](NodeId node) {
    return list_ == nullptr || list_->FindRemoved(node) == nullptr || configured_.contains(node);
  });
  return std::exchange(removed_leaders_, nodes) != nodes;
}

void NodeMembers::AddGuest(NodeId node, std::string address) {
  if (node == self_.node || Knows(node) || address.empty()) return;
  if (guests_.size() >= kGuestsMax && !guests_.contains(node)) guests_.erase(guests_.begin());
  guests_[node] = std::move(address);
}

bool NodeMembers::NoteScheme(NodeId node, const runtime::Address& address) {
  const absl::string_view scheme = SchemeIn(address);
  return !scheme.empty() && Knows(node) && std::exchange(schemes_[node], scheme) != scheme;
}

bool NodeMembers::IsGone(NodeId node) const {
  // (A shard without groups cannot tell.)
  return source_ == Source::kOwnGroup && list_ != nullptr && list_->FindRemoved(node) != nullptr &&
         !configured_.empty() && !configured_.contains(node);
}

uint64_t NodeMembers::DirectoryOf(NodeId node) const {
  const Member* member = list_ == nullptr ? nullptr : list_->FindAny(node);
  const uint64_t listed = member == nullptr ? 0 : member->directory(self_.shard);
  return listed != 0 ? listed : records_.Find(node);
}

bool NodeMembers::HasOtherDirectory(NodeId node, uint64_t directory) const {
  if (mutant::Enabled(mutant::kM42WipedNodeLetIn)) return false;
  const uint64_t known = DirectoryOf(node);
  return known != 0 && known != directory;
}

bool NodeMembers::IsStranger(const wire::Hello& hello) const {
  if (hello.cluster != self_.cluster || AreOtherHistories(history(), hello.history)) return true;
  // A directory with a history was not wiped, so this peer remembers another founding.
  return history() != 0 && hello.history == 0 && hello.to == self_.node &&
         hello.shard == self_.shard && hello.expected_directory != 0 &&
         hello.expected_directory != self_.directory;
}

bool NodeMembers::IsStranger(const wire::HelloAnswer& answer) const {
  if (answer.refusal == HelloRefusal::kOtherCluster || AreOtherHistories(history(), answer.history))
    return true;
  if (answer.history != 0) return false;
  // Releases before 0.6.0 send no history. They cannot be members of a cluster that one has named.
  if (answer.refusal == HelloRefusal::kRemoved)
    return NamesCluster(history()) || absl::EndsWith(answer.error, "this cluster was recovered");
  return answer.refusal == HelloRefusal::kOtherDirectory && history() != 0;
}

NodeMembers::Verdict NodeMembers::Admit(const wire::Hello& hello) const {
  if (hello.cluster != self_.cluster) {
    return {HelloRefusal::kOtherCluster,
            absl::StrCat("the peer belongs to cluster ", absl::Hex(hello.cluster.value()),
                         ", this node to ", absl::Hex(self_.cluster.value())),
            {}};
  }
  if (IsStranger(hello)) {
    return {HelloRefusal::kOtherCluster,
            "the peer belongs to another cluster that was founded or restored with the same flags; "
            "run lockstep doctor",
            {}};
  }
  if (hello.shard != self_.shard || hello.to != self_.node || hello.node == self_.node) {
    return {HelloRefusal::kNotMeant,
            absl::StrCat("the peer wants shard ", hello.shard.value(), " of node ",
                         absl::Hex(hello.to.value()), ", this is shard ", self_.shard.value(),
                         " of node ", absl::Hex(self_.node.value())),
            {}};
  }
  if (IsGone(hello.node)) {
    return {HelloRefusal::kRemoved,
            absl::StrCat("node ", absl::Hex(hello.node.value()), " was removed"),
            {}};
  }
  if (hello.directory == 0 || HasOtherDirectory(hello.node, hello.directory)) {
    return {HelloRefusal::kOtherDirectory,
            absl::StrCat("node ", absl::Hex(hello.node.value()), " is known under directory ",
                         absl::Hex(DirectoryOf(hello.node)), ", it comes with ",
                         absl::Hex(hello.directory)),
            {}};
  }
  if (hello.expected_directory != 0 && hello.expected_directory != self_.directory &&
      !mutant::Enabled(mutant::kM42WipedNodeLetIn)) {
    return {HelloRefusal::kNotMeant, "this node has another data directory than is expected",
            Wiped()};
  }
  return {};
}

bool NodeMembers::StillAdmits(NodeId node, uint64_t directory) const {
  return !IsGone(node) && !HasOtherDirectory(node, directory);
}

absl::Status NodeMembers::Heard(const wire::HelloAnswer& answer) const {
  if (IsStranger(answer)) return absl::OkStatus();
  if (answer.refusal == HelloRefusal::kRemoved) return Removed();
  if (answer.refusal == HelloRefusal::kOtherDirectory) return Wiped();
  if (answer.refusal == HelloRefusal::kOutdated) return Outdated();
  return absl::OkStatus();
}

absl::Status NodeMembers::CheckSelf() const {
  // The last voter needs this node's vote until it has applied the removal too. It then refuses
  // this node's hello, which stops this node.
  const auto votes = [](const Member& member) { return !member.is_learner; };
  if (IsGone(self_.node) && std::ranges::count_if(list_->members, votes) > 1) return Removed();
  const bool wiped = list_ != nullptr && list_->Find(self_.node) != nullptr &&
                     HasOtherDirectory(self_.node, self_.directory);
  return wiped ? Wiped() : absl::OkStatus();
}

std::map<NodeId, runtime::Address> NodeMembers::Addresses() const {
  std::map<NodeId, runtime::Address> addresses = {guests_.begin(), guests_.end()};
  const auto add = [&](const Member& member) {
    if (member.id == self_.node || self_.shard.value() >= member.peers.size()) return;
    const auto told = schemes_.find(member.id);
    addresses[member.id] =
        WithScheme(told == schemes_.end() ? "" : told->second, member.peers[self_.shard.value()]);
  };
  if (list_ == nullptr) return addresses;
  for (const Member& member : list_->members) add(member);
  for (const RemovedMember& removed : list_->removed) {
    const NodeId id = removed.member.id;
    if (configured_.contains(id) || (removed_leaders_.contains(id) && !IsGone(id)))
      add(removed.member);
  }
  return addresses;
}

}  // namespace lockstep::replica
