#include "kv/cluster/system_rows.h"

#include "absl/strings/str_format.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"

namespace lockstep::system {
namespace {

template <typename Response>
absl::StatusOr<Response> ResponseOf(const absl::StatusOr<std::string>& bytes) {
  RETURN_IF_ERROR(bytes.status());
  ASSIGN_OR_RETURN(const kv::Outcome outcome, kv::DecodeOutcome(*bytes));
  if (!outcome.ok())
    return absl::InternalError("the system group refuses: " + std::string(outcome.body));
  Response response;
  if (response.ParseFromArray(outcome.body.data(), static_cast<int>(outcome.body.size())))
    return response;
  return absl::InternalError("the system group's answer is malformed");
}

void AddOperations(const SystemChange& change,
                   google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& branch) {
  for (const auto& [key, value] : change.puts) {
    etcdserverpb::PutRequest& put = *branch.Add()->mutable_request_put();
    put.set_key(key);
    put.set_value(value);
  }
  for (const std::string& key : change.deletes)
    branch.Add()->mutable_request_delete_range()->set_key(key);
}

}  // namespace

std::string RowsQuery(const std::string& prefix) {
  etcdserverpb::RangeRequest range;
  range.set_key(prefix);
  range.set_range_end(prefix + '\xff');
  return kv::EncodeCommand(kv::CommandKind::kRange, range);
}

std::string RowQuery(const std::string& key) {
  etcdserverpb::RangeRequest range;
  range.set_key(key);
  return kv::EncodeCommand(kv::CommandKind::kRange, range);
}

absl::StatusOr<std::vector<SystemRow>> RowsOfAnswer(const absl::StatusOr<std::string>& answer) {
  ASSIGN_OR_RETURN(const auto response, ResponseOf<etcdserverpb::RangeResponse>(answer));
  std::vector<SystemRow> rows;
  for (const auto& row : response.kvs())
    rows.push_back({row.key(), row.value(), row.mod_revision()});
  return rows;
}

std::string ChangeCommand(const SystemChange& change) {
  etcdserverpb::TxnRequest txn;
  AddOperations(change, *txn.mutable_success());
  return kv::EncodeCommand(kv::CommandKind::kTxn, txn);
}

std::string ChangeIfUnchangedCommand(const SystemChange& change, const std::string& key,
                                     int64_t revision) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(revision);
  AddOperations(change, *txn.mutable_success());
  return kv::EncodeCommand(kv::CommandKind::kTxn, txn);
}

// Every comparison with the value of a missing key fails, so the change is in the failure branch.
std::string ChangeIfGreaterCommand(const SystemChange& change) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(change.puts.front().first);
  compare.set_target(etcdserverpb::Compare::VALUE);
  compare.set_result(etcdserverpb::Compare::GREATER);
  compare.set_value(change.puts.front().second);
  AddOperations(change, *txn.mutable_failure());
  return kv::EncodeCommand(kv::CommandKind::kTxn, txn);
}

absl::StatusOr<bool> TookEffect(const absl::StatusOr<std::string>& result) {
  ASSIGN_OR_RETURN(const auto response, ResponseOf<etcdserverpb::TxnResponse>(result));
  return !response.responses().empty();
}

std::string SortableNumber(uint64_t number) { return absl::StrFormat("%020d", number); }

}  // namespace lockstep::system
