#include "kv/migration/write_batch.h"

#include <utility>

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
  etcdserverpb::TxnRequest txn;
  size_t bytes = 0;
  const auto send = [&]() -> absl::Status {
    if (txn.success_size() == 0) return absl::OkStatus();
    etcdserverpb::TxnResponse answer;
    RETURN_IF_ERROR(target_.Call(fiber, "/etcdserverpb.KV/Txn", txn, answer));
    txn.Clear();
    bytes = 0;
    return absl::OkStatus();
  };
  for (auto& [key, value] : writes_) {
    const size_t more = key.size() + (value ? value->bytes.size() : 0);
    if (txn.success_size() == kOpsMax() || bytes + more > kTxnBytesMax) RETURN_IF_ERROR(send());
    bytes += more;
    etcdserverpb::RequestOp& op = *txn.add_success();
    if (!value) {
      op.mutable_request_delete_range()->set_key(key);
      continue;
    }
    op.mutable_request_put()->set_key(key);
    op.mutable_request_put()->set_value(std::move(value->bytes));
    op.mutable_request_put()->set_lease(value->lease);
  }
  RETURN_IF_ERROR(send());
  writes_.clear();
  bytes_ = 0;
  return absl::OkStatus();
}

}  // namespace lockstep::kv
