#include "workloads/cluster/serial/transactions.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"

namespace lockstep::serial {
namespace {

using ranges::Span;
using ranges::Stamp;
using system::SpanHas;

// For followers to apply a commit, and for an abort to release its locks.
constexpr Duration kAfterCommit = Milliseconds(4);

std::optional<Span> Clip(Span span, const Span& partition) {
  span.begin = std::max(span.begin, partition.begin);
  if (!SpanHas(span, span.begin) || !SpanHas(partition, span.begin)) return std::nullopt;
  if (!partition.end.empty() && SpanHas(span, partition.end)) span.end = partition.end;
  return span;
}

// The span from its first key that exists or that `part` writes.
std::optional<Span> FromFirstKey(const Span& span, const system::PartitionModel& model,
                                 const ranges::internal::Part& part) {
  std::set<std::string> keys;
  for (const ranges::Row& row : PlainRows(model.Rows(span, ranges::kNewest))) keys.insert(row.key);
  for (const v1::Write& write : part.writes()) {
    if (SpanHas(span, write.key())) keys.insert(write.key());
  }
  if (keys.empty()) return std::nullopt;
  return Span{*keys.begin(), span.end};
}

// Its share of the request. `merged` is its model if it was merged into the partition before it.
ranges::internal::Part PartIn(const Span& partition, const v1::CommitRequest& request,
                              const system::PartitionModel* merged) {
  ranges::internal::Part part;
  part.set_read_stamp(request.read_stamp());
  for (const std::string& key : request.read_keys()) {
    if (SpanHas(partition, key)) part.add_read_keys(key);
  }
  for (const v1::KeyRange& range : request.read_ranges()) {
    if (const auto piece = Clip(Span::Of(range), partition)) piece->CopyTo(*part.add_read_ranges());
  }
  for (const v1::Write& write : request.writes()) {
    const bool is_range = write.op() == v1::Write::DELETE_RANGE;
    auto piece = Clip({write.key(), is_range ? write.value() : write.key() + '\0'}, partition);
    // A range deletion writes the first key of each piece, even if that is absent. The cluster
    // begins no piece at a bound that is gone.
    if (piece && merged != nullptr && piece->begin != write.key())
      piece = FromFirstKey(*piece, *merged, part);
    if (!piece) continue;
    v1::Write& own = *part.add_writes() = write;
    own.set_key(piece->begin);
    if (is_range) own.set_value(piece->end);
  }
  return part;
}

}  // namespace

Transactions::Transactions(Rig& rig, const std::vector<std::string>& bounds)
    : rig_(rig), keys_{bounds.front(), bounds.back()} {
  for (size_t i = 1; i < bounds.size(); ++i) {
    partitions_.push_back({bounds[i - 1], bounds[i]});
    models_.emplace_back(ranges::Descriptor());
  }
  Begin();
}

std::vector<ranges::Row> Transactions::RowsOf(const Models& models, const Span& span,
                                              Stamp at) const {
  std::vector<ranges::Row> rows;
  for (size_t i = 0; i < models.size(); ++i) {
    std::ranges::copy_if(PlainRows(models[i].Rows(span, at)), std::back_inserter(rows),
                         [&](const ranges::Row& row) { return SpanHas(partitions_[i], row.key); });
  }
  return rows;
}

void Transactions::NoteBound(const std::string& key) {
  const auto parent =
      std::ranges::find_if(partitions_, [&](const Span& one) { return SpanHas(one, key); });
  if (parent->begin == key) {
    if (merged_bounds_.erase(key) == 0) merged_bounds_.insert(key);
    return;
  }
  const ptrdiff_t at = parent - partitions_.begin();
  const Span child{key, std::exchange(parent->end, key)};
  partitions_.insert(parent + 1, child);
  Models models;
  for (ptrdiff_t i = 0; i < std::ssize(partitions_); ++i)
    models.push_back(models_[static_cast<size_t>(i > at ? i - 1 : i)]);
  models_ = std::move(models);
}

Transactions::Prediction Transactions::Apply(Models& models, const v1::CommitRequest& request,
                                             Stamp stamp) const {
  using ranges::internal::Result;
  const std::string id = ranges::MakeId(stamp, 0);
  ranges::internal::Command resolve;
  resolve.mutable_conclude()->add_resolve()->set_id(id);
  resolve.mutable_conclude()->mutable_resolve(0)->set_stamp(stamp);
  resolve.mutable_conclude()->add_finish(id);
  Prediction prediction;
  prediction.response.set_stamp(stamp);
  for (size_t i = 0; i < models.size(); ++i) {
    ranges::internal::Command prepare;
    const bool is_merged = merged_bounds_.contains(partitions_[i].begin);
    *prepare.mutable_part() = PartIn(partitions_[i], request, is_merged ? &models[i] : nullptr);
    prepare.mutable_part()->set_id(id);
    prepare.mutable_part()->add_anchors("");
    const Result result = models[i].Apply(prepare, stamp);
    models[i].Apply(resolve, stamp);
    for (const v1::Row& row : result.rows())
      (*prediction.response.add_results() = row).set_stamp(stamp);
    if (result.code() == Result::CONFLICT)
      prediction.refusals.emplace(Code::kAborted, result.key());
    if (result.code() == Result::EXISTS)
      prediction.refusals.emplace(Code::kAlreadyExists, result.key());
    if (result.code() == Result::NOT_A_NUMBER)
      prediction.refusals.emplace(Code::kFailedPrecondition, result.key());
  }
  return prediction;
}

v1::BeginResponse Transactions::Begin() {
  auto begun = rig_.Ask<v1::BeginResponse>(ranges::kBeginMethod, v1::BeginRequest());
  rig_.Require(stamps_.empty() || begun.read_stamp() > stamps_.back(), "a timestamp went back");
  rig_.Require(ranges::StampOfId(begun.transaction_id()) == begun.read_stamp(),
               "an id has a wrong timestamp");
  stamps_.push_back(begun.read_stamp());
  return begun;
}

Stamp Transactions::PastStamp() {
  const int64_t newest = rig_.random.Chance(70) ? 4 : INT64_MAX;
  return stamps_.rbegin()[rig_.random.Below(std::min<int64_t>(newest, std::ssize(stamps_)))] -
         rig_.random.Below(2);
}

v1::CommitRequest Transactions::WriteInTwo() {
  v1::CommitRequest request;
  request.set_transaction_id(Begin().transaction_id());
  request.set_sent_once(true);
  request.add_writes()->set_key("a");
  v1::Write& count = *request.add_writes();
  count.set_op(v1::Write::ADD);
  count.set_key("f-count");
  count.set_value("1");
  return request;
}

v1::CommitResponse Transactions::NoteCommit(const v1::CommitRequest& request, Stamp stamp) {
  rig_.Require(stamp > stamps_.back(), "a commit has an old timestamp");
  stamps_.push_back(stamp);
  const Prediction prediction = Apply(models_, request, stamp);
  rig_.Require(prediction.refusals.empty(), "a commit should have been refused");
  rig_.fiber.SleepFor(kAfterCommit);
  return prediction.response;
}

edge::GrpcResult Transactions::Send(const v1::CommitRequest& request) {
  edge::GrpcResult result = rig_.Call(ranges::kCommitMethod, request);
  if (v1::CommitResponse response; result.ok() && response.ParseFromString(result.response)) {
    rig_.Require(NoteCommit(request, response.stamp()).SerializeAsString() == result.response,
                 "a commit has wrong results");
    return result;
  }
  Models trial = models_;
  const auto explains = [&](const auto& refusal) {
    // A user does not learn a key that she may not read.
    const bool is_hidden =
        rig_.metadata.Find("token") && absl::StrContains(result.message, "the key (hidden)");
    return refusal.first == result.code &&
           (is_hidden ||
            absl::StrContains(result.message, absl::CHexEscape(refusal.second) + "\" "));
  };
  rig_.Require(std::ranges::any_of(Apply(trial, request, stamps_.back() + 1).refusals, explains),
               "a commit was refused without cause");
  rig_.fiber.SleepFor(kAfterCommit);
  return result;
}

Stamp Transactions::ExpectOutcome(const v1::CommitRequest& request,
                                  v1::OutcomeResponse::Outcome outcome) {
  v1::OutcomeRequest question;
  question.set_transaction_id(request.transaction_id());
  question.set_key(rig_.random.Pick(request.writes()).key());
  const auto answer = rig_.Ask<v1::OutcomeResponse>(ranges::kOutcomeMethod, question);
  rig_.Require(answer.outcome() == outcome, "a transaction has a wrong outcome");
  return answer.stamp();
}

void Transactions::Commit() {
  auto& random = rig_.random;
  v1::CommitRequest request;
  if (random.Chance(70)) request.set_transaction_id(Begin().transaction_id());
  request.set_sent_once(random.Chance(50));
  if (random.Chance(50)) {
    request.set_read_stamp(PastStamp());
    while (random.Chance(50)) request.add_read_keys(random.Key(keys_));
    while (random.Chance(40)) random.Range({}).CopyTo(*request.add_read_ranges());
  }
  while (request.writes().empty() || random.Chance(50)) *request.add_writes() = random.Write(keys_);
  const MonoTime began = rig_.fiber.now();
  const edge::GrpcResult result = Send(request);
  // It takes three rounds if it meets the locks of the commit before it.
  rig_.Require(rig_.fiber.now() - began < 2 * kPromptly, "a commit waited without cause");
  if (request.transaction_id().empty() || random.Chance(40)) return;
  rig_.ChooseNode();
  if (random.Chance(20)) rig_.fiber.SleepFor(Milliseconds(random.Below(150)));
  if (request.sent_once()) {
    const Stamp stamp = ExpectOutcome(
        request, result.ok() ? v1::OutcomeResponse::COMMITTED : v1::OutcomeResponse::NEVER);
    rig_.Require(stamp == (result.ok() ? stamps_.back() : 0), "an outcome has a wrong timestamp");
  } else {
    const auto again =
        rig_.Expect(ranges::kCommitMethod, request, result.ok() ? Code::kOk : Code::kAborted,
                    result.ok() ? "" : "given up");
    rig_.Require(again.response == result.response, "a repeated commit has another answer");
  }
}

Stamp Transactions::CheckReadStamp(Stamp asked, Stamp told) {
  rig_.Require(asked == 0 || asked == told, "a read has another timestamp than its request");
  return asked == 0 ? ranges::kNewest : asked;
}

void Transactions::CheckPage(const v1::RangeRead& range, const v1::RangeRows& page, Stamp at) {
  std::vector<ranges::Row> rows = PlainRows(page.rows());
  if (range.reverse()) std::ranges::reverse(rows);
  rig_.Require(range.limit() == 0 || rows.size() <= range.limit(), "a page exceeds its limit");
  const Span whole = Span::Of(range.range());
  if (page.has_rest()) {
    const Span rest = Span::Of(page.rest());
    rig_.Require(
        rest != whole && (range.reverse() ? rest.begin == whole.begin : rest.end == whole.end),
        "a page has a wrong rest");
    const bool has_small_pages = rig_.machine().process().world().rates().small_limits_percent > 0;
    rig_.Require(has_small_pages || (!rows.empty() && rows.size() == range.limit()),
                 "a page ends early");
    const auto unread = Rows(rest, at);
    rows.insert(range.reverse() ? rows.begin() : rows.end(), unread.begin(), unread.end());
  }
  rig_.Require(rows == Rows(whole, at), "a page has wrong rows");
}

void Transactions::Read() {
  auto& random = rig_.random;
  v1::ReadRequest request;
  if (random.Chance(40)) request.set_read_stamp(PastStamp());
  while (random.Chance(60)) request.add_keys(random.Key(keys_));
  while (random.Chance(45)) {
    v1::RangeRead& range = *request.add_ranges();
    (random.Chance(5) ? Span{"c", "c"} : random.Range({})).CopyTo(*range.mutable_range());
    range.set_limit(random.Next() % 4);
    range.set_reverse(random.Chance(50));
  }
  const MonoTime began = rig_.fiber.now();
  const auto response = rig_.Ask<v1::ReadResponse>(ranges::kReadMethod, request);
  rig_.Require(rig_.fiber.now() - began < 2 * kPromptly, "a read waited without cause");
  rig_.Require(response.ranges_size() == request.ranges_size(), "a read lacks a range");
  for (const Stamp at :
       {CheckReadStamp(request.read_stamp(), response.read_stamp()), response.read_stamp()}) {
    std::vector<ranges::Row> rows = Rows({}, at);
    std::erase_if(rows, [&](const ranges::Row& row) {
      return std::ranges::count(request.keys(), row.key) == 0;
    });
    rig_.Require(rows == PlainRows(response.rows()), "a read has wrong rows");
    for (int i = 0; i < request.ranges_size(); ++i)
      CheckPage(request.ranges(i), response.ranges(i), at);
  }
}

void Transactions::Scan() {
  v1::ScanRequest request;
  const Span span = rig_.random.Range({});
  span.CopyTo(*request.mutable_range());
  if (rig_.random.Chance(50)) request.set_read_stamp(PastStamp());
  if (rig_.random.Chance(70)) request.set_page_bytes(rig_.random.Next() % 50);
  std::vector<ranges::Row> rows;
  Stamp stamp = request.read_stamp();
  for (const std::string& message : rig_.Stream(ranges::kScanMethod, request.SerializeAsString())) {
    v1::ScanResponse page;
    CHECK(page.ParseFromString(message));
    CheckReadStamp(std::exchange(stamp, page.read_stamp()), page.read_stamp());
    size_t bytes = 0;
    for (const v1::Row& row : page.rows()) {
      rig_.Require(request.page_bytes() == 0 || bytes < request.page_bytes(),
                   "a page of a scan is too large");
      bytes += row.ByteSizeLong();
      rows.push_back({row.key(), row.value(), row.stamp()});
    }
    const size_t unread = page.has_rest() ? Rows(Span::Of(page.rest()), stamp).size() : 0;
    rig_.Require(rows.size() + unread == Rows(span, stamp).size(), "a scan has a wrong rest");
  }
  rig_.Require(stamp != 0 && rows == Rows(span, CheckReadStamp(request.read_stamp(), stamp)),
               "a scan has wrong rows");
}

}  // namespace lockstep::serial
