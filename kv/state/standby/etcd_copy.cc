#include "kv/state/standby/etcd_copy.h"

#include <algorithm>
#include <map>
#include <optional>
#include <ranges>
#include <tuple>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/mvcc/etcd_row.h"
#include "kv/state/mvcc/hash_kv.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

using machine::Column;
using LeaseTtls = std::map<int64_t, int64_t>;

constexpr limits::Tunable<size_t> kWipedBytes{"standby.wiped_bytes", size_t{256} << 10, 1, 512};

std::optional<LeaseTtls> DecodeLeaseTtls(const StandbyLeases& leases) {
  if (leases.ids_size() != leases.ttls_size()) return std::nullopt;
  LeaseTtls ttls;
  for (const auto& [id, ttl] : std::views::zip(leases.ids(), leases.ttls())) {
    if (id != 0) ttls[id] = std::clamp<int64_t>(ttl, 1, kLeaseTtlMax);
  }
  return ttls;
}

Revision PlaceOf(const StandbyVersion& version) {
  return {version.revision(), version.sub_revision()};
}

Record RecordOfVersion(const StandbyVersion& version) {
  const mvccpb::KeyValue& kv = version.kv();
  return {PlaceOf(version), kv.create_revision(), kv.version(), kv.lease(), kv.value()};
}

bool IsSoundVersion(const StandbyVersion& version) {
  const mvccpb::KeyValue& kv = version.kv();
  if (version.sub_revision() < 0 || version.sub_revision() > kSubRevisionMax ||
      version.revision() <= kFirstRevision || version.revision() > kRevisionMax ||
      kv.key().size() + kv.value().size() > limits::kRequestBytesCeiling)
    return false;
  return version.is_deletion() || kv.key().empty() ||
         (kv.mod_revision() == version.revision() && kv.version() > 0 &&
          kv.create_revision() > kFirstRevision && kv.create_revision() <= version.revision());
}

bool AreInOrder(const StandbyStep::Versions& step, const StandbyState& state, const Head& head) {
  const bool is_loading = state.phase() == StandbyState::LOADING;
  Revision last{head.revision, is_loading ? state.loaded_sub_revision() : kSubRevisionMax};
  for (const StandbyVersion& version : step.versions()) {
    const Revision place = PlaceOf(version);
    const bool is_next =
        place == Revision{last.main, last.sub + 1} || place == Revision{last.main + 1, 0};
    if (!IsSoundVersion(version) || !(is_loading ? last < place : is_next)) return false;
    last = place;
  }
  return true;
}

void AddChangeToDigest(Revision place, const Change& change, base::Crc32c& digest) {
  digest.Add(EtcdRowKey(place, change.is_tombstone));
  digest.Add(EtcdRowValue(change));
}

absl::StatusOr<std::string> QueryEtcdsHash(Fiber& fiber, const machine::StoreView& view,
                                           const Head& head,
                                           const internal::StandbyDigestRequest& asked) {
  ASSIGN_OR_RETURN(const StandbyState state, ReadStandbyState(fiber, view));
  etcdserverpb::HashKVRequest request;
  request.set_revision(asked.last());
  etcdserverpb::HashKVResponse response;
  ASSIGN_OR_RETURN(const Verdict refusal,
                   ExecuteHashKv(fiber, view, head, request, response,
                                 {state.bump_revision(), asked.keeps_compacted()}));
  return refusal != nullptr ? EncodeRefusal(*refusal) : EncodeResponse(response);
}

}  // namespace

absl::StatusOr<bool> EtcdCopy::Wipe(Fiber& fiber, machine::StoreTransaction& store) const {
  head = {};
  WriteHead(head, store);
  store.Delete(Column::kPrimary, kSweepKey);
  recent.Clear();
  RETURN_IF_ERROR(lessor.Load(fiber, store));
  size_t bytes = 0;
  for (const Column column : {Column::kPrimary, Column::kHistory, Column::kIndex}) {
    const auto rows = store.NewIterator(column);
    // The rows before the keys of kPrimary are scalars, alarms and users.
    for (rows->Seek(fiber, column == Column::kPrimary ? PrimaryKey("") : ""); rows->Valid();
         rows->Next(fiber)) {
      if (bytes >= kWipedBytes()) return true;
      bytes += rows->key().size();
      store.Delete(column, std::string(rows->key()));
    }
    RETURN_IF_ERROR(rows->status());
  }
  return false;
}

absl::StatusOr<bool> EtcdCopy::AddVersions(Fiber& fiber, const StandbyStep::Versions& step,
                                           StandbyState& state,
                                           machine::StoreTransaction& store) const {
  const std::optional<LeaseTtls> ttls = DecodeLeaseTtls(step.leases());
  if (!ttls || !AreInOrder(step, state, head)) return false;
  const bool is_loading = state.phase() == StandbyState::LOADING;
  Changes changes(store, head, recent, /*time_ms=*/0, layout.inline_bytes_max());
  ScanPacer pacer;
  for (const StandbyVersion& version : step.versions()) {
    const mvccpb::KeyValue& kv = version.kv();
    head.revision = version.revision();
    if (is_loading) {
      state.set_loaded_sub_revision(version.sub_revision());
      // ImportDeletion keeps a deletion at the compacted revision.
      if (state.loaded_compaction() > 0 && head.revision >= state.loaded_compaction())
        head.compacted = state.loaded_compaction();
    }
    if (kv.key().empty()) {
      state.set_bump_revision(version.revision());
      continue;
    }
    pacer.Pass(fiber, kv.key().size() + kv.value().size());
    if (version.is_deletion()) {
      RETURN_IF_ERROR(changes.ImportDeletion(fiber, kv.key(), PlaceOf(version)).status());
      continue;
    }
    if (kv.lease() != 0 && !lessor.leases().Has(kv.lease())) {
      // etcd keeps a key whose lease it has lost.
      const auto ttl = ttls->find(kv.lease());
      lessor.leases().Grant(kv.lease(), ttl == ttls->end() ? kLeaseTtlMax : ttl->second, store);
    }
    RETURN_IF_ERROR(changes.Import(fiber, kv.key(), RecordOfVersion(version)));
  }
  WriteHead(head, store);
  return true;
}

absl::StatusOr<bool> EtcdCopy::SetLeases(Fiber& fiber, const StandbyLeases& all,
                                         machine::StoreTransaction& store) const {
  const std::optional<LeaseTtls> ttls = DecodeLeaseTtls(all);
  if (!ttls) return false;
  Leases& leases = lessor.leases();
  for (const int64_t id : leases.InOrder()) {
    if (ttls->contains(id)) continue;
    ASSIGN_OR_RETURN(const auto keys, KeysOfLease(fiber, store, id, "", 1));
    if (keys.empty()) leases.Remove(id, store);
  }
  for (const auto& [id, ttl] : *ttls) {
    if (leases.Ttl(id) == ttl) continue;
    if (leases.Has(id)) leases.Remove(id, store);
    leases.Grant(id, ttl, store);
  }
  return true;
}

bool EtcdCopy::SetUsers(const StandbyStep::Users& step, machine::StoreTransaction& store) const {
  if (step.user_names_size() != step.users_size() || step.role_names_size() != step.roles_size())
    return false;
  std::map<std::string, User, std::less<>> users;
  for (const auto& [name, bytes] : std::views::zip(step.user_names(), step.users())) {
    absl::StatusOr<User> user = DecodeUser(bytes);
    if (!user.ok()) return false;
    std::ranges::sort(user->roles);
    users[name] = *std::move(user);
  }
  std::map<std::string, Role, std::less<>> roles;
  for (const auto& [name, bytes] : std::views::zip(step.role_names(), step.roles())) {
    absl::StatusOr<Role> role = DecodeRole(bytes);
    if (!role.ok()) return false;
    roles[name] = *std::move(role);
  }
  auth.Replace(step.is_enabled(), step.revision(), std::move(users), std::move(roles), store);
  return true;
}

void EtcdCopy::CompactAt(int64_t revision, machine::StoreTransaction& store) const {
  if (revision <= 0) return;
  head.revision = std::max(head.revision, revision);
  head.compacted = std::max(head.compacted, revision);
  WriteHead(head, store);
}

void AddToDigest(const StandbyVersion& version, base::Crc32c& digest) {
  Change change;
  change.key = version.kv().key();
  change.is_tombstone = version.is_deletion();
  change.record = RecordOfVersion(version);
  AddChangeToDigest(PlaceOf(version), change, digest);
}

absl::StatusOr<std::string> QueryStandbyDigest(Fiber& fiber, const machine::StoreView& view,
                                               std::string_view body) {
  internal::StandbyDigestRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  if (request.is_etcds_hash()) return QueryEtcdsHash(fiber, view, head, request);
  if (request.first() <= 0) return EncodeRefusal(kUnknownCommand);
  if (request.first() < head.compacted) return EncodeRefusal(kCompacted);
  if (request.last() > head.revision) return EncodeRefusal(kFutureRevision);
  base::Crc32c digest;
  ScanPacer pacer;
  const auto rows = view.NewIterator(Column::kIndex);
  for (rows->Seek(fiber, RevisionKey({request.first(), 0}));
       rows->Valid() && rows->key() < kRevisionsEnd; rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const Revision place, DecodeRevisionKey(rows->key()));
    if (place.main > request.last()) break;
    ASSIGN_OR_RETURN(const Change change, DecodeChange(rows->value(), place));
    AddChangeToDigest(place, change, digest);
    pacer.Pass(fiber, rows->value().size());
  }
  RETURN_IF_ERROR(rows->status());
  std::string bytes;
  base::AppendBigEndian(digest.value(), sizeof(uint32_t), bytes);
  return EncodeResponse(bytes);
}

}  // namespace lockstep::kv
