#include "kv/migration/write_batch.h"

#include <iterator>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// Of one transaction: etcd's limits, with room.
constexpr limits::Tunable<int> kOpsMax{"migration.batch_operations", 100, 1, 4};
constexpr size_t kTxnBytesMax = 1 << 20;

}  // namespace

void WriteBatch::Put(std::string key, std::string value, int64_t lease) {
  bytes_ += key.size() + value.size();
  writes_[std::move(key)] = Value{std::move(value), lease};
}

void WriteBatch::Delete(std::string key) {
  bytes_ += key.size();
  writes_[std::move(key)] = std::nullopt;
}

absl::Status WriteBatch::Flush(Fiber& fiber) {
  for (auto write = writes_.begin(); write != writes_.end();) {
    ASSIGN_OR_RETURN(const bool may_write,
                     keys_.MayWrite(fiber, write->first, write->second.has_value()));
    write = may_write ? std::next(write) : writes_.erase(write);
  }
  while (!writes_.empty()) RETURN_IF_ERROR(SendSome(fiber));
  bytes_ = 0;
  return absl::OkStatus();
}

absl::Status WriteBatch::SendSome(Fiber& fiber) {
  etcdserverpb::TxnRequest txn;
  size_t bytes = 0;
  for (const auto& [key, value] : writes_) {
    bytes += 2 * key.size() + (value ? value->bytes.size() : 0);
    if (txn.success_size() == kOpsMax() || (txn.success_size() > 0 && bytes > kTxnBytesMax)) break;
    keys_.Guard(key, *txn.add_compare());
    etcdserverpb::RequestOp& op = *txn.add_success();
    if (!value) {
      op.mutable_request_delete_range()->set_key(key);
      continue;
    }
    op.mutable_request_put()->set_key(key);
    op.mutable_request_put()->set_value(value->bytes);
    op.mutable_request_put()->set_lease(value->lease);
  }
  CHECK_GT(txn.success_size(), 0);
  CHECK_EQ(txn.compare_size(), txn.success_size()) << "every write has a guard";
  etcdserverpb::TxnResponse answer;
  const uint64_t retries = target_.retries();
  RETURN_IF_ERROR(target_.Call(fiber, "/etcdserverpb.KV/Txn", txn, answer));
  const bool was_retried = target_.retries() > retries;
  for (const etcdserverpb::Compare& guard : txn.compare()) {
    if (answer.succeeded()) {
      NoteWritten(guard.key(), answer.header().revision());
    } else {
      RETURN_IF_ERROR(Reconcile(fiber, guard.key(), was_retried));
    }
  }
  return absl::OkStatus();
}

absl::Status WriteBatch::Reconcile(Fiber& fiber, const std::string& key, bool was_retried) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  etcdserverpb::RangeResponse answer;
  RETURN_IF_ERROR(target_.Call(fiber, kRangeMethod, request, answer));
  const mvccpb::KeyValue* const found = answer.kvs().empty() ? nullptr : &answer.kvs(0);
  const std::optional<Value>& wanted = writes_.at(key);
  // An earlier attempt may have succeeded without an answer. Otherwise an equal value is another
  // client's, such as a counter that was raised on both sides.
  if (found == nullptr && !wanted) {
    NoteWritten(key, 0);
  } else if (was_retried && found != nullptr && wanted && found->value() == wanted->bytes &&
             found->lease() == wanted->lease) {
    NoteWritten(key, found->mod_revision());
  } else {
    if (was_retried && found == nullptr)
      RETURN_IF_ERROR(keys_.NoteUnansweredPut(fiber, key, wanted->lease));
    ASSIGN_OR_RETURN(const bool is_own, keys_.Observe(fiber, key, found));
    if (!is_own) writes_.erase(key);
  }
  return absl::OkStatus();
}

void WriteBatch::NoteWritten(const std::string& key, int64_t revision) {
  if (const std::optional<Value>& value = writes_.at(key)) {
    keys_.NotePut(key, revision, value->lease);
  } else {
    keys_.NoteDeletion(key);
  }
  writes_.erase(key);
}

}  // namespace lockstep::kv
