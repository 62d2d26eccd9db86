#include "workloads/cluster/ranges_history.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "checkers/transactions/transactions.h"
#include "framework/base/marks.h"
#include "sim/wrong_event.h"

namespace lockstep::system {

void RangesHistory::AddListTransaction(uint64_t client, int64_t call, int64_t returned,
                                       checkers::Outcome outcome,
                                       const std::vector<ListStep>& steps) {
  using checkers::TxnOp;
  const auto first = static_cast<uint32_t>(lists_.ops.size());
  for (const ListStep& step : steps) {
    if (!step.appended && outcome != checkers::Outcome::kOk) continue;
    lists_.ops.push_back({step.appended.value_or(TxnOp::kNothing),
                          static_cast<uint32_t>(lists_.key_names.Number(step.key)),
                          static_cast<uint32_t>(lists_.elements.size()),
                          static_cast<uint32_t>(step.read.size()),
                          step.appended ? TxnOp::Kind::kWrite : TxnOp::Kind::kRead});
    lists_.elements.insert(lists_.elements.end(), step.read.begin(), step.read.end());
  }
  lists_.keys = static_cast<uint32_t>(lists_.key_names.size());
  lists_.txns.push_back({client, call,
                         outcome == checkers::Outcome::kUnknown ? checkers::Txn::kNever : returned,
                         first, static_cast<uint32_t>(lists_.ops.size()), outcome});
}

void RangesHistory::Report(checkers::Violation violation) {
  if (violation_) return;
  violation_ = std::move(violation);
  sim::NoteWrongEvent();
}

void RangesHistory::JudgeRefusal(Fiber& fiber, ranges::Client& client, const absl::Status& status,
                                 ranges::Stamp stamp, Duration age_min) {
  if (!absl::IsOutOfRange(status)) return;
  const absl::StatusOr<ranges::Transaction> now = client.Begin(fiber);
  if (!now.ok()) return;
  marks::Reach({"ranges.too_old_judged"});
  const Duration age(now->read_stamp() - stamp);
  if (age >= age_min) return;
  Report({"valid request",
          absl::StrCat("a timestamp is refused as too old: after ", age / Milliseconds(1), " of ",
                       age_min / Milliseconds(1), " ms; ", status.message()),
          "client"});
}

std::optional<checkers::Violation> RangesHistory::Resolve(
    CommitRecord commit, std::vector<checkers::StampedOperation>& operations) {
  checkers::StampedOperation& operation = commit.operation;
  const auto wrong = [&](const std::string& what) {
    return checkers::Violation{"all or nothing", operation.name + " " + what, operation.name};
  };
  std::optional<ranges::Stamp> stamp;
  for (const std::string& id :
       commit.id.empty() ? votes_.IdsOf(operation.writes.front().value) : std::set{commit.id}) {
    if (!votes_.CommitOf(id)) continue;
    if (stamp) return wrong("is committed under two ids");
    stamp = votes_.CommitOf(id);
  }
  if (commit.outcome == checkers::Outcome::kOk && stamp != operation.stamp) {
    return wrong(absl::StrCat("was told stamp ", operation.stamp, ", and its votes say ",
                              stamp.value_or(0)));
  }
  if (!stamp) return std::nullopt;
  if (commit.outcome == checkers::Outcome::kFailed)
    return wrong("was told that nothing happened, and is committed");
  operation.stamp = *stamp;
  if (commit.outcome != checkers::Outcome::kOk)
    operation.returned = checkers::StampedOperation::kNever;
  operations.push_back(std::move(operation));
  return std::nullopt;
}

std::optional<checkers::Violation> RangesHistory::Check() {
  if (votes_.violation()) return votes_.violation();
  if (violation_) return violation_;
  std::vector<checkers::StampedOperation> operations = reads_;
  for (const CommitRecord& commit : commits_) {
    if (auto violation = Resolve(commit, operations)) return violation;
  }
  // First the checker that trusts no stamp, so that the table of planted bugs shows what it finds.
  const checkers::TxnResult lists = checkers::CheckTransactions(lists_);
  if (!lists.anomalies.empty()) {
    return checkers::Violation{"list append", lists.anomalies.front().text,
                               lists.anomalies.front().name};
  }
  if (auto violation = checkers::CheckStamps(operations)) return violation;
  return CheckFeed(std::move(operations), windows_);
}

}  // namespace lockstep::system
