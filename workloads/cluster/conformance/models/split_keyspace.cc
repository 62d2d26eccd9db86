#include "workloads/cluster/conformance/models/split_keyspace.h"

#include <algorithm>

#include "kv/cluster/repair/open_rows.h"
#include "workloads/cluster/conformance/steps.h"

namespace lockstep::mixed {
namespace {

bool LiesWithin(const ranges::Span& inner, const ranges::Span& outer) {
  return system::SpanHas(outer, inner.begin) &&
         (outer.end.empty() || (!inner.end.empty() && inner.end <= outer.end));
}

}  // namespace

SplitKeyspace::SplitKeyspace(Script& its_script)
    : script(its_script), lifetime_(script.OneOf({8, 40, 200})) {
  for (size_t i = 0; i < owners.size(); ++i)
    owners[i] = NewOwner(GroupId(3 + i), i == 0 ? Span() : Span::None());
}

SplitKeyspace::Owner SplitKeyspace::NewOwner(GroupId group, const Span& range) {
  return {group, range,
          std::make_unique<LonePartition>(script,
                                          ranges::Descriptor{range, 1, Nanoseconds(lifetime_)})};
}

SplitKeyspace::Owner& SplitKeyspace::OwnerOf(const std::string& key) {
  for (Owner& owner : owners) {
    if (system::SpanHas(owner.range, key)) return owner;
  }
  return PickFrom(script, owners);
}

SplitKeyspace::Result SplitKeyspace::Apply(Owner& owner, const ranges::internal::Command& command) {
  if (!command.has_transfer()) ++owner.journaled;
  return owner.replica->Apply(command, ++now);
}

ranges::Stamp SplitKeyspace::Past() {
  const Owner& any = PickFrom(script, owners);
  const Stamp written = finished_.empty() ? now : PickFrom(script, finished_).commit;
  const Stamp near =
      script.OneOf({now, now - script.Between(0, 20), written, any.horizon, any.resized_at});
  return std::clamp<Stamp>(near + script.Between(-1, 1), 1, now);
}

std::string SplitKeyspace::NewId() {
  return ranges::MakeId(script.Chance(75) ? now : Past(), static_cast<uint64_t>(now));
}

bool SplitKeyspace::IsLocked(const Span& span, Stamp at) const {
  return std::ranges::any_of(unfinished, [&](const Transaction& one) {
    return one.locked_at != 0 && one.locked_at <= at && system::SpanHas(span, one.key);
  });
}

ranges::internal::Part SplitKeyspace::DrawPart() {
  ranges::internal::Part part;
  part.set_id(NewId());
  part.set_sent_once(script.Chance(50));
  part.set_allows_large_ranges(true);
  const bool is_prepared = script.Chance(12);
  do {
    using Op = ranges::v1::Write;
    Op& write = *part.add_writes();
    write.set_key(Requests().Key({}));
    write.set_op(script.Chance(80) ? Op::PUT : Op::DELETE);
    write.set_value(absl::StrCat(now));
    if (is_prepared || script.Chance(88)) continue;
    write.set_op(Op::DELETE_RANGE);
    write.set_value(OwnerOf(write.key()).range.end);
  } while (!is_prepared && script.Chance(30));
  if (!is_prepared) return part;
  part.set_anchor(part.writes(0).key());
  part.add_anchors(part.anchor());
  // That participant never prepares, so the transaction aborts.
  if (script.Chance(30)) part.add_anchors("other");
  return part;
}

SplitKeyspace::Result::Code SplitKeyspace::Predict(const Owner& owner,
                                                   const ranges::internal::Part& part) const {
  bool is_locked = false;
  for (const ranges::v1::Write& write : part.writes()) {
    const Span span = KeyHistory::SpanOf(write);
    if (!LiesWithin(span, owner.range) || !system::SpanHas(span, span.begin)) return Result::MOVED;
    is_locked |= IsLocked(span, now);
  }
  const Stamp begun = ranges::StampOfId(part.id());
  const bool is_alone = part.anchors().empty();
  if (part.epoch() != owner.epoch && !(is_alone && part.sent_once())) return Result::MOVED;
  if (!part.sent_once() && begun < owner.resized_at) return Result::RESIZED;
  if (owner.is_exporting && now < owner.frozen_until) return Result::FROZEN;
  if (std::ranges::count(finished_, part.id(), &Transaction::id) > 0) return Result::ABORTED;
  if (now > begun + lifetime_ || begun <= owner.repaired_at) return Result::TOO_OLD;
  if (is_locked) return Result::LOCKED;
  return is_alone ? Result::DONE : Result::VOTED;
}

void SplitKeyspace::Write() {
  ranges::internal::Command command;
  ranges::internal::Part& part = *command.mutable_part() = DrawPart();
  if (!finished_.empty() && script.Chance(30)) {
    // It arrives after it was given up, perhaps at the next owner of its key.
    const Transaction& late = PickFrom(script, finished_);
    if (late.commit == 0 && ranges::StampOfId(late.id) + 2 * lifetime_ > now) {
      part.set_id(late.id);
      part.mutable_writes(0)->set_key(late.key);
      part.clear_anchors();
    }
  }
  const std::string& key = part.writes(0).key();
  Owner& owner = script.Chance(95) ? OwnerOf(key) : PickFrom(script, owners);
  part.set_epoch(script.Chance(92) ? owner.epoch : 1 + script.Below(owner.epoch + 1));
  const Result::Code code = Apply(owner, command).code();
  const Result::Code expected = Predict(owner, part);
  // A repair raises the horizon, and a sweep may then have taken the record.
  if (expected == Result::ABORTED && code == Result::TOO_OLD &&
      ranges::StampOfId(part.id()) <= owner.horizon)
    return;
  script.Expect(code, expected);
  if (code != Result::DONE && code != Result::VOTED) return;
  const bool commits = part.anchors_size() < 2;
  if (commits) history.Commit(part.writes(), now);
  (code == Result::DONE ? finished_ : unfinished)
      .push_back({part.id(), key, commits ? now : 0, now});
}

void SplitKeyspace::Conclude() {
  if (unfinished.empty()) return;
  const auto one = unfinished.begin() + script.Between(0, std::ssize(unfinished) - 1);
  ranges::internal::Command command;
  auto& resolution = *command.mutable_conclude()->add_resolve();
  resolution.set_id(one->id);
  resolution.set_stamp(one->commit);
  const bool finishes = one->commit == 0 || script.Chance(60);
  if (finishes) command.mutable_conclude()->add_finish(one->id);
  script.Expect(Apply(OwnerOf(one->key), command).code(), Result::DONE);
  one->locked_at = 0;
  if (!finishes) return;
  finished_.push_back(*one);
  unfinished.erase(one);
}

void SplitKeyspace::AskOutcome() {
  const bool is_new = finished_.empty() || script.Chance(30);
  const Transaction asked =
      is_new ? Transaction{NewId(), Requests().Key({})} : PickFrom(script, finished_);
  ranges::internal::Command command;
  command.mutable_settle()->set_id(asked.id);
  command.mutable_settle()->set_key(asked.key);
  Owner& owner = OwnerOf(asked.key);
  const Result result = Apply(owner, command);
  if (!system::SpanHas(owner.range, asked.key)) return script.Expect(result.code(), Result::MOVED);
  if (result.code() == Result::TOO_OLD && ranges::StampOfId(asked.id) <= owner.horizon) return;
  script.Expect(result.code(), asked.commit == 0 ? Result::ABORTED : Result::COMMITTED);
  script.Expect(result.stamp(), asked.commit);
  if (is_new) finished_.push_back(asked);
}

void SplitKeyspace::Compare(Owner& owner, const Span& span, Stamp at, Stamp after) {
  const auto [code, found] = owner.replica->ReadAll(span, at, after);
  if (!LiesWithin(span, owner.range)) return script.Expect(code, Result::MOVED);
  if (at < owner.horizon) return script.Expect(code, Result::TOO_OLD);
  if (IsLocked(span, at)) return script.Expect(code, Result::LOCKED);
  if (code == Result::TOO_OLD && after != 0 && after < owner.horizon) return;
  script.Expect(code, Result::DONE);
  script.Require(found == (after == 0 ? history.Rows(span, at) : history.Changes(span, after, at)),
                 after == 0 ? "the rows of the history" : "the changes of the history");
}

void SplitKeyspace::Read() {
  Span span = Requests().Range({});
  Owner& owner = OwnerOf(span.begin);
  if (!owner.range.is_empty() && script.Chance(60)) span = owner.range;
  const Stamp at = script.Chance(50) ? now : Past();
  Compare(owner, span, at, script.Chance(60) ? std::min(at, Past()) : 0);
}

void SplitKeyspace::Measure() {
  Owner& owner = PickFrom(script, owners);
  const auto rows = script.ValueOf(
      owner.replica->rows().Snapshot()->ReadRows(script.fiber(), ranges::kVersions, "", SIZE_MAX));
  std::map<std::string, size_t> left;  // bytes by key
  for (const machine::Row& row : rows) {
    const std::string key = ranges::SplitRowKey(row.key)->key;
    if (system::SpanHas(owner.range, key)) left[key] += row.key.size() + row.value.size();
  }
  const size_t keys = left.size();
  size_t measured = 0;
  const auto expect_bytes_before = [&](const std::string& end) {
    for (; !left.empty() && (end.empty() || left.begin()->first < end); left.erase(left.begin()))
      measured -= left.begin()->second;
    script.Require(measured == 0, "a split key has the measured bytes to its left");
  };
  ranges::internal::Query query;
  query.set_measure_from("");
  do {
    const ranges::internal::Answer answer = owner.replica->Query(query);
    for (const auto& sample : answer.sizes()) {
      if (!sample.split_key().empty()) expect_bytes_before(sample.split_key());
      measured += sample.bytes();
    }
    query.set_measure_from(answer.next());
  } while (!query.measure_from().empty());
  script.Require(keys < 2 || (!left.empty() && left.size() < keys),
                 "a key that divides the partition");
  expect_bytes_before("");
}

// A repair takes some keys from this partition, and then from a copy that has the same votes.
void SplitKeyspace::FilterOpenRows() {
  Owner& owner = OwnerOf(Requests().Key({}));
  const Span span = Requests().Range({});
  std::vector<ranges::internal::StoredRow> rows;
  ranges::PartitionState all;
  for (const machine::Row& row : script.ValueOf(owner.replica->rows().Snapshot()->ReadRows(
           script.fiber(), ranges::kOpenRows, "", SIZE_MAX))) {
    rows.emplace_back().set_key(row.key);
    rows.back().set_value(row.value);
    script.ExpectOk(all.LoadOpenRow(row.key, row.value));
  }
  system::OpenRowFilter filter;
  for (const bool is_first : {true, false}) {
    Stamp complete_until = now;
    Stamp expected = now;
    ranges::PartitionState kept;
    for (const auto& row : script.ValueOf(filter.Keep(rows, span, complete_until)))
      script.ExpectOk(kept.LoadOpenRow(row.key(), row.value()));
    for (const Transaction& one : unfinished) {
      const bool is_inside =
          system::SpanHas(span, one.key) && system::SpanHas(owner.range, one.key);
      script.Expect(kept.votes.Find(one.id) != nullptr, is_inside && is_first);
      if (one.locked_at == 0) continue;
      script.Expect(kept.locks.FindWriter(one.key, now).has_value(), is_inside && is_first);
      if (is_inside && !is_first) expected = std::min(expected, one.locked_at - 1);
    }
    script.Expect(complete_until, expected);
    const auto covers = [key = Requests().Key({})](const Span& one) {
      return system::SpanHas(one, key);
    };
    script.Expect(
        std::ranges::count_if(kept.tombstones.all(), covers, &ranges::Tombstone::span),
        covers(span) ? std::ranges::count_if(all.tombstones.all(), covers, &ranges::Tombstone::span)
                     : 0);
  }
}

void SplitKeyspace::Sweep() {
  Owner& owner = PickFrom(script, owners);
  ranges::internal::Query query;
  query.mutable_garbage()->set_horizon(Past());
  query.mutable_garbage()->set_of_records(script.Chance(30));
  ranges::internal::Command command;
  auto& sweep = *command.mutable_sweep() = owner.replica->Query(query).garbage();
  sweep.set_horizon(query.garbage().horizon());
  while (script.Chance(80)) sweep.add_keys(Requests().Key({}));
  script.Expect(Apply(owner, command).code() == Result::FROZEN, owner.is_exporting);
  if (!owner.is_exporting)
    owner.horizon = std::max(owner.horizon, std::min(sweep.horizon(), now - 2 * lifetime_));
}

void SplitKeyspace::Expand() {
  ranges::internal::Command command;
  command.set_expand(true);
  Apply(OwnerOf(Requests().Key({})), command);
}

void SplitKeyspace::Restart() {
  Owner& owner = PickFrom(script, owners);
  owner.replica->Reload();
  owner.journaled += kJournalCommands;
}

void SplitKeyspace::Pause() {
  now += Seconds(script.OneOf({5, 16, 31})).count();
  for (Owner& owner : owners) owner.journaled += kJournalCommands;
}

}  // namespace lockstep::mixed
