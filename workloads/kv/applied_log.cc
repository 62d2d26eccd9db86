#include "workloads/kv/applied_log.h"

#include <utility>

#include "framework/base/check.h"
#include "kv/state/command.h"
#include "workloads/kv/forwarding_machine.h"

namespace lockstep::kv {
namespace {

using checkers::WatchEvent;

class TellingMachine final : public ForwardingMachine {
 public:
  TellingMachine(std::unique_ptr<machine::StateMachine> machine, const AppliedLogs& logs)
      : ForwardingMachine(std::move(machine)), logs_(logs) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    auto result = ForwardingMachine::Apply(fiber, command, context);
    AppliedLog* const log = result.ok() ? logs_.LogOf(command) : nullptr;
    if (log != nullptr) log->OnApplied(context.index(), command);
    return result;
  }

 private:
  const AppliedLogs& logs_;
};

template <typename Request>
Request Parse(std::string_view bytes) {
  Request request;
  CHECK(request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return request;
}

std::string FirstKey(const etcdserverpb::RequestOp& op) {
  if (op.has_request_put()) return op.request_put().key();
  if (op.has_request_delete_range()) return op.request_delete_range().key();
  const etcdserverpb::TxnRequest& txn = op.request_txn();
  return txn.success().empty() ? "" : FirstKey(txn.success(0));
}

// Of a command that changes keys; empty for others.
std::string FirstKey(std::string_view command) {
  const std::string_view body = command.substr(1);
  switch (static_cast<CommandKind>(command.front())) {
    case CommandKind::kPut:
      return Parse<etcdserverpb::PutRequest>(body).key();
    case CommandKind::kDeleteRange:
      return Parse<etcdserverpb::DeleteRangeRequest>(body).key();
    case CommandKind::kTxn: {
      const auto txn = Parse<etcdserverpb::TxnRequest>(body);
      return txn.success().empty() ? "" : FirstKey(txn.success(0));
    }
    default:
      return "";
  }
}

// What was executed of a transaction, with those within it.
void CollectWrites(const etcdserverpb::TxnRequest& txn, const etcdserverpb::TxnResponse& response,
                   std::vector<etcdserverpb::RequestOp>& writes) {
  const auto& ops = response.succeeded() ? txn.success() : txn.failure();
  for (int i = 0; i < ops.size(); ++i) {
    if (ops[i].has_request_txn()) {
      CollectWrites(ops[i].request_txn(), response.responses(i).response_txn(), writes);
    } else if (!ops[i].has_request_range()) {
      writes.push_back(ops[i]);
    }
  }
}

bool IsIn(const std::string& key, const etcdserverpb::DeleteRangeRequest& range) {
  if (range.range_end().empty()) return key == range.key();
  return key >= range.key() &&
         (range.range_end() == std::string(1, '\0') || key < range.range_end());
}

}  // namespace

char AppliedLogs::Add(AppliedLog& log) {
  logs_.push_back(&log);
  return static_cast<char>('a' + logs_.size() - 1);
}

std::unique_ptr<machine::StateMachine> AppliedLogs::Wrap(
    std::unique_ptr<machine::StateMachine> machine) {
  return std::make_unique<TellingMachine>(std::move(machine), *this);
}

AppliedLog* AppliedLogs::LogOf(std::string_view command) const {
  const std::string key = FirstKey(command);
  return key.empty() ? nullptr : logs_.at(static_cast<size_t>(key.front() - 'a'));
}

void AppliedLog::OnApplied(uint64_t index, std::string_view command) {
  if (index <= applied_) return;
  applied_ = index;
  const int64_t revision = model_.revision();
  const std::vector<etcdserverpb::RequestOp> writes = Execute(command);
  if (model_.revision() == revision) return;
  const std::map<std::string, std::string> before = values_;
  std::vector<WatchEvent> events;
  const auto add = [&](const std::string& key) -> WatchEvent& {
    WatchEvent& event = events.emplace_back();
    event.revision = model_.revision();
    event.key = key;
    if (const auto found = before.find(key); found != before.end()) event.previous = found->second;
    return event;
  };
  for (const etcdserverpb::RequestOp& write : writes) {
    if (write.has_request_put()) {
      const etcdserverpb::PutRequest& put = write.request_put();
      add(put.key()).value = values_[put.key()] = put.value();
      continue;
    }
    std::erase_if(values_, [&](const auto& pair) {
      const bool is_deleted = IsIn(pair.first, write.request_delete_range());
      if (is_deleted) add(pair.first).is_delete = true;
      return is_deleted;
    });
  }
  on_revision_(std::move(events));
}

std::vector<etcdserverpb::RequestOp> AppliedLog::Execute(std::string_view command) {
  const std::string_view body = command.substr(1);
  std::vector<etcdserverpb::RequestOp> writes;
  switch (static_cast<CommandKind>(command.front())) {
    case CommandKind::kPut:
      *writes.emplace_back().mutable_request_put() = Parse<etcdserverpb::PutRequest>(body);
      model_.Put(writes[0].request_put());
      break;
    case CommandKind::kDeleteRange:
      *writes.emplace_back().mutable_request_delete_range() =
          Parse<etcdserverpb::DeleteRangeRequest>(body);
      model_.DeleteRange(writes[0].request_delete_range());
      break;
    case CommandKind::kTxn: {
      const auto txn = Parse<etcdserverpb::TxnRequest>(body);
      const ModelAnswer answer = model_.Txn(txn);
      if (answer.code == 0) {
        CollectWrites(txn, Parse<etcdserverpb::TxnResponse>(answer.body), writes);
      }
      break;
    }
    default:
      break;  // changes no keys
  }
  return writes;
}

}  // namespace lockstep::kv
