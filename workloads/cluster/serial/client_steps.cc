// The methods of Transactions that test ranges::Client.
#include <algorithm>
#include <iterator>

#include "workloads/cluster/serial/transactions.h"

namespace lockstep::serial {
namespace {

// The models have a transaction's own writes at this timestamp.
constexpr ranges::Stamp kUncommitted = ranges::kNewest / 2;

std::vector<ranges::Row> AsRead(std::vector<ranges::Row> rows,
                                const ranges::RangeOptions& options) {
  if (options.reverse) std::ranges::reverse(rows);
  if (options.limit != 0 && rows.size() > options.limit) rows.resize(options.limit);
  for (ranges::Row& row : rows) row.stamp %= kUncommitted;
  return rows;
}

v1::CommitRequest WritesOf(const ranges::Transaction& transaction) {
  v1::CommitRequest request;
  for (const auto& [op, key, value] : transaction.writes()) {
    v1::Write& write = *request.add_writes();
    write.set_op(static_cast<v1::Write::Op>(op));
    write.set_key(key);
    write.set_value(value);
  }
  return request;
}

bool HidesStoredValue(const ranges::Write& write, const std::string& key) {
  using enum ranges::Write::Op;
  if (write.op == kDeleteRange) return system::SpanHas({write.key, write.value}, key);
  return write.key == key && write.op <= kDelete;
}

}  // namespace

ranges::Endpoints Transactions::Endpoints() {
  return {kNodes, [&rig = rig_](Fiber& fiber, size_t node, std::string_view method,
                                const std::string& request, MonoTime deadline) {
            return rig.channels[node].Call(fiber, std::string(method), request, {deadline});
          }};
}

ranges::Client Transactions::UnreliableClient() {
  using enum edge::GrpcOutcome;
  // A proxy may answer, or a connection may break, before or after the node has acted.
  const edge::GrpcResult failures[] = {
      {Code::kUnavailable, "down", kNeverSent, ""},
      {Code::kUnavailable, "proxy", kAnswered, ""},
      {Code::kAborted, "reset", kUnknown, ""},
      {Code::kResourceExhausted, "busy; nothing happened", kAnswered, ""}};
  const edge::GrpcResult failure = rig_.random.Pick(failures);
  const bool acts =
      (failure.message == "proxy" || failure.message == "reset") && rig_.random.Chance(60);
  const bool only_commits = rig_.random.Chance(70);
  const size_t bad = rig_.random.Chance(60) ? rig_.node : kNodes;
  const auto call = [=, this, has_failed = false](
                        Fiber& fiber, size_t node, std::string_view method,
                        const std::string& request, MonoTime deadline) mutable {
    const auto send = [&] { return Endpoints().call(fiber, node, method, request, deadline); };
    if (node != bad || (only_commits && method != ranges::kCommitMethod)) return send();
    rig_.Require(!std::exchange(has_failed, true), "the client stays with a failed node");
    if (acts) send();
    return edge::GrpcResult(failure);
  };
  ranges::Client client({kNodes, call}, rig_.host.random, {.patience = Seconds(1)});
  client.Prefer(rig_.node);
  return client;
}

void Transactions::ReadOwnWrites(ranges::Client& client, ranges::Transaction& transaction,
                                 const Models& own) {
  if (rig_.random.Chance(50)) {
    const std::string key = rig_.random.Key(keys_);
    const bool is_hidden = std::ranges::any_of(
        transaction.writes(), [&](const auto& write) { return HidesStoredValue(write, key); });
    const bool is_read = !is_hidden || transaction.read_keys().contains(key);
    const auto row = client.Get(rig_.fiber, transaction, key);
    const auto rows = AsRead(RowsOf(own, system::OnlyKey(key), kUncommitted), {});
    rig_.Require(row.ok() && (rows.empty() ? !*row : *row == rows.front()),
                 "Get has a wrong row: ", row.status().message());
    const bool may_overflow =
        std::ranges::count(transaction.writes(), ranges::Write::Op::kAdd, &ranges::Write::op) > 0;
    return rig_.Require(transaction.read_keys().contains(key) ? is_read || may_overflow : !is_read,
                        "Get has a wrong read set");
  }
  ranges::Span span = rig_.random.Range({});
  const ranges::RangeOptions options{rig_.random.Next() % 4, rig_.random.Chance(50)};
  const size_t before = transaction.read_ranges().size();
  const auto rows = client.GetRange(rig_.fiber, transaction, span, options);
  rig_.Require(rows.ok() && *rows == AsRead(RowsOf(own, span, kUncommitted), options),
               "GetRange has wrong rows");
  if (!rows->empty() && rows->size() == options.limit) {
    span = options.reverse ? ranges::Span{rows->back().key, span.end}
                           : ranges::Span{span.begin, rows->back().key + '\0'};
  }
  rig_.Require(
      transaction.read_ranges().size() > before && transaction.read_ranges().back() == span,
      "GetRange has a wrong read set");
}

absl::Status Transactions::RunBody(ranges::Client& client, ranges::Transaction& transaction) {
  while (rig_.random.Chance(65)) {
    while (rig_.random.Chance(55)) transaction.Append(WriteOf(rig_.random.Write(keys_)));
    Models own = models_;
    const auto refusals = Apply(own, WritesOf(transaction), kUncommitted).refusals;
    if (!refusals.empty()) {
      // A read fails as the commit would.
      const auto& [code, key] = *refusals.begin();
      absl::Status status = client.GetRange(rig_.fiber, transaction, system::OnlyKey(key)).status();
      rig_.Require(status.raw_code() == static_cast<int>(code),
                   "a read ignores a write that must fail");
      return status;
    }
    ReadOwnWrites(client, transaction, own);
  }
  const std::string bytes = transaction.Serialize();
  const auto parsed = ranges::Transaction::Parse(bytes);
  rig_.Require(parsed.ok() && *parsed == transaction, "a stored transaction has changed");
  // Not protobuf; a short id; an unknown operation.
  for (const char* junk : {"\xff", "\x0a\x01x", "\x2a\x02\x08\x09"}) {
    rig_.Require(!ranges::Transaction::Parse(bytes + junk).ok(),
                 "a corrupt transaction is accepted");
  }
  return absl::OkStatus();
}

void Transactions::RunWithClient() {
  ranges::Client client = UnreliableClient();
  ranges::Transaction last("", 0);
  absl::Status verdict;
  const auto committed = client.Run(rig_.fiber, [&](ranges::Transaction& transaction) {
    rig_.Require(verdict.ok(), "the client repeats a transaction after a final error");
    verdict = RunBody(client, transaction);
    last = transaction;
    return verdict;
  });
  rig_.Require(committed.status() == verdict,
               "the client gives up: ", committed.status().message());
  if (!committed.ok()) return;
  if (last.writes().empty())
    return rig_.Require(committed->stamp == last.read_stamp(),
                        "a read-only commit has a wrong timestamp");
  const auto results = PlainRows(NoteCommit(WritesOf(last), committed->stamp).results());
  rig_.Require(committed->results.empty() || committed->results == results,
               "the client returns wrong results");
}

void Transactions::ScanWithClient() {
  const ranges::Span span = rig_.random.Range({});
  const ranges::RangeOptions options{rig_.random.Next() % 5, rig_.random.Chance(50)};
  const ranges::Stamp asked = rig_.random.Chance(50) ? PastStamp() : 0;
  ranges::Rows all{asked, {}};
  const absl::Status status =
      UnreliableClient().Scan(rig_.fiber, span, options, asked, [&](ranges::Rows page) {
        CheckReadStamp(std::exchange(all.read_stamp, page.read_stamp), page.read_stamp);
        std::ranges::move(page.rows, std::back_inserter(all.rows));
      });
  rig_.Require(
      status.ok() && all.rows == AsRead(Rows(span, CheckReadStamp(asked, all.read_stamp)), options),
      "the client's scan has wrong rows");
}

}  // namespace lockstep::serial
