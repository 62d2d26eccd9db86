#include "kv/backup/etcd_import.h"

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/base/time.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/alarms.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/lease/leases.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/mvcc/compaction.h"
#include "kv/state/mvcc/value_layout.h"

namespace lockstep::kv {
namespace {

// Of one transaction.
constexpr limits::Tunable<size_t> kBatchBytes{"kv.import_batch_bytes", 4 << 20, 1, 4096};
constexpr Duration kStoreFullPause = Milliseconds(2);

std::string NameOf(const mvccpb::KeyValue& row) {
  return absl::StrCat("the key '", absl::CEscape(row.key()), "' at revision ", row.mod_revision());
}

absl::StatusOr<Record> RecordOf(const EtcdRowPlace& place, const mvccpb::KeyValue& row) {
  const bool is_sound = row.mod_revision() == place.revision.main && row.version() > 0 &&
                        row.create_revision() > kFirstRevision &&
                        row.create_revision() <= row.mod_revision();
  if (!is_sound) {
    return absl::DataLossError(absl::StrCat("the snapshot is damaged: ", NameOf(row),
                                            " has creation, revision or version that "
                                            "contradict each other (",
                                            row.create_revision(), ", ", row.version(), ")"));
  }
  if (row.key().size() + row.value().size() > limits::kRequestBytesCeiling) {
    return absl::InvalidArgumentError(absl::StrCat(
        NameOf(row), " has ", row.value().size(),
        " bytes: the most that there can be "
        "here are ",
        limits::kRequestBytesCeiling, ". Delete it or make it smaller, and save another snapshot"));
  }
  return Record{place.revision, row.create_revision(), row.version(), row.lease(), row.value()};
}

class Import final {
 public:
  Import(machine::GroupStore& store, int64_t compacted) : store_(store), compacted_(compacted) {}

  absl::Status Add(Fiber& fiber, const EtcdRowPlace& place, const mvccpb::KeyValue& row) {
    if (transaction_ == nullptr) transaction_ = store_.Begin();
    head_.revision = place.revision.main;
    if (head_.revision == compacted_) head_.compacted = compacted_;
    if (row.key().empty()) return absl::OkStatus();
    // A restored cluster has agreed on the newest protocol, so no older program reads these rows.
    RETURN_IF_ERROR(layout_.Separate(fiber, *transaction_, recent_));
    Changes changes(*transaction_, head_, recent_, /*time_ms=*/0, layout_.inline_bytes_max());
    if (place.is_tombstone) {
      // (etcd keeps the deletion at the compacted revision, without what was deleted.)
      RETURN_IF_ERROR(changes.ImportDeletion(fiber, row.key(), place.revision).status());
    } else {
      ASSIGN_OR_RETURN(const Record record, RecordOf(place, row));
      RETURN_IF_ERROR(changes.Import(fiber, row.key(), record));
    }
    ++versions_;
    bytes_ += row.key().size() + row.value().size() + 100;
    return bytes_ < kBatchBytes() ? absl::OkStatus() : Commit(fiber);
  }

  absl::StatusOr<Imported> Finish(Fiber& fiber, const EtcdFacts& facts, int64_t bump) {
    head_.revision = std::max(head_.revision, facts.compacted) + bump;
    if (bump > 0) compacted_ = head_.revision;
    if (compacted_ > 0) head_.compacted = compacted_;
    if (transaction_ == nullptr) transaction_ = store_.Begin();
    RaiseAlarms(facts);
    WriteUsers(facts);
    RETURN_IF_ERROR(WriteLeases(fiber, facts));
    WriteHead(head_, *transaction_);
    RETURN_IF_ERROR(Commit(fiber));
    return Imported{head_, versions_};
  }

 private:
  void RaiseAlarms(const EtcdFacts& facts) {
    Alarms alarms;
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    for (const EtcdFacts::Alarm& alarm : facts.alarms) {
      request.set_memberid(alarm.member);
      request.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
      etcdserverpb::AlarmResponse answer;
      alarms.Change(request, head_.revision, *transaction_, answer);
    }
  }

  void WriteUsers(const EtcdFacts& facts) {
    if (!facts.auth.is_on && facts.users.empty() && facts.roles.empty()) return;
    AuthHead auth = facts.auth;
    auth.era = auth.revision;
    WriteAuthHead(auth, *transaction_);
    for (const auto& [name, role] : facts.roles) WriteRole(name, role, *transaction_);
    for (const auto& [name, user] : facts.users) {
      User known = user;
      known.since = auth.revision;
      std::sort(known.roles.begin(), known.roles.end());
      WriteUser(name, known, *transaction_);
    }
  }

  // Each has its whole time from now on. A key whose lease is gone stays in etcd: here its lease is
  // one that hardly ends.
  absl::Status WriteLeases(Fiber& fiber, const EtcdFacts& facts) {
    std::map<int64_t, int64_t> leases;
    ASSIGN_OR_RETURN(const auto attached, AllAttachedKeys(fiber, *transaction_));
    for (const auto& [id, key] : attached) leases[id] = kLeaseTtlMax;
    for (const EtcdLease& lease : facts.leases) {
      leases[lease.id] = std::clamp<int64_t>(lease.ttl, 1, kLeaseTtlMax);
    }
    if (leases.empty()) return absl::OkStatus();
    head_.lease_time = 0;
    for (const auto& [id, ttl] : leases) PutLeaseRow(id, {ttl, head_.lease_time}, *transaction_);
    return absl::OkStatus();
  }

  // What a compaction has passed goes at once: the sweep follows right behind the newest change.
  absl::Status Commit(Fiber& fiber) {
    Head swept = head_;
    swept.compacted = std::min(compacted_, head_.revision);
    for (bool has_more = swept.compacted > 0; has_more;) {
      ASSIGN_OR_RETURN(has_more, Sweep(fiber, *transaction_, swept));
    }
    for (;;) {
      const absl::Status status = store_.Commit(fiber, std::move(transaction_));
      if (!absl::IsResourceExhausted(status)) {
        RETURN_IF_ERROR(status);
        break;
      }
      fiber.SleepFor(kStoreFullPause);
    }
    transaction_.reset();
    bytes_ = 0;
    return absl::OkStatus();
  }

  machine::GroupStore& store_;
  int64_t compacted_;  // before it nothing is kept
  std::unique_ptr<machine::StoreTransaction> transaction_;
  size_t bytes_ = 0;  // in it
  Head head_;
  ValueLayout layout_;
  RecentKeys recent_;
  uint64_t versions_ = 0;
};

}  // namespace

absl::Status CheckRow(const EtcdRowPlace& place, const mvccpb::KeyValue& row) {
  if (place.is_tombstone || row.key().empty()) return absl::OkStatus();
  return RecordOf(place, row).status();
}

absl::StatusOr<Imported> ImportSnapshot(Fiber& fiber, EtcdSnapshot& snapshot,
                                        const EtcdFacts& facts, int64_t bump,
                                        machine::GroupStore& store, const Renumbering& renumber) {
  EtcdFacts renumbered = facts;
  renumbered.compacted = renumber(facts.compacted);
  const int64_t compacted = bump > 0 ? std::numeric_limits<int64_t>::max() : renumbered.compacted;
  Import import(store, compacted);
  RETURN_IF_ERROR(
      snapshot.VisitRows(fiber, [&](const EtcdRowPlace& place, const mvccpb::KeyValue& row) {
        if (!renumber.changes_any()) return import.Add(fiber, place, row);
        mvccpb::KeyValue copy = row;
        copy.set_create_revision(renumber(row.create_revision()));
        copy.set_mod_revision(renumber(row.mod_revision()));
        return import.Add(
            fiber, {{renumber(place.revision.main), place.revision.sub}, place.is_tombstone}, copy);
      }));
  return import.Finish(fiber, renumbered, bump);
}

}  // namespace lockstep::kv
