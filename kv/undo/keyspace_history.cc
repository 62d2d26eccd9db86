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
                      compacted > 0 ? ". Anything earlier needs a backup" : "");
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

}  // namespace

absl::StatusOr<Present> KeyspaceHistory::ReadPresent(Fiber& fiber) {
  kv::TimesResponse times;
  RETURN_IF_ERROR(client_.Call(fiber, kTimesMethod, kv::TimesRequest(), times));
  return Present{times.header().revision(), times.now_ms()};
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
  kv::ChangedKeysRequest request;
  // No key is empty, and etcd spells both open ends as a zero byte.
  request.set_key(span.begin.empty() ? std::string(kv::kNoEnd) : span.begin);
  request.set_range_end(span.end.empty() ? std::string(kv::kNoEnd) : span.end);
  request.set_after(window.after);
  request.set_until(window.until);
  do {
    kv::ChangedKeysResponse page;
    const absl::Status read = client_.Call(fiber, kChangedKeysMethod, request, page);
    if (absl::IsOutOfRange(read) && absl::StrContains(read.message(), "compacted"))
      return ExplainCompaction(fiber, window.after);
    if (absl::IsPermissionDenied(read))
      return {read.code(),
              absl::StrCat(read.message(), ". An undo needs read permission for the whole range")};
    RETURN_IF_ERROR(read);
    for (kv::ChangedKey& found : *page.mutable_keys()) RETURN_IF_ERROR(visit(ChangedKeyOf(found)));
    request.set_key(page.next_key());
  } while (!request.key().empty());
  return absl::OkStatus();
}

absl::Status KeyspaceHistory::ExplainCompaction(Fiber& fiber, int64_t wanted) {
  kv::TimesResponse times;
  RETURN_IF_ERROR(client_.Call(fiber, kTimesMethod, kv::TimesRequest(), times));
  if (wanted >= times.compacted()) {
    return absl::OutOfRangeError(
        absl::StrCat("this cluster has no revision ", wanted + 1,
                     ", because a restore has skipped it. Name a time instead"));
  }
  const bool has_time = times.earliest_revision() == times.compacted();
  return absl::OutOfRangeError(
      absl::StrCat("the history is compacted up to ",
                   Describe({times.compacted(), has_time ? times.earliest_ms() : 0}),
                   AdviseRevision(times.compacted())));
}

absl::StatusOr<bool> KeyspaceHistory::Apply(Fiber& fiber, std::span<const Write> writes) {
  etcdserverpb::TxnRequest txn;
  for (const Write& write : writes) {
    etcdserverpb::Compare& guard = *txn.add_compare();
    guard.set_key(write.key);
    guard.set_target(etcdserverpb::Compare::MOD);
    guard.set_mod_revision(write.expected_revision);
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
  etcdserverpb::TxnRequest reads;
  for (const Write& write : writes)
    reads.add_success()->mutable_request_range()->set_key(write.key);
  etcdserverpb::TxnResponse answer;
  RETURN_IF_ERROR(client_.Call(fiber, kTxnMethod, reads, answer));
  if (answer.responses_size() != reads.success_size())
    return absl::DataLossError("the answer is malformed");
  std::vector<WriteState> states;
  for (const etcdserverpb::ResponseOp& op : answer.responses()) {
    const auto& found = op.response_range().kvs();
    const mvccpb::KeyValue& row =
        found.empty() ? mvccpb::KeyValue::default_instance() : found.Get(0);
    states.push_back(StateOf(writes[states.size()], found.empty() ? nullptr : &row.value(),
                             row.lease(), row.mod_revision()));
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
