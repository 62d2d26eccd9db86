#include "workloads/cluster/partition/partition_model.h"

#include <algorithm>

#include "absl/numeric/int128.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "framework/base/bytes.h"

namespace lockstep::system {
namespace {

using ranges::Span;
using ranges::Stamp;
using ranges::StampOfId;
using ranges::internal::Result;
using ranges::v1::Write;

Result Coded(Result::Code code, const std::string& key = "", const std::string& other = "") {
  Result result;
  result.set_code(code);
  result.set_key(key);
  result.set_other(other);
  return result;
}

Result Stamped(Result::Code code, Stamp stamp) {
  Result result = Coded(code);
  result.set_stamp(stamp);
  return result;
}

bool LiesIn(const Span& inner, const Span& outer) {
  if (inner.begin < outer.begin) return false;
  return outer.end.empty() || (!inner.end.empty() && inner.end <= outer.end);
}

std::optional<std::string> Counted(const Write& write, const std::optional<std::string>& old) {
  int64_t operand = 0;
  int64_t before = 0;
  if (!absl::SimpleAtoi(write.value(), &operand)) return std::nullopt;
  if (!old) return std::to_string(operand);
  if (old->starts_with('+') || !absl::SimpleAtoi(*old, &before)) return std::nullopt;
  if (write.op() == Write::MAX) return std::to_string(std::max(before, operand));
  const absl::int128 sum = absl::int128(before) + operand;
  if (sum < INT64_MIN || sum > INT64_MAX) return std::nullopt;
  return std::to_string(before + operand);
}

std::string RowKey(const std::string& key, const std::string& suffix) {
  const std::string zero(1, '\0');
  return absl::StrReplaceAll(key, {{zero, zero + '\xff'}}) + zero + '\1' + suffix;
}

size_t ChargedBytes(const ranges::v1::Row& row) {
  return row.key().size() + row.value().size() + 16;
}

}  // namespace

// ---- Commands

Result PartitionModel::Apply(const ranges::internal::Command& command, Stamp time) {
  ++head_.index;
  head_.time = time;
  std::erase_if(optimistic_, [&](const auto& lock) {
    return StampOfId(lock.first) + descriptor_.lifetime.count() < time;
  });
  if (command.has_expand()) return Expand();
  if (command.has_part()) return ApplyPart(command.part());
  if (command.has_settle()) return Settle(command.settle().id(), command.settle().key());
  if (command.has_sweep()) return Sweep(command.sweep());
  Conclude(command.conclude());
  return Coded(command.has_conclude() ? Result::DONE : Result::MALFORMED);
}

Result PartitionModel::ApplyPart(const Part& part) {
  Draft draft;
  draft.allows_large_ranges = part.allows_large_ranges();
  for (const std::string& key : part.read_keys()) draft.reads.push_back(OnlyKey(key));
  for (const auto& range : part.read_ranges()) draft.reads.push_back({range.begin(), range.end()});
  draft.guarded = draft.reads;
  for (const Write& write : part.writes()) {
    if (write.op() == Write::DELETE_RANGE) draft.guarded.push_back({write.key(), write.value()});
  }
  if (Refusal refusal = CheckForm(part, draft)) return *refusal;
  if (Refusal earlier = FindEarlierOutcome(part)) return *earlier;
  Result result = Execute(part, draft);
  if (result.code() == Result::UNVALIDATED) TakeOptimisticLock(part);
  result.set_stamp(head_.time);
  return result;
}

PartitionModel::Refusal PartitionModel::CheckForm(const Part& part, const Draft& draft) const {
  const auto is_bad = [](const Write& write) {
    return write.op() > Write::DELETE_RANGE || write.key().size() > ranges::kKeyBytesMax;
  };
  if (part.id().size() != ranges::kIdBytes || StampOfId(part.id()) < 0 ||
      StampOfId(part.id()) > head_.time || (part.anchors().empty() && part.writes().empty()) ||
      std::ranges::any_of(part.writes(), is_bad)) {
    return Coded(Result::MALFORMED);
  }
  std::vector<std::string> keys(part.anchors().empty() ? 0 : 1, part.anchor());
  keys.insert(keys.end(), part.read_keys().begin(), part.read_keys().end());
  for (const Write& write : part.writes()) keys.push_back(write.key());
  for (const std::string& key : keys) {
    if (!SpanHas(descriptor_.range, key)) return Moved(key);
  }
  for (const Span& span : draft.guarded) {
    if (!SpanHas(span, span.begin) || !LiesIn(span, descriptor_.range)) return Moved(span.begin);
  }
  return std::nullopt;
}

PartitionModel::Refusal PartitionModel::FindEarlierOutcome(const Part& part) const {
  const std::string& id = part.id();
  if (Refusal vote = VoteOf(id)) return vote;
  for (const ranges::Tombstone& one : tombstones_) {
    if (one.id == id) return Stamped(Result::COMMITTED, one.stamp);
  }
  const bool is_alone = part.anchors().empty();
  const auto known = is_alone ? WriteOf(part.writes(0).key(), id) : RecordOf(part.anchor(), id);
  if (known > 0) return Stamped(Result::COMMITTED, *known);
  if (known == 0) return Coded(Result::ABORTED, part.anchor());
  for (const Write& write : part.writes()) {
    if (RecordOf(write.key(), id) == 0) return Coded(Result::ABORTED, write.key());
  }
  return std::nullopt;
}

PartitionModel::Refusal PartitionModel::CheckReads(const Part& part, Draft& draft) const {
  if (!draft.reads.empty() && part.read_stamp() < head_.horizon) return Coded(Result::TOO_OLD);
  for (const Span& span : draft.guarded) {
    if (Refusal lock = Writer(span)) return lock;
  }
  int position = 0;
  for (const Span& span : draft.reads) {
    // Only ranges count towards the limit, and only if the partition has changed.
    const bool counts = position++ >= part.read_keys_size() && head_.changed > part.read_stamp();
    if (counts && HasOptimisticLock(part, part.validated_at())) break;
    for (const std::string& key : Keys(span)) {
      if (counts && draft.allows_large_ranges && draft.visited == keys_per_entry)
        return Coded(Result::UNVALIDATED);
      if (counts && ++draft.visited > ranges::kCheckedKeysMax) return Coded(Result::TOO_LARGE, key);
      const auto [stamp, version] = VersionAt(key);
      if (stamp > part.read_stamp()) return Coded(Result::CONFLICT, key, version.id);
    }
  }
  return std::nullopt;
}

PartitionModel::Refusal PartitionModel::Evaluate(const Write& write, Draft& draft) const {
  const std::string& key = write.key();
  if (Refusal lock = Writer(OnlyKey(key))) return lock;
  const auto covers = [&](const Span& span) { return SpanHas(span, key); };
  if (!draft.writes.contains(key) && versions_.contains(key) &&
      std::ranges::none_of(draft.tombstones, covers)) {
    draft.writes[key] = VersionAt(key).second.value;
  }
  std::optional<std::string>& value = draft.writes[key];
  if (write.op() == Write::PUT_IF_ABSENT && value) return Coded(Result::EXISTS, key);
  if (write.op() == Write::ADD || write.op() == Write::MAX) {
    draft.counters.insert(key);
    value = Counted(write, value);
    return value ? Refusal() : Coded(Result::NOT_A_NUMBER, key);
  }
  value = write.op() == Write::DELETE ? std::nullopt : std::optional(write.value());
  if (write.op() != Write::DELETE_RANGE) return std::nullopt;
  const Span span{key, write.value()};
  for (auto& [own, written] : draft.writes) {
    if (SpanHas(span, own)) written.reset();
  }
  if (draft.allows_large_ranges) {
    DeleteLargeRange(span, draft);
    return std::nullopt;
  }
  for (const std::string& stored : Keys(span)) {
    if (VersionAt(stored).second.value) draft.writes[stored].reset();
    if (++draft.visited > ranges::kCheckedKeysMax ||
        draft.writes.size() > ranges::kTransactionKeysMax) {
      return Coded(Result::TOO_LARGE, stored);
    }
  }
  return std::nullopt;
}

Result PartitionModel::Execute(const Part& part, Draft& draft) {
  if (StampOfId(part.id()) + descriptor_.lifetime.count() < head_.time)
    return Coded(Result::TOO_OLD);
  if (Refusal refusal = CheckReads(part, draft)) return *refusal;
  for (const Write& write : part.writes()) {
    if (Refusal refusal = Evaluate(write, draft)) return *refusal;
  }
  if (Refusal lock = ReaderOfTombstones(draft)) return *lock;
  for (const auto& [key, value] : draft.writes) {
    if (Refusal lock = Reader(key)) return *lock;
  }
  if (part.anchors().empty()) {
    Commit(part.id(), draft.writes, head_.time);
  } else if (locks() + draft.writes.size() + draft.guarded.size() > ranges::kOpenLocksMax) {
    return Coded(Result::TOO_MANY_LOCKS);
  } else {
    Prepare(part, draft);
  }
  AcceptLargeRanges(part, draft);
  Result result = Coded(part.anchors().empty() ? Result::DONE : Result::VOTED);
  for (const std::string& key : draft.counters) {
    if (!draft.writes.at(key)) continue;
    ranges::v1::Row& row = *result.add_rows();
    row.set_key(key);
    row.set_value(*draft.writes.at(key));
  }
  return result;
}

void PartitionModel::Prepare(const Part& part, const Draft& draft) {
  Prepared& own = prepared_[part.id()];
  own.vote = {part.anchor(), head_.time, false, {part.anchors().begin(), part.anchors().end()}};
  own.writes = draft.writes;
  for (const Span& span : draft.guarded) {
    if (span == OnlyKey(span.begin) && own.writes.contains(span.begin)) continue;
    std::string& end = own.reads.emplace(span.begin, span.end).first->second;
    if (LiesIn({span.begin, end}, span)) end = span.end;
  }
}

Result PartitionModel::Settle(const std::string& id, const std::string& key) {
  if (id.size() != ranges::kIdBytes) return Coded(Result::MALFORMED);
  if (!SpanHas(descriptor_.range, key)) return Moved("");
  if (Refusal vote = VoteOf(id)) return *vote;
  if (const auto known = RecordOf(key, id) ? RecordOf(key, id) : WriteOf(key, id)) {
    return Stamped(*known == 0 ? Result::ABORTED : Result::COMMITTED, *known);
  }
  if (StampOfId(id) <= head_.horizon) return Coded(Result::TOO_OLD);
  Record(key, id, 0);
  return Coded(Result::ABORTED);
}

void PartitionModel::Conclude(const ranges::internal::Conclude& conclude) {
  for (const auto& one : conclude.resolve()) {
    const auto found = prepared_.find(one.id());
    if (found == prepared_.end() || found->second.vote.is_committed) continue;
    Prepared& own = found->second;
    if (one.stamp() == 0) {
      Record(own.vote.anchor, one.id(), 0);
      ResolveTombstones(one.id(), 0);
      prepared_.erase(found);
    } else if (own.vote.stamp <= one.stamp() && one.stamp() <= head_.time) {
      Commit(one.id(), own.writes, one.stamp());
      ResolveTombstones(one.id(), one.stamp());
      own = {{own.vote.anchor, one.stamp(), true, own.vote.anchors}};
    }
  }
  for (const std::string& id : conclude.finish()) {
    const auto found = prepared_.find(id);
    if (found == prepared_.end() || !found->second.vote.is_committed) continue;
    Record(found->second.vote.anchor, id, found->second.vote.stamp);
    prepared_.erase(found);
  }
}

Result PartitionModel::Sweep(const ranges::internal::Sweep& sweep) {
  const Stamp allowed = std::min(sweep.horizon(), head_.time - 2 * descriptor_.lifetime.count());
  head_.horizon = std::max(head_.horizon, allowed);
  std::erase_if(records_, [&](const auto& record) {
    const auto& [key, id] = record.first;
    return StampOfId(id) <= head_.horizon &&
           std::ranges::count(sweep.records(), RowKey(key, 'v' + id)) > 0;
  });
  size_t dropped = 0;
  for (const std::string& key : sweep.keys()) {
    if (!versions_.contains(key) || versions_.at(key).begin()->first > head_.horizon) continue;
    auto& history = versions_.at(key);
    const auto visible = std::prev(history.upper_bound(head_.horizon));
    while (visible != history.begin()) {
      if (dropped++ == rows_per_sweep) return Coded(Result::MORE);
      history.erase(std::prev(visible));
    }
    if (!visible->second.value) history.erase(visible);
    if (history.empty()) versions_.erase(key);
  }
  if (sweep.ends_pass()) head_.swept = std::max(head_.swept, allowed);
  return Coded(Result::DONE);
}

void PartitionModel::Commit(const std::string& id, const ranges::Changes& writes, Stamp stamp) {
  for (const auto& [key, value] : writes) versions_[key][stamp] = {id, value};
  head_.changed = head_.time;
}

void PartitionModel::Record(const std::string& key, const std::string& id, Stamp stamp) {
  records_[{key, id}] = stamp;
  head_.changed = head_.time;
  if (stamp == 0) head_.refused = std::max(head_.refused, StampOfId(id));
}

// ---- Queries

ranges::internal::Answer PartitionModel::Query(const ranges::internal::Query& query) const {
  if (query.has_read()) return Read(query.read());
  if (query.has_validate()) return Validate(query.validate());
  ranges::internal::Answer answer;
  if (query.has_vote_of())
    *answer.mutable_result() = VoteOf(query.vote_of()).value_or(Coded(Result::DONE));
  if (query.has_vote_of() && prepared_.contains(query.vote_of()))
    answer.mutable_result()->set_key(prepared_.at(query.vote_of()).vote.anchor);
  if (!query.has_facts()) return answer;
  ranges::internal::Facts& facts = *answer.mutable_facts();
  facts.set_locks(locks());
  descriptor_.range.CopyTo(*facts.mutable_stored());
  facts.set_time(head_.time);
  facts.set_unfinished_votes(prepared_.size());
  facts.set_tombstones(static_cast<uint64_t>(
      std::ranges::count(tombstones_, true, &ranges::Tombstone::is_committed)));
  facts.set_has_unswept(head_.changed > head_.swept);
  for (const auto& [id, own] : prepared_) {
    if (std::cmp_less(facts.votes_size(), query.facts())) facts.add_votes(id);
  }
  return answer;
}

ranges::internal::Answer PartitionModel::Read(const ranges::internal::Query::Read& read) const {
  std::vector<Span> spans;
  if (read.has_range()) spans.push_back(Span::Of(read.range().range()));
  for (const std::string& key : read.keys()) spans.push_back(OnlyKey(key));
  Refusal refusal;
  if (read.stamp() < head_.horizon) refusal = Stamped(Result::TOO_OLD, head_.horizon);
  for (const Span& span : spans) {
    if (!LiesIn(span, descriptor_.range)) refusal = Moved("");
    if (!refusal) refusal = Writer(span, read.stamp());
  }
  ranges::internal::Answer answer;
  Result& result = *answer.mutable_result() = refusal.value_or(Stamped(Result::DONE, head_.time));
  if (refusal) return answer;
  if (read.has_range()) ReadPage(read, answer);
  size_t bytes = 0;
  for (const std::string& key : read.keys()) {
    for (const auto& row : Rows(OnlyKey(key), read.stamp()))
      bytes += ChargedBytes(*result.add_rows() = row);
  }
  if (bytes > read.bytes_max()) result = Coded(Result::TOO_LARGE);
  return answer;
}

void PartitionModel::ReadPage(const ranges::internal::Query::Read& read,
                              ranges::internal::Answer& answer) const {
  const ranges::v1::RangeRead& range = read.range();
  std::vector<std::string> keys = Keys(Span::Of(range.range()));
  if (range.reverse()) std::ranges::reverse(keys);
  Result& result = *answer.mutable_result();
  size_t bytes = 0;
  size_t visited = 0;
  for (const std::string& key : keys) {
    const bool is_full =
        bytes >= read.bytes_max() || std::cmp_equal(result.rows_size(), range.limit());
    if ((is_full && bytes > 0) || visited++ == keys_per_read) {
      ranges::v1::KeyRange& rest = *answer.mutable_rest() = range.range();
      return range.reverse() ? rest.set_end(key + '\0') : rest.set_begin(key);
    }
    for (const auto& row : Rows(OnlyKey(key), read.stamp()))
      bytes += ChargedBytes(*result.add_rows() = row);
  }
}

std::vector<std::string> PartitionModel::Keys(const Span& span) const {
  std::vector<std::string> keys;
  for (auto at = versions_.lower_bound(span.begin);
       at != versions_.end() && SpanHas(span, at->first); ++at) {
    keys.push_back(at->first);
  }
  return keys;
}

std::vector<ranges::v1::Row> PartitionModel::Rows(const Span& span, Stamp at) const {
  std::vector<ranges::v1::Row> rows;
  for (const std::string& key : Keys(span)) {
    if (versions_.at(key).begin()->first > at) continue;
    const auto [stamp, version] = VersionAt(key, at);
    if (!version.value) continue;
    rows.emplace_back().set_key(key);
    rows.back().set_value(*version.value);
    rows.back().set_stamp(stamp);
  }
  return rows;
}

PartitionModel::Refusal PartitionModel::Writer(const Span& span, Stamp at) const {
  Refusal first;
  for (const auto& [id, own] : prepared_) {
    for (const auto& [key, value] : own.writes) {
      if (own.vote.stamp > at || !SpanHas(span, key)) continue;
      if (!first || key < first->key()) first = Coded(Result::LOCKED, key, id);
    }
  }
  for (const ranges::Tombstone& one : tombstones_) {
    if (first || one.is_committed || one.stamp > at || !SpansMeet(span, one.span)) continue;
    first = Coded(Result::LOCKED, std::max(span.begin, one.span.begin), one.id);
  }
  return first;
}

// Names the oldest reader of just this key, or else the oldest reader of a range.
PartitionModel::Refusal PartitionModel::Reader(const std::string& key) const {
  Refusal of_range;
  for (const auto& [id, own] : prepared_) {
    for (const auto& [begin, end] : own.reads) {
      if (Span{begin, end} == OnlyKey(key)) return Coded(Result::LOCKED, key, id);
      if (!of_range && SpanHas({begin, end}, key)) of_range = Coded(Result::LOCKED, key, id);
    }
  }
  return of_range;
}

PartitionModel::Refusal PartitionModel::VoteOf(const std::string& id) const {
  if (!prepared_.contains(id)) return std::nullopt;
  const ranges::Vote& vote = prepared_.at(id).vote;
  Result result = Stamped(vote.is_committed ? Result::COMMITTED : Result::VOTED, vote.stamp);
  for (const std::string& anchor : vote.anchors) result.add_anchors(anchor);
  return result;
}

Result PartitionModel::Moved(const std::string& key) const {
  Result result = Coded(Result::MOVED, key);
  result.mutable_range()->set_begin(descriptor_.range.begin);
  result.mutable_range()->set_end(descriptor_.range.end);
  return result;
}

std::optional<Stamp> PartitionModel::RecordOf(const std::string& key, const std::string& id) const {
  const auto found = records_.find({key, id});
  return found == records_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Stamp> PartitionModel::WriteOf(const std::string& key, const std::string& id) const {
  if (!versions_.contains(key)) return std::nullopt;
  for (const auto& [stamp, version] : versions_.at(key)) {
    if (version.id == id) return stamp;
  }
  return std::nullopt;
}

size_t PartitionModel::locks() const {
  size_t count = 0;
  for (const auto& [id, own] : prepared_) count += own.writes.size() + own.reads.size();
  return count;
}

bool PartitionModel::HasGarbage(Stamp horizon) const {
  for (const auto& [key, history] : versions_) {
    const auto old = std::distance(history.begin(), history.upper_bound(horizon));
    if (old > (history.begin()->second.value ? 1 : 0)) return true;
  }
  return std::ranges::any_of(
      records_, [&](const auto& record) { return StampOfId(record.first.second) <= horizon; });
}

std::set<std::string> PartitionModel::RowKeys(machine::Column column) const {
  std::set<std::string> keys;
  if (column == ranges::kVersions) {
    for (const auto& [key, history] : versions_) {
      for (const auto& [stamp, version] : history)
        keys.insert(RowKey(key, base::BigEndian64(~static_cast<uint64_t>(stamp))));
    }
  } else if (column == ranges::kRecords) {
    for (const auto& [place, stamp] : records_)
      keys.insert(RowKey(place.first, 'v' + place.second));
  } else {
    for (const auto& one : tombstones_) keys.insert(RowKey(one.span.begin, 't' + one.id));
    for (const auto& [id, lock] : optimistic_) keys.insert(RowKey(lock.spans[0].begin, 'o' + id));
    for (const auto& [id, own] : prepared_) {
      keys.insert(RowKey(own.vote.anchor, 'v' + id));
      for (const auto& [key, value] : own.writes) keys.insert(RowKey(key, "l"));
      for (const auto& [begin, end] : own.reads) keys.insert(RowKey(begin, 'r' + id));
    }
  }
  return keys;
}

}  // namespace lockstep::system
