#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/request_checks.h"
#include "workloads/cluster/partition/checked_partition.h"
#include "workloads/cluster/partition/episodes.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::system {
namespace {

using ranges::internal::Command;

constexpr int kEpisodeSteps = 400;

// While it lives, it chooses the product's tunables, so that the model knows them.
class PartitionEpisode final : private limits::Tuner {
 public:
  PartitionEpisode(Fiber& fiber, uint64_t seed)
      : source_(seed),
        range_{source_.Chance(50) ? "" : "b", source_.Chance(50) ? "" : "e"},
        lifetime_(4 << source_.Below(3)),
        partition_(fiber, {range_, 1, Nanoseconds(lifetime_), {{NodeId(1), NodeId(11)}}}) {
    model_.keys_per_read = size_t{1} << source_.Below(6);
    model_.rows_per_sweep = size_t{1} << source_.Below(4);
    model_.keys_per_entry = size_t{1} << source_.Below(3);
  }
  ~PartitionEpisode() override { limits::current_tuner = outer_; }

  absl::Status Run() {
    for (int step = 0; step < kEpisodeSteps; ++step) {
      RETURN_IF_ERROR(Apply(DrawCommand()).status());
      if (source_.Chance(1)) RETURN_IF_ERROR(ApplyUnreadable());
      if (source_.Chance(30)) RETURN_IF_ERROR(partition_.EndBatch());
      RETURN_IF_ERROR(partition_.Query(DrawQuery()).status());
      if (source_.Chance(3)) RETURN_IF_ERROR(partition_.Reload());
      if (source_.Chance(2)) RETURN_IF_ERROR(SweepAll());
      // A failed read reloads the machine, which would hide mistakes in its memory.
      if (step < kEpisodeSteps * 9 / 10) continue;
      const Command command = DrawCommand();
      const auto query = DrawQuery();
      RETURN_IF_ERROR(partition_.CheckFailedRead(command, query, source_.Below(6)));
      if (source_.Chance(25)) RETURN_IF_ERROR(ReadMalformedRows(command, query));
    }
    RETURN_IF_ERROR(CorruptRows());
    return partition_.Reload();
  }

 private:
  uint64_t ValueOf(const limits::TunableRange& limit) override {
    if (limit.name == "ranges.keys_per_read") return model_.keys_per_read;
    if (limit.name == "ranges.sweep_rows") return model_.rows_per_sweep;
    if (limit.name == "ranges.keys_per_entry") return model_.keys_per_entry;
    return limit.low +
           (fixed_draw_ ? *fixed_draw_ : source_.Next()) % (limit.high - limit.low + 1) / 4;
  }

  absl::StatusOr<ranges::internal::Result> Apply(const Command& command) {
    return partition_.Apply(command, now_++);
  }

  absl::Status ApplyUnreadable() {
    const Command command = DrawCommand();
    return partition_.Apply(command, now_++, source_.Chance(50) ? "\xff" : "\x0c").status();
  }

  // Sometimes the request is misrouted.
  ranges::Span Bounds() { return source_.Chance(5) ? ranges::Span() : range_; }
  ranges::Stamp Past() {
    if (source_.Chance(15))
      return std::max<int64_t>(0, model_.head().horizon + source_.Below(3) - 1);
    return now_ - source_.Below(source_.Chance(75) ? 4 : 2 * lifetime_);
  }
  std::string KnownId() {
    if (!model_.prepared().empty() && source_.Chance(80))
      return source_.Pick(model_.prepared()).first;
    return Earlier().id();
  }
  // A new part is not sent yet, so other commands can overtake it.
  ranges::internal::Part Earlier() {
    if (parts_.empty() || source_.Chance(20)) parts_.push_back(NewPart());
    const int64_t recent = std::min<int64_t>(std::ssize(parts_), source_.Chance(60) ? 2 : 20);
    return parts_.rbegin()[source_.Below(recent)];
  }

  ranges::internal::Part NewPart() {
    ranges::internal::Part part;
    part.set_id(ranges::MakeId(Past(), parts_.size()));
    part.set_read_stamp(Past());
    part.set_allows_large_ranges(source_.Chance(70));
    while (source_.Chance(35)) part.add_read_keys(source_.Key(Bounds()));
    while (source_.Chance(25)) source_.Range(Bounds()).CopyTo(*part.add_read_ranges());
    for (int percent = 90; source_.Chance(percent); percent = 55)
      *part.add_writes() = source_.Write(Bounds());
    if (source_.Chance(50)) {
      part.set_anchor(source_.Key(Bounds()));
      part.add_anchors(part.anchor());
      part.add_anchors("other");
    }
    if (source_.Chance(6)) AddEdgeCase(part);
    return part;
  }

  void AddEdgeCase(ranges::internal::Part& part) {
    ranges::v1::Write& write = *part.add_writes();
    write.set_key("c");
    switch (source_.Below(6)) {
      case 0:
        return part.mutable_id()->push_back('x');
      case 1:
        return part.set_id(ranges::MakeId(source_.Chance(50) ? -1 : now_ + 1, parts_.size()));
      case 2:
        return write.set_op(static_cast<ranges::v1::Write::Op>(6));
      case 3:
        return write.set_key(std::string(ranges::kKeyBytesMax + source_.Next() % 2, '\xff'));
      case 4:
        return write.set_op(ranges::v1::Write::ADD);
      default:
        return ranges::Span{"c", "c"}.CopyTo(*part.add_read_ranges());
    }
  }

  void DrawConclusion(ranges::internal::Conclude& conclude) {
    for (int percent = 90; source_.Chance(percent); percent = 40) {
      auto& one = *conclude.add_resolve();
      one.set_id(KnownId());
      one.set_stamp(source_.Chance(25) ? 0 : now_ + 1 - source_.Below(5));
    }
    while (source_.Chance(50)) conclude.add_finish(KnownId());
  }

  // It names rows whether they are garbage or not, as a deposed leader may.
  void DrawSweep(ranges::internal::Sweep& sweep) {
    sweep.set_horizon(now_ - source_.Below(4 * lifetime_));
    sweep.set_ends_pass(source_.Chance(30));
    while (source_.Chance(70)) sweep.add_keys(source_.Key(range_));
    for (const std::string& key : model_.RowKeys(ranges::kRecords))
      sweep.add_records(source_.Chance(50) ? key : "short");
  }

  Command DrawCommand() {
    Command command;
    const int dice = source_.Below(100);
    if (dice < 40) {
      *command.mutable_part() = parts_.emplace_back(NewPart());
      command.mutable_part()->set_sent_once(source_.Chance(50));
    } else if (dice < 55) {
      *command.mutable_part() = Earlier();
      command.mutable_part()->set_validated_at(Past());
    } else if (dice < 70) {
      const auto part = Earlier();
      const bool at_anchor = part.writes().empty() || source_.Chance(30);
      command.mutable_settle()->set_id(part.id());
      command.mutable_settle()->set_key(at_anchor ? part.anchor()
                                                  : source_.Pick(part.writes()).key());
    } else if (dice < 90) {
      DrawConclusion(*command.mutable_conclude());
    } else if (dice < 94) {
      command.set_expand(true);
    } else if (dice < 99) {
      DrawSweep(*command.mutable_sweep());
    }
    return command;
  }

  ranges::internal::Query DrawQuery() {
    ranges::internal::Query query;
    auto& read = *query.mutable_read();
    read.set_stamp(source_.Chance(20) ? ranges::kNewest : Past());
    read.set_bytes_max(source_.Chance(30) ? source_.Next() % 64 : ranges::kReadBytesMax);
    while (source_.Chance(55)) read.add_keys(source_.Key(Bounds()));
    if (read.keys().empty()) {
      source_.Range(Bounds()).CopyTo(*read.mutable_range()->mutable_range());
      read.mutable_range()->set_limit(source_.Next() % 4);
      read.mutable_range()->set_reverse(source_.Chance(50));
    }
    if (source_.Chance(15)) {
      query.mutable_validate()->set_read_stamp(Past());
      source_.Range(range_).CopyTo(*query.mutable_validate()->mutable_range());
    }
    if (source_.Chance(10)) query.set_facts(static_cast<uint32_t>(source_.Below(3)));
    if (source_.Chance(10)) query.set_vote_of(KnownId());
    if (source_.Chance(3)) query.mutable_garbage()->set_horizon(now_);
    return query;
  }

  // One pass over what the searches find must leave no garbage.
  absl::Status SweepAll() {
    // Sometimes the partition is idle until its last change just leaves the history.
    if (source_.Chance(30)) now_ += 2 * lifetime_ - 1;
    const ranges::Stamp horizon = now_ - 2 * lifetime_;
    RETURN_IF_ERROR(partition_.EndBatch());
    ranges::internal::Query query;
    auto& search = *query.mutable_garbage();
    search.set_horizon(horizon);
    for (bool ends = false; !ends;) {
      ASSIGN_OR_RETURN(const auto found, partition_.Query(query));
      if (!found.next().empty() && found.next() <= search.from())
        return absl::InternalError("a search for garbage does not advance");
      search.set_from(found.next());
      ends = found.next().empty() && search.of_records();
      if (found.next().empty()) search.set_of_records(true);
      Command command;
      *command.mutable_sweep() = found.garbage();
      command.mutable_sweep()->set_horizon(horizon);
      command.mutable_sweep()->set_ends_pass(ends);
      for (ranges::internal::Result result; result.code() != ranges::internal::Result::DONE;) {
        ASSIGN_OR_RETURN(result, Apply(command));
      }
    }
    if (model_.HasGarbage(horizon)) return absl::InternalError("a sweep has left garbage");
    query.set_facts(0);
    return partition_.Query(query).status();
  }

  absl::Status ReadMalformedRows(const Command& command, ranges::internal::Query query) {
    if (source_.Chance(15)) query.mutable_export_page()->set_until(now_);
    if (source_.Chance(15)) query.mutable_garbage()->set_horizon(now_);
    if (query.has_read() && query.read().keys().empty() && source_.Chance(30))
      query.mutable_read()->set_changes_after(Past());
    const machine::Column column = source_.Chance(50)   ? ranges::kVersions
                                   : source_.Chance(70) ? ranges::kOpenRows
                                                        : ranges::kRecords;
    fixed_draw_ = source_.Next();
    absl::Status status = partition_.CheckMalformedRows(command, query, column, source_.Chance(40));
    fixed_draw_.reset();
    return status;
  }

  absl::Status CorruptRows() {
    using ranges::kOpenRows, ranges::kVersions, ranges::VersionKey;
    const std::string id = ranges::MakeId(2, UINT64_MAX);
    const std::string good = '\1' + id;
    const std::string with_id = "\x0a\x10" + id;
    const std::string lock = ranges::TaggedKey("cc", ranges::kWriteLockTag);
    const std::string vote = ranges::TaggedKey("cc", ranges::kVoteTag, id);
    constexpr auto kSystem = machine::Column::kSystem;
    std::vector<std::tuple<machine::Column, std::string, std::string>> rows = {
        {kVersions, VersionKey("c", 1), good},
        {kVersions, VersionKey("c", now_), good},
        {kVersions, VersionKey("c", 2), '\3' + id},
        {kVersions, VersionKey("c", 2), good.substr(0, 16)},
        {kVersions, VersionKey("c", 2) + '\xfd', good},
        {ranges::kRecords, "c", ""},
        {ranges::kRecords, {'c', 0}, ""},
        {ranges::kRecords, {'c', 0, 2, 0, 1}, ""},
        {kOpenRows, lock, ""},
        {kOpenRows, lock, with_id},
        {kOpenRows, vote, ""},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kTombstoneTag, id), ""},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kTombstoneTag, id), with_id},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kOptimisticLockTag, id), with_id},
        {kOpenRows, vote, with_id + '\xff'},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kOptimisticLockTag, id), "\xff"},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kOptimisticLockTag, id), ""},
        {kOpenRows, ranges::TaggedKey("cc", ranges::kTombstoneTag, id), "\xff"},
        {kOpenRows, "c", ""},
        {kSystem, "t", "\xff"},
        {kSystem, "g", std::string(49, '\1')},
        {kSystem, "p", ""},
        {kSystem, "p", "\x18\1\xff"},
        {kSystem, "p", "\x18\1\x29 replica"}};
    if (!range_.end.empty()) rows.emplace_back(kVersions, VersionKey(range_.end, 2), good);
    for (const auto& [column, key, value] : rows)
      RETURN_IF_ERROR(partition_.CheckCorruptRow(column, key, value));
    return absl::OkStatus();
  }

  RequestSource source_;
  const ranges::Span range_;
  const int64_t lifetime_;
  CheckedPartition partition_;
  PartitionModel& model_ = partition_.model();
  ranges::Stamp now_ = 100;
  std::optional<uint64_t> fixed_draw_;  // while runs are compared, whose pages must be equal
  std::vector<ranges::internal::Part> parts_;
  limits::Tuner* const outer_ = std::exchange(limits::current_tuner, static_cast<Tuner*>(this));
};

}  // namespace

absl::Status RunPartitionEpisode(Fiber& fiber, uint64_t seed) {
  return PartitionEpisode(fiber, seed).Run();
}

absl::Status RunLimitEpisode(Fiber& fiber, uint64_t seed) {
  enum Limit { kDeletedKeys, kCheckedKeys, kLocks };
  const auto limit = static_cast<Limit>(seed % 3);
  CheckedPartition partition(fiber, {});
  Command command;
  auto& part = *command.mutable_part();
  const auto send = [&](ranges::Stamp time) {
    part.set_id(ranges::MakeId(time, 0));
    return partition.Apply(command, time).status();
  };
  const size_t keys = limit == kDeletedKeys ? ranges::kTransactionKeysMax : 100;
  for (size_t i = 0; i < keys; ++i) part.add_writes()->set_key(std::to_string(i));
  RETURN_IF_ERROR(send(1));
  part.clear_writes();
  part.add_writes()->set_key("z");
  RETURN_IF_ERROR(send(2));

  part.set_read_stamp(limit == kLocks ? 2 : 1);
  part.mutable_writes(0)->set_key("0");
  if (limit == kDeletedKeys) {
    part.mutable_writes(0)->set_op(ranges::v1::Write::DELETE_RANGE);
    part.mutable_writes(0)->set_value("a");
  } else if (limit == kCheckedKeys) {
    for (size_t i = 0; i < ranges::kCheckedKeysMax / keys; ++i)
      part.add_read_ranges()->set_end("a");
  } else {
    part.add_anchors("");
    for (size_t i = 1; i < ranges::kOpenLocksMax; ++i) part.add_read_keys("y");
  }
  // The part is at the limit now, and this write exceeds it.
  ranges::v1::Write& excess = *part.add_writes();
  excess.set_op(limit == kLocks ? ranges::v1::Write::PUT : ranges::v1::Write::DELETE_RANGE);
  excess.set_key("z");
  part.set_id(ranges::MakeId(3, 0));
  ASSIGN_OR_RETURN(const auto refused, partition.Apply(command, 3));
  // Only locks go away by themselves, so only then should the client try again.
  const absl::Status told = ranges::RefusalOf({}, refused);
  if (limit == kLocks ? !absl::IsResourceExhausted(told) : !absl::IsInvalidArgument(told))
    return absl::InternalError("a part beyond a limit is refused with " + told.ToString());
  part.mutable_writes()->RemoveLast();
  return send(4);
}

}  // namespace lockstep::system
