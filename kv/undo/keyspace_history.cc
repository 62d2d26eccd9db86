#include "kv/undo/keyspace_history.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/revisions.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::undo {
namespace {

constexpr char kTxnMethod[] = "/etcdserverpb.KV/Txn";

std::string AdviseRevision(int64_t compacted) {
  return absl::StrCat(". --since ", std::max(compacted, kv::kFirstRevision) + 1,
                      " reaches as far back as the history does",
                      compacted > 0 ? ". Anything earlier needs --archive, or a backup" : "");
}

Change ChangeOf(const kv::KeyVersion& version) {
  return {version.revision(), version.time_ms(), version.is_deletion()};
}

ChangedKey ChangedKeyOf(kv::ChangedKey& found) {
  ChangedKey key{.key = std::move(*found.mutable_key()),
                 .changed = ChangeOf(found.changed()),
                 .newest = ChangeOf(found.newest()),
                 .lease = found.newest().lease(),
                 .has_old_value = found.has_same_value()};
  const kv::KeyVersion& before = found.before();
  for (const kv::KeyVersion& version : found.earlier()) key.earlier.push_back(ChangeOf(version));
  if (!found.has_before()) return key;
  key.old = {std::move(*found.mutable_value_before()), before.revision(), before.lease(),
             found.lease_has_ended(), before.create_revision()};
  return key;
}

absl::Status MalformedAnswer() { return absl::DataLossError("the answer is malformed"); }

// `guarded`: the answer to the write's guard, with a read of the key if that has failed.
absl::StatusOr<WriteState> StateOf(const Write& write, const etcdserverpb::TxnResponse& guarded) {
  if (guarded.succeeded()) return WriteState::kPending;
  if (guarded.responses_size() != 1) return MalformedAnswer();
  const auto& found = guarded.responses(0).response_range().kvs();
  return found.empty() ? StateAfterChange(write, nullptr, 0)
                       : StateAfterChange(write, &found[0].value(), found[0].lease());
}

void AddGuard(const Write& write, etcdserverpb::TxnRequest& txn) {
  etcdserverpb::Compare& guard = *txn.add_compare();
  guard.set_key(write.key);
  guard.set_target(etcdserverpb::Compare::MOD);
  guard.set_mod_revision(write.expected_revision);
  guard.set_unchanged_since(write.deleted_at);
}

}  // namespace

absl::Status SkippedRevisionError(int64_t revision) {
  return absl::OutOfRangeError(
      absl::StrCat("this cluster has no revision ", revision,
                   ", because a restore or an import has skipped it. Name a time instead"));
}

absl::Status ScanChangedKeys(ReadChangedKeys read, const Span& span, Window window,
                             History::Visitor visit) {
  kv::ChangedKeysRequest request;
  // No key is empty, and etcd spells both open ends as a zero byte.
  request.set_key(span.begin.empty() ? std::string(kv::kNoEnd) : span.begin);
  request.set_range_end(span.end.empty() ? std::string(kv::kNoEnd) : span.end);
  request.set_after(window.after);
  request.set_until(window.until);
  do {
    kv::ChangedKeysResponse page;
    RETURN_IF_ERROR(read(request, page));
    for (kv::ChangedKey& found : *page.mutable_keys()) RETURN_IF_ERROR(visit(ChangedKeyOf(found)));
    request.set_key(page.next_key());
  } while (!request.key().empty());
  return absl::OkStatus();
}

absl::StatusOr<KeyspaceState> KeyspaceHistory::ReadState(Fiber& fiber, int64_t asked_revision) {
  kv::TimesRequest request;
  request.add_revisions(asked_revision);
  kv::TimesResponse times;
  RETURN_IF_ERROR(client_.Call(fiber, kTimesMethod, request, times));
  return KeyspaceState{ClusterId(times.header().cluster_id()), GroupId(times.group()),
                       Present{times.header().revision(), times.now_ms()}, times.compacted(),
                       times.times_ms().empty() ? 0 : times.times_ms(0)};
}

absl::StatusOr<bool> KeyspaceHistory::HasLease(Fiber& fiber, int64_t lease) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  etcdserverpb::LeaseTimeToLiveResponse found;
  RETURN_IF_ERROR(client_.Call(fiber, "/etcdserverpb.Lease/LeaseTimeToLive", request, found));
  return found.grantedttl() > 0;
}

absl::StatusOr<Present> KeyspaceHistory::ReadPresent(Fiber& fiber) {
  ASSIGN_OR_RETURN(const KeyspaceState state, ReadState(fiber));
  return state.present;
}

absl::StatusOr<int64_t> KeyspaceHistory::RevisionBefore(Fiber& fiber, int64_t time_ms) {
  kv::TimesRequest request;
  request.set_before_ms(time_ms);
  kv::TimesResponse times;
  RETURN_IF_ERROR(client_.Call(fiber, kTimesMethod, request, times));
  if (times.revision_before() != 0) return times.revision_before();
  const std::string earliest = Describe({times.earliest_revision(), times.earliest_ms()});
  std::string cause =
      "an upgrade, an import, a restore or a corrected clock leaves only the times after " +
      earliest;
  if (times.earliest_revision() == 0) {
    cause =
        "no change has a time yet. Times begin after `lockstep upgrade finish`, an import or a "
        "restore";
  } else if (times.earliest_revision() == times.compacted()) {
    cause = "the history is compacted up to " + earliest;
  }
  return absl::OutOfRangeError(absl::StrCat("the revision at ", FormatMillis(time_ms),
                                            " is not known: ", cause,
                                            AdviseRevision(times.compacted())));
}

absl::Status KeyspaceHistory::Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) {
  const auto call = [&](const kv::ChangedKeysRequest& request,
                        kv::ChangedKeysResponse& page) -> absl::Status {
    absl::Status read = client_.Call(fiber, kChangedKeysMethod, request, page);
    if (absl::IsOutOfRange(read) && absl::StrContains(read.message(), "compacted"))
      return ExplainCompaction(fiber, window.after);
    if (!absl::IsPermissionDenied(read)) return read;
    return {read.code(),
            absl::StrCat(read.message(), ". An undo needs read permission for the whole range")};
  };
  return ScanChangedKeys(call, span, window, visit);
}

absl::Status KeyspaceHistory::ExplainCompaction(Fiber& fiber, int64_t wanted) {
  kv::TimesResponse times;
  RETURN_IF_ERROR(client_.Call(fiber, kTimesMethod, kv::TimesRequest(), times));
  if (wanted >= times.compacted()) return SkippedRevisionError(wanted + 1);
  const bool has_time = times.earliest_revision() == times.compacted();
  return absl::OutOfRangeError(
      absl::StrCat("the history is compacted up to ",
                   Describe({times.compacted(), has_time ? times.earliest_ms() : 0}),
                   AdviseRevision(times.compacted())));
}

absl::StatusOr<bool> KeyspaceHistory::Apply(Fiber& fiber, std::span<const Write> writes) {
  etcdserverpb::TxnRequest txn;
  for (const Write& write : writes) {
    AddGuard(write, txn);
    etcdserverpb::RequestOp& op = *txn.add_success();
    if (!write.value) {
      op.mutable_request_delete_range()->set_key(write.key);
      continue;
    }
    op.mutable_request_put()->set_key(write.key);
    op.mutable_request_put()->set_value(*write.value);
    op.mutable_request_put()->set_lease(write.lease);
  }
  etcdserverpb::TxnResponse answer;
  RETURN_IF_ERROR(client_.Call(fiber, kTxnMethod, txn, answer));
  return answer.succeeded();
}

absl::StatusOr<std::vector<WriteState>> KeyspaceHistory::Check(Fiber& fiber,
                                                               std::span<const Write> writes) {
  // Each guard needs a transaction of its own.
  const bool is_nested = writes.size() > 1;
  etcdserverpb::TxnRequest reads;
  for (const Write& write : writes) {
    etcdserverpb::TxnRequest& one = is_nested ? *reads.add_success()->mutable_request_txn() : reads;
    AddGuard(write, one);
    one.add_failure()->mutable_request_range()->set_key(write.key);
  }
  etcdserverpb::TxnResponse answer;
  const absl::Status read = client_.Call(fiber, kTxnMethod, reads, answer);
  // --max-txn-ops may be low.
  if (is_nested && absl::IsInvalidArgument(read)) {
    ASSIGN_OR_RETURN(auto states, Check(fiber, writes.first(writes.size() / 2)));
    ASSIGN_OR_RETURN(const auto rest, Check(fiber, writes.subspan(writes.size() / 2)));
    states.append_range(rest);
    return states;
  }
  RETURN_IF_ERROR(read);
  if (is_nested && answer.responses_size() != reads.success_size()) return MalformedAnswer();
  std::vector<WriteState> states;
  for (const Write& write : writes) {
    const etcdserverpb::TxnResponse& one =
        is_nested ? answer.responses(static_cast<int>(states.size())).response_txn() : answer;
    ASSIGN_OR_RETURN(const WriteState state, StateOf(write, one));
    states.push_back(state);
  }
  return states;
}

absl::StatusOr<std::optional<int64_t>> KeyspaceHistory::ReadRoom(Fiber& fiber) {
  etcdserverpb::StatusResponse status;
  RETURN_IF_ERROR(client_.Call(fiber, "/etcdserverpb.Maintenance/Status",
                               etcdserverpb::StatusRequest(), status));
  if (status.dbsizequota() <= 0) return std::optional<int64_t>();
  return std::optional(std::max<int64_t>(status.dbsizequota() - status.dbsize(), 0));
}

std::string KeyspaceHistory::Describe(const Change& change) const {
  return absl::StrCat("revision ", change.revision,
                      change.time_ms == 0 ? "" : " (" + FormatMillis(change.time_ms) + ")");
}

}  // namespace lockstep::undo
