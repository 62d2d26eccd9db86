#include "workloads/cluster/ranges_sim_client.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/marks.h"
#include "kv/partitions/partitions.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::system {
namespace {

using checkers::Outcome;
using OperationKind = checkers::StampedOperation::Kind;

constexpr uint64_t kStrands = 4;
constexpr size_t kAcknowledgedKept = 24;
constexpr uint64_t kOperationsPerStrand = 3;
// Lists begin anew now and then, so that they stay short.
constexpr int64_t kListLifeNs = 4'000'000'000;

std::vector<checkers::StampedRow> StampedRows(const std::vector<ranges::Row>& rows) {
  std::vector<checkers::StampedRow> stamped;
  stamped.reserve(rows.size());
  for (const ranges::Row& row : rows) stamped.push_back({row.key, row.value, row.stamp});
  return stamped;
}

std::vector<int64_t> ListOf(const std::string& value) {
  std::vector<int64_t> elements;
  for (const absl::string_view word : absl::StrSplit(value, ' ', absl::SkipEmpty())) {
    CHECK(absl::SimpleAtoi(word, &elements.emplace_back()));
  }
  return elements;
}

int64_t NumberOf(const std::string& value) { return ranges::ParseNumber(value).value_or(0); }

absl::StatusOr<ranges::Committed> CommittedBy(const std::string& bytes) {
  ranges::v1::CommitResponse response;
  CHECK(response.ParseFromString(bytes));
  ranges::Committed committed{response.stamp()};
  for (const ranges::v1::Row& row : response.results())
    committed.results.push_back({row.key(), row.value(), row.stamp()});
  return committed;
}

// No fault excuses these answers, unless reads may be stale.
bool BlamesValidRequest(const edge::GrpcResult& result) {
  constexpr const char* kWords[] = {"has handed out", "has no partitions", "does not have the keys",
                                    "outside every partition", "no decimal number"};
  return std::ranges::any_of(
      kWords, [&](const char* words) { return result.message.find(words) != std::string::npos; });
}

bool IsRefusal(const edge::GrpcResult& result) {
  using enum edge::GrpcCode;
  return result.code == kAborted || result.code == kAlreadyExists || result.code == kOutOfRange;
}

}  // namespace

RangesSimClient::RangesSimClient(runtime::Environment& environment, const sim::ClientPlan& plan,
                                 RangesHistory& history, ranges::Endpoints endpoints)
    : environment_(environment), plan_(plan), history_(history), endpoints_(std::move(endpoints)) {
  endpoints_.call = [&history, &plan, call = endpoints_.call](Fiber& fiber,
                                                              const auto&... arguments) {
    edge::GrpcResult result = call(fiber, arguments...);
    if (BlamesValidRequest(result) && !kv::IsExemptByDrift(history.world, plan.clocks))
      history.Report({"valid request", "a node refuses it: " + result.message, "client"});
    return result;
  };
}

void RangesSimClient::RunBurst(Fiber& fiber) {
  base::SequentialRandom random = plan_.turns->Random();
  // Clients that begin together also choose the same keys.
  const uint64_t burst = plan_.turns->burst_seed();
  const uint64_t focus = burst != 0 ? burst / 2 % kKeyDigits : random.Below(kKeyDigits);
  const uint64_t seed = random.Next();
  // Some bursts are of one kind of operation, which then meets itself.
  const uint64_t kind_seed = random.Below(3) == 0 ? random.Next() : 0;
  ranges::InParallel(fiber, kStrands, [&](Fiber& own, size_t i) {
    const ranges::ClientOptions options{.call_timeout = Milliseconds(i == 0 ? 1500 : 400),
                                        .patience = Milliseconds(i == 0 ? 1000 : 0)};
    Strand strand{own, base::SequentialRandom(base::Mix64(seed + i)),
                  ranges::Client(endpoints_, environment_.random, options),
                  (plan_.turns->number() * 64 + plan_.index) * kStrands + i, focus};
    const MonoTime until = own.now() + Milliseconds(300);
    for (uint64_t n = 0; n < kOperationsPerStrand && own.now() < until; ++n) {
      const uint64_t step = sim::KeyOf(seed, i, n);
      strand.random = base::SequentialRandom(step);
      strand.client.Prefer(strand.Below(endpoints_.count));
      const uint64_t dice =
          kind_seed != 0 && strand.Below(3) != 0 ? kind_seed % 100 : strand.Below(100);
      if (plan_.turns->TakesStep(step, kRangesStepKinds + dice / 12)) RunOne(strand, dice);
    }
  });
}

void RangesSimClient::RunOne(Strand& strand, uint64_t dice) {
  if (dice < 24) return AppendToLists(strand);
  if (dice < 32) return Transfer(strand);
  if (dice < 37) return ReadAccounts(strand);
  if (dice < 44) return Count(strand);
  if (dice < 60) return WriteBlindly(strand);
  if (dice < 73) return ReadRegisters(strand, 1);
  if (dice < 81) return ReadRegisters(strand, 3);
  if (dice < 93) return ChangeSet(strand);
  if (dice < 96) return ScanInPages(strand);
  if (dice < 98) return ReadThePast(strand);
  CommitStaleRead(strand);
}

// ---- Calls, and their records

checkers::StampedOperation RangesSimClient::Call(Strand& strand, OperationKind kind,
                                                 const std::string& what) {
  ++history_.invoked;
  return {
      .kind = kind, .name = absl::StrCat(what, " ", strand.Unique()), .call = plan_.universe_ns()};
}

void RangesSimClient::Return(checkers::StampedOperation read, ranges::Stamp stamp) {
  ++history_.completed;
  read.returned = plan_.universe_ns();
  read.stamp = stamp;
  if (read.kind == OperationKind::kFreshRead) stamps_.push_back(stamp);
  Record(read, absl::StrCat("timestamp ", stamp));
  history_.AddRead(std::move(read));
}

std::optional<RangesSimClient::Open> RangesSimClient::Begin(Strand& strand) {
  checkers::StampedOperation begin = Call(strand, OperationKind::kFreshRead, "begin");
  absl::StatusOr<ranges::Transaction> transaction = strand.client.Begin(strand.fiber);
  if (!transaction.ok()) return std::nullopt;
  Return(std::move(begin), transaction->read_stamp());
  return Open{*std::move(transaction)};
}

std::optional<std::string> RangesSimClient::Get(Strand& strand, Open& open,
                                                const std::string& key) {
  checkers::StampedOperation read = Call(strand, OperationKind::kPastRead, "get");
  const bool is_own = std::ranges::count(open.transaction.writes(), key, &ranges::Write::key) != 0;
  const auto row = strand.client.Get(strand.fiber, open.transaction, key);
  history_.JudgeRefusal(strand.fiber, strand.client, row.status(), open.transaction.read_stamp(),
                        history_.length);
  if (!row.ok()) return std::nullopt;
  if (!is_own) {
    read.reads.push_back({key, key + '\0', *row ? StampedRows({**row}) : StampedRows({})});
    open.reads.push_back(read.reads.back());
  }
  Return(std::move(read), open.transaction.read_stamp());
  return *row ? (*row)->value : "";
}

std::optional<ranges::Rows> RangesSimClient::Read(Strand& strand, std::vector<std::string> keys,
                                                  ranges::Stamp stamp) {
  checkers::StampedOperation read =
      Call(strand, stamp == 0 ? OperationKind::kNewestRead : OperationKind::kPastRead, "read");
  absl::StatusOr<ranges::Rows> found = strand.client.Read(strand.fiber, keys, stamp);
  if (stamp != 0)
    history_.JudgeRefusal(strand.fiber, strand.client, found.status(), stamp, history_.length);
  if (!found.ok()) return std::nullopt;
  for (const std::string& key : keys) {
    std::vector<ranges::Row> rows = found->rows;
    std::erase_if(rows, [&](const ranges::Row& row) { return row.key != key; });
    read.reads.push_back({key, key + '\0', StampedRows(rows)});
  }
  Return(std::move(read), found->read_stamp);
  return *std::move(found);
}

absl::StatusOr<ranges::Committed> RangesSimClient::CommitWithoutId(
    Strand& strand, const ranges::Transaction& transaction) {
  ranges::Transaction nameless("", 0);
  for (const ranges::Write& write : transaction.writes()) nameless.Append(write);
  const edge::GrpcResult result =
      endpoints_.call(strand.fiber, strand.Below(endpoints_.count), ranges::kCommitMethod,
                      nameless.Serialize(), strand.fiber.now() + Milliseconds(400));
  if (result.ok()) return CommittedBy(result.response);
  if (IsRefusal(result) || result.message.ends_with(ranges::kNothingHappened))
    return absl::AbortedError("");
  return absl::DeadlineExceededError("");
}

// The first calls are given up so soon that their gateways stop in the middle.
absl::StatusOr<ranges::Committed> RangesSimClient::CommitRepeatedly(
    Strand& strand, const ranges::Transaction& transaction) {
  const std::string request = transaction.Serialize();
  absl::StatusOr<ranges::Committed> committed = absl::DeadlineExceededError("");
  for (uint64_t left = 1 + strand.Below(3); left > 0; --left) {
    const Duration timeout = left > 1 || strand.Below(4) == 0
                                 ? Microseconds(int64_t{250} << strand.Below(8))
                                 : Milliseconds(400);
    const edge::GrpcResult result =
        endpoints_.call(strand.fiber, strand.Below(endpoints_.count), ranges::kCommitMethod,
                        request, strand.fiber.now() + timeout);
    if (result.ok() && absl::IsAborted(committed.status())) {
      history_.Report({"all or nothing",
                       "a commit was refused, and acknowledged when it was sent again", "client"});
    }
    if (result.ok()) committed = CommittedBy(result.response);
    if (IsRefusal(result) && committed.ok()) {
      history_.Report({"all or nothing",
                       "a commit was acknowledged, and refused when it was sent again", "client"});
    }
    if (IsRefusal(result)) committed = absl::AbortedError("");
    if (strand.Below(2) == 0)
      strand.fiber.SleepFor(Milliseconds(static_cast<int64_t>(strand.Below(150))));
  }
  return committed;
}

// As when one process asks for the outcome while the call of another is still on its way.
absl::StatusOr<ranges::Committed> RangesSimClient::CommitBesideQuestion(
    Strand& strand, const ranges::Transaction& transaction) {
  absl::StatusOr<ranges::Committed> committed;
  absl::StatusOr<std::optional<ranges::Stamp>> outcome;
  const std::array pauses = {Microseconds(static_cast<int64_t>(strand.Below(20'000))),
                             Microseconds(static_cast<int64_t>(strand.Below(10'000)))};
  ranges::InParallel(strand.fiber, 2, [&](Fiber& own, size_t i) {
    own.SleepFor(pauses[i]);
    if (i == 0) committed = strand.client.Commit(own, transaction);
    if (i == 1) outcome = strand.client.AskOutcome(own, transaction);
  });
  if (!outcome.ok() || committed.value_or(ranges::Committed()).stamp == outcome->value_or(0))
    return committed;
  if (!absl::IsDeadlineExceeded(committed.status())) {
    history_.Report({"all or nothing",
                     "a commit and the question for its outcome got different answers", "client"});
  }
  if (*outcome) return ranges::Committed{**outcome};
  return absl::AbortedError("");
}

Outcome RangesSimClient::Commit(Strand& strand, const Open& open) {
  ranges::Transaction transaction = open.transaction;
  if (transaction.writes().empty()) return Outcome::kOk;
  CommitRecord record{transaction.id(), Outcome::kUnknown,
                      Call(strand, OperationKind::kCommit, "commit")};
  record.operation.reads = open.reads;
  for (const ranges::Write& write : transaction.writes()) {
    record.operation.writes.push_back(
        {static_cast<checkers::StampedWrite::Kind>(write.op), write.key, write.value});
  }
  const auto renew = [&] {
    CommitRecord refused = record;
    refused.outcome = Outcome::kFailed;
    refused.operation.returned = plan_.universe_ns();
    history_.AddCommit(std::move(refused));
    record.id = ranges::MakeId(ranges::StampOfId(record.id), strand.Below(UINT64_MAX));
    transaction.set_id(record.id);
    return absl::OkStatus();
  };
  const uint64_t way = strand.Below(10);
  const absl::StatusOr<ranges::Committed> committed =
      transaction.id().empty() ? CommitWithoutId(strand, transaction)
      : way < 2                ? CommitRepeatedly(strand, transaction)
      : way < 3                ? CommitBesideQuestion(strand, transaction)
      : way < 4                ? strand.client.CommitPastLocks(strand.fiber, transaction, renew)
                               : strand.client.Commit(strand.fiber, transaction);
  if (!absl::IsDeadlineExceeded(committed.status())) {
    ++history_.completed;
    record.outcome = committed.ok() ? Outcome::kOk : Outcome::kFailed;
  }
  if (committed.ok()) {
    record.operation.stamp = committed->stamp;
    record.operation.results = StampedRows(committed->results);
  }
  record.operation.returned = plan_.universe_ns();
  const Outcome outcome = record.outcome;
  Record(record.operation, committed.ok() ? absl::StrCat("committed at ", committed->stamp)
                           : outcome == Outcome::kFailed ? committed.status().ToString()
                                                         : "");
  history_.AddCommit(std::move(record));
  if (transaction.id().empty()) return outcome;
  if (committed.ok()) history_.acknowledged.emplace_back(transaction, committed->stamp);
  if (history_.acknowledged.size() > kAcknowledgedKept) history_.acknowledged.pop_front();
  if (way < 2) RepeatLater(strand, transaction, committed.ok() ? committed->stamp : 0);
  const ranges::Stamp begun = ranges::StampOfId(transaction.id());
  history_.JudgeRefusal(
      strand.fiber, strand.client, committed.status(),
      transaction.read_stamp() == 0 ? begun : std::min(begun, transaction.read_stamp()),
      history_.length / 2);
  return outcome;
}

void RangesSimClient::RepeatLater(Strand& strand, const ranges::Transaction& transaction,
                                  ranges::Stamp stamp) {
  const std::optional<Duration> pause = plan_.turns->DrawRepeat(strand.Below(UINT64_MAX));
  if (!pause) return;
  repeats_.Spawn("ranges.repeat", [=, this, node = strand.Below(endpoints_.count)](Fiber& fiber) {
    fiber.SleepFor(*pause);
    const edge::GrpcResult result =
        endpoints_.call(fiber, node, ranges::kCommitMethod, transaction.Serialize(),
                        fiber.now() + Milliseconds(400));
    marks::Sometimes(result.ok(), {"client.commit_repeated"});
    // The votes judge a copy that takes effect.
    if (stamp == 0 ||
        !(result.ok() ? CommittedBy(result.response)->stamp != stamp
                      : IsRefusal(result) && result.code != edge::GrpcCode::kOutOfRange)) {
      return;
    }
    history_.Report({"all or nothing",
                     "a late copy of an acknowledged commit has another answer: " + result.message,
                     "client"});
  });
}

void RangesSimClient::AwaitRepeats(Fiber& fiber) {
  while (repeats_.size() > 0) fiber.SleepFor(Milliseconds(100));
}

void RangesSimClient::Record(const checkers::StampedOperation& operation,
                             const std::string& answer) const {
  if (plan_.recorder == nullptr) return;
  sim::OperationFacts facts{
      sim::StreamId(operation.name), plan_.index, "", operation.name, {}, operation.name};
  std::string rows;
  for (const checkers::StampedRead& read : operation.reads) {
    facts.keys.push_back(read.begin);
    for (const checkers::StampedRow& row : read.rows) {
      facts.keys.push_back(row.key);
      absl::StrAppend(&rows, ", read ", row.key, " = ", row.value);
    }
  }
  for (const checkers::StampedWrite& write : operation.writes) {
    constexpr const char* kVerbs[] = {"put",    "delete",        "add to",
                                      "max of", "put if absent", "delete from"};
    facts.keys.push_back(write.key);
    absl::StrAppend(&facts.words, ", ", kVerbs[static_cast<size_t>(write.kind)], " ", write.key,
                    " ", write.value);
  }
  plan_.recorder->OnInvoked({operation.call}, facts);
  plan_.recorder->OnReturned({operation.returned}, facts.id, answer.empty() ? "" : answer + rows);
}

// ---- Operations

// A transaction that only reads two lists, beside two that append to one each, shows a long fork.
void RangesSimClient::AppendToLists(Strand& strand) {
  const int64_t call = plan_.universe_ns();
  std::optional<Open> open = Begin(strand);
  if (!open) return;
  std::vector<ListStep> steps;
  for (uint64_t left = 1 + strand.Below(4); left > 0; --left) {
    const std::string key = strand.Key(absl::StrCat("l", call / kListLifeNs));
    const std::optional<std::string> list = Get(strand, *open, key);
    if (!list) return;
    if (strand.Below(2) == 0) {
      steps.push_back({key, std::nullopt, ListOf(*list)});
    } else {
      steps.push_back({key, strand.Unique(), {}});
      open->transaction.Put(key, absl::StrCat(*list, " ", *steps.back().appended));
    }
  }
  // Now and then for longer than a transaction may take.
  if (strand.Below(100) == 0)
    strand.fiber.SleepFor(Milliseconds(static_cast<int64_t>(strand.Below(1500))));
  const Outcome outcome = Commit(strand, *open);
  history_.AddListTransaction(strand.number, call, plan_.universe_ns(), outcome, steps);
}

void RangesSimClient::Transfer(Strand& strand) {
  std::optional<Open> open = Begin(strand);
  if (!open) return;
  const auto amount = static_cast<int64_t>(1 + strand.Below(9));
  const bool reads = strand.Below(2) == 0;
  for (const int64_t change : {-amount, amount}) {
    const std::string key = strand.Key("a");
    const std::optional<std::string> balance = reads ? Get(strand, *open, key) : "";
    if (!balance) return;
    reads ? open->transaction.Put(key, absl::StrCat(NumberOf(*balance) + change))
          : open->transaction.Add(key, change);
  }
  Commit(strand, *open);
}

void RangesSimClient::ReadAccounts(Strand& strand) {
  std::vector<std::string> keys;
  keys.reserve(kKeyDigits);
  for (uint64_t digit = 0; digit < kKeyDigits; ++digit) keys.push_back(absl::StrCat(digit, "a"));
  const std::optional<ranges::Rows> found = Read(strand, keys, 0);
  if (!found) return;
  int64_t sum = 0;
  for (const ranges::Row& row : found->rows) sum += NumberOf(row.value);
  if (sum == 0) return;
  history_.Report({"bank", absl::StrCat("the accounts add up to ", sum, " and not to 0"),
                   absl::StrCat("stamp ", found->read_stamp)});
}

void RangesSimClient::Count(Strand& strand) {
  std::optional<Open> open = Begin(strand);
  if (!open) return;
  const std::string key = strand.Key("c");
  if (strand.Below(3) == 0) {
    const std::optional<std::string> count = Get(strand, *open, key);
    if (!count) return;
    open->transaction.Put(key, absl::StrCat(NumberOf(*count) + 1));
  } else {
    open->transaction.Add(key, 1);
  }
  if (strand.Below(4) == 0)
    open->transaction.Append(
        {ranges::Write::Op::kMax, strand.Key("c"), absl::StrCat(strand.Below(50))});
  Commit(strand, *open);
}

void RangesSimClient::WriteBlindly(Strand& strand) {
  std::optional<Open> open =
      strand.Below(2) == 0 ? Begin(strand) : Open{ranges::Transaction("", 0)};
  if (!open) return;
  for (uint64_t left = strand.Below(2) == 0 ? 1 : 1 + strand.Below(3); left > 0; --left) {
    open->transaction.Put(strand.Key("r"), strand.Value());
  }
  if (strand.Below(8) == 0) open->transaction.Delete(strand.Key("r"));
  Commit(strand, *open);
}

void RangesSimClient::ReadRegisters(Strand& strand, size_t count) {
  std::vector<std::string> keys;
  while (keys.size() < count) keys.push_back(strand.Key("r"));
  Read(strand, keys, 0);
}

void RangesSimClient::ChangeSet(Strand& strand) {
  std::optional<Open> open = Begin(strand);
  if (!open) return;
  ranges::Transaction& transaction = open->transaction;
  const uint64_t dice = strand.Below(4);
  if (dice == 0) {
    transaction.Append({ranges::Write::Op::kDeleteRange, absl::StrCat("8", strand.Below(5)),
                        absl::StrCat("8", 5 + strand.Below(5))});
  } else if (dice == 1) {
    for (uint64_t left = 2 + strand.Below(4); left > 0; --left)
      transaction.Put(strand.Member(), strand.Value());
  } else {
    const ranges::RangeOptions options{strand.Below(4), strand.Below(2) == 0};
    checkers::StampedOperation read = Call(strand, OperationKind::kPastRead, "range");
    auto rows = strand.client.GetRange(strand.fiber, transaction, {"8", "9"}, options);
    if (!rows.ok()) return;
    if (options.reverse) std::reverse(rows->begin(), rows->end());
    const ranges::Span& covered = transaction.read_ranges().back();
    open->reads = read.reads = {{covered.begin, covered.end, StampedRows(*rows)}};
    Return(std::move(read), transaction.read_stamp());
    transaction.Append({ranges::Write::Op::kPutIfAbsent, strand.Member(), strand.Value()});
  }
  if (strand.Below(2) == 0) transaction.Put(strand.Key("r"), strand.Value());
  Commit(strand, *open);
}

void RangesSimClient::ScanInPages(Strand& strand) {
  checkers::StampedOperation scan = Call(strand, OperationKind::kFreshRead, "scan");
  ranges::v1::ScanRequest request;
  request.set_page_bytes(1 + strand.Below(300));
  edge::GrpcChannel channel(environment_.scheduler, environment_.network,
                            plan_.endpoints[strand.Below(endpoints_.count)]);
  const auto stream = channel.OpenStream(strand.fiber, ranges::kScanMethod,
                                         {strand.fiber.now() + Milliseconds(400)});
  if (!stream.ok() || !(*stream)->Write(strand.fiber, request.SerializeAsString())) return;
  (*stream)->EndWrites();
  scan.reads.emplace_back();
  ranges::v1::ScanResponse page;
  const MonoTime deadline = strand.fiber.now() + Milliseconds(500);
  for (std::string bytes; (*stream)->Read(strand.fiber, &bytes, deadline);) {
    CHECK(page.ParseFromString(bytes));
    for (const ranges::v1::Row& row : page.rows())
      scan.reads.back().rows.push_back({row.key(), row.value(), row.stamp()});
  }
  if ((*stream)->is_done() && (*stream)->status().ok()) Return(std::move(scan), page.read_stamp());
}

void RangesSimClient::ReadThePast(Strand& strand) {
  if (stamps_.empty()) return;
  const auto stamp = stamps_[strand.Below(stamps_.size())];
  Read(strand, {strand.Key("r"), strand.Key("c"), strand.Member()}, stamp);
}

void RangesSimClient::CommitStaleRead(Strand& strand) {
  std::optional<Open> open = Begin(strand);
  if (!open) return;
  if (stale_ && strand.fiber.now() - stale_since_ > 2 * history_.length) {
    Open late{ranges::Transaction(open->transaction.id(), stale_->transaction.read_stamp()),
              stale_->reads};
    late.transaction.NoteRead(late.reads.front().begin);
    late.transaction.Put(strand.Key("r"), strand.Value());
    stale_.reset();
    Commit(strand, late);
  } else if (!stale_) {
    const std::string key = strand.Key(absl::StrCat("x", strand.Unique()));
    open->transaction.Put(key, strand.Value());
    if (Commit(strand, *open) != Outcome::kOk) return;
    std::optional<Open> reader = Begin(strand);
    if (!reader || !Get(strand, *reader, key)) return;
    stale_ = reader;
    stale_since_ = strand.fiber.now();
    reader->transaction.Delete(key);
    Commit(strand, *reader);
  }
}

bool RangesSimClient::ReadAll(Fiber& fiber) {
  checkers::StampedOperation scan{.kind = OperationKind::kFreshRead,
                                  .name = "the last scan",
                                  .call = plan_.universe_ns(),
                                  .reads = {{}}};
  ranges::Stamp stamp = 0;
  std::vector<checkers::StampedRow>& rows = scan.reads.back().rows;
  const absl::Status status =
      ranges::Client(endpoints_, environment_.random)
          .Scan(fiber, {}, {}, 0, [&](const ranges::Rows& page) {
            stamp = page.read_stamp;
            std::ranges::copy(StampedRows(page.rows), std::back_inserter(rows));
          });
  if (!status.ok()) return false;
  ++history_.invoked;
  Return(std::move(scan), stamp);
  return true;
}

}  // namespace lockstep::system
