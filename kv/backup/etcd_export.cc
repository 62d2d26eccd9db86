#include "kv/backup/etcd_export.h"

#include <boost/json.hpp>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/members/member_list.h"
#include "framework/members/peer_address.h"
#include "framework/wire/codec.h"
#include "kv/backup/etcd_lease.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/alarms.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/etcd_row.h"
#include "kv/state/mvcc/head.h"

namespace lockstep::kv {
namespace {

using machine::Column;

// etcd makes those that are missing, but its tools take some for granted.
constexpr const char* kBuckets[] = {"alarm", "auth",    "authRoles",       "authUsers", "cluster",
                                    "lease", "members", "members_removed", "meta"};

boost::json::array AsJson(const std::vector<NodeId>& ids) {
  boost::json::array list;
  for (const NodeId id : ids) list.emplace_back(id.value());
  return list;
}

// As Go prints etcd's struct.
std::string MemberJson(const replica::Member& member, const std::string& peer_scheme) {
  boost::json::array peers;
  for (const runtime::Address& peer : member.peers) {
    peers.emplace_back(replica::WithScheme(peer_scheme, peer));
  }
  boost::json::object json{{"id", member.id.value()}, {"peerURLs", std::move(peers)}};
  if (member.is_learner) json["isLearner"] = true;
  if (!member.name.empty()) json["name"] = member.name;
  if (!member.client_urls.empty()) {
    boost::json::array clients;
    for (const std::string& url : member.client_urls) clients.emplace_back(url);
    json["clientURLs"] = std::move(clients);
  }
  return boost::json::serialize(json);
}

std::string ConfigurationJson(const raft::Configuration& configuration) {
  boost::json::object json{{"voters", AsJson(configuration.voters)}};
  if (!configuration.learners.empty()) json["learners"] = AsJson(configuration.learners);
  json["auto_leave"] = false;
  return boost::json::serialize(json);
}

std::string HexId(NodeId id) { return absl::StrCat(absl::Hex(id.value())); }

}  // namespace

absl::Status EtcdExport::GatherMembers(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto row, view_.Get(fiber, Column::kSystem, replica::kMembersKey));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(const replica::MemberList list, replica::DecodeMemberList(*row));
  for (const replica::Member& member : list.members) {
    small_["members"][HexId(member.id)] = MemberJson(member, peer_scheme_);
  }
  for (const replica::RemovedMember& removed : list.removed) {
    small_["members_removed"][HexId(removed.member.id)] = "removed";
  }
  return absl::OkStatus();
}

absl::Status EtcdExport::GatherMeta(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto row, view_.Get(fiber, Column::kSystem, replica::kAppliedKey));
  if (!row) return absl::UnavailableError("this member has no state yet");
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, wire::DecodeSnapshotMeta(*row));
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view_));
  Entries& meta = small_["meta"];
  meta["consistent_index"] = base::BigEndian64(applied.index.value());
  meta["term"] = base::BigEndian64(applied.term.value());
  meta["confState"] = ConfigurationJson(applied.configuration);
  if (head.compacted > 0) {
    // (Of a state that was compacted at its newest revision, nothing else tells that.)
    const std::string compacted = EtcdRowKey({head.compacted, 0}, /*is_tombstone=*/false);
    meta["scheduledCompactRev"] = compacted;
    meta["finishedCompactRev"] = compacted;
  }
  return leftovers_.Load(fiber, view_, head);
}

absl::Status EtcdExport::GatherAlarms(Fiber& fiber) {
  ASSIGN_OR_RETURN(const Alarms alarms, Alarms::Read(fiber, view_));
  etcdserverpb::AlarmResponse raised;
  alarms.List({}, raised);
  for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
    small_["alarm"][alarm.SerializeAsString()] = "";
  }
  return absl::OkStatus();
}

absl::Status EtcdExport::GatherLeases(Fiber& fiber) {
  Entries& leases = small_["lease"];
  return VisitLeaseRows(fiber, view_, [&](int64_t id, const LeaseRow& row) {
    leases[base::BigEndian64(static_cast<uint64_t>(id))] = EncodeEtcdLease({id, row.ttl});
  });
}

absl::Status EtcdExport::GatherUsers(Fiber& fiber) {
  ASSIGN_OR_RETURN(const AuthHead head, ReadAuthHead(fiber, view_));
  small_["auth"] = {{"authEnabled", std::string(1, head.is_on ? '\x01' : '\x00')},
                    {"authRevision", base::BigEndian64(head.revision)}};
  ASSIGN_OR_RETURN(const auto users, ReadUsers(fiber, view_));
  for (const auto& [name, user] : users) small_["authUsers"][name] = EncodeUser(name, user);
  ASSIGN_OR_RETURN(const auto roles, ReadRoles(fiber, view_));
  for (const auto& [name, role] : roles) small_["authRoles"][name] = EncodeRole(name, role);
  return absl::OkStatus();
}

absl::Status EtcdExport::Gather(Fiber& fiber) {
  for (const char* name : kBuckets) small_[name].clear();
  RETURN_IF_ERROR(GatherMeta(fiber));
  RETURN_IF_ERROR(GatherMembers(fiber));
  RETURN_IF_ERROR(GatherLeases(fiber));
  RETURN_IF_ERROR(GatherUsers(fiber));
  return GatherAlarms(fiber);
}

absl::Status EtcdExport::WriteKeys(Fiber& fiber, bbolt::Writer& writer,
                                   absl::FunctionRef<absl::Status()> drain) const {
  writer.BeginBucket(kEtcdKeyBucket);
  return VisitChanges(fiber, view_, {}, std::numeric_limits<int64_t>::max(),
                      [&](Revision at, const Change& change) {
                        if (leftovers_.Has(at)) return absl::OkStatus();
                        writer.Add(EtcdRowKey(at, change.is_tombstone), EtcdRowValue(change));
                        return drain();
                      });
}

absl::StatusOr<bbolt::Layout> EtcdExport::WriteBuckets(
    Fiber& fiber, bbolt::Writer& writer, absl::FunctionRef<absl::Status()> drain) const {
  bool has_keys = false;
  for (const auto& [name, entries] : small_) {
    if (!has_keys && name > kEtcdKeyBucket) {
      RETURN_IF_ERROR(WriteKeys(fiber, writer, drain));
      has_keys = true;
    }
    writer.BeginBucket(name);
    for (const auto& [key, value] : entries) writer.Add(key, value);
  }
  CHECK(has_keys);
  return writer.Finish();
}

absl::StatusOr<uint64_t> EtcdExport::Measure(Fiber& fiber) {
  RETURN_IF_ERROR(Gather(fiber));
  bbolt::Writer writer(nullptr, {});
  ASSIGN_OR_RETURN(layout_, WriteBuckets(fiber, writer, [] { return absl::OkStatus(); }));
  return layout_.bytes();
}

absl::Status EtcdExport::Write(Fiber& fiber, TakeBytes take) {
  CHECK_GT(layout_.pages, 0u);
  std::string bytes;
  uint64_t written = 0;
  const auto drain = [&]() -> absl::Status {
    if (bytes.empty()) return absl::OkStatus();
    RETURN_IF_ERROR(take(bytes));
    written += bytes.size();
    bytes.clear();
    return absl::OkStatus();
  };
  bbolt::Writer writer(&bytes, layout_);
  RETURN_IF_ERROR(WriteBuckets(fiber, writer, drain).status());
  CHECK_EQ(written + bytes.size(), layout_.bytes());
  return drain();
}

}  // namespace lockstep::kv
