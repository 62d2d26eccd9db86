#include "workloads/cluster/lock_monitor.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/proto/rpc.pb.h"
#include "sim/wrong_event.h"

namespace lockstep::system {
namespace {

constexpr marks::Mark kMarkSplit{"ranges.split"};
constexpr marks::Mark kMarkMerged{"ranges.merged"};
constexpr char kClockBoundRow[] = "_/clock/bound";

bool AnySpanHas(const std::vector<ranges::Span>& spans, const std::string& key) {
  return std::ranges::any_of(spans, [&](const ranges::Span& span) {
    return span.begin <= key && (span.end.empty() || key < span.end);
  });
}

}  // namespace

void LockMonitor::OnSystemCommand(std::string_view command) {
  // The first byte is the kind of the command.
  etcdserverpb::TxnRequest txn;
  if (command.find(kClockBoundRow) == command.npos ||
      !txn.ParseFromString(std::string(command.substr(1))))
    return;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      ranges::Stamp bound = 0;
      if (op.request_put().key() == kClockBoundRow &&
          absl::SimpleAtoi(op.request_put().value(), &bound)) {
        bound_ = std::max(bound_, bound);
      }
    }
  }
}

void LockMonitor::OnPartitionCommand(GroupId group, std::string_view command,
                                     std::string_view result) {
  using ranges::internal::Result;
  Result outcome;
  CHECK(outcome.ParseFromString(std::string(result)));
  if (outcome.has_transfer()) return OnTransfer(partitions_[group], outcome);
  if (outcome.code() != Result::DONE && outcome.code() != Result::VOTED) return;
  ranges::internal::Command parsed;
  CHECK(parsed.ParseFromString(std::string(command)));
  Partition& partition = partitions_[group];
  if (parsed.has_conclude()) OnConclude(partition, parsed.conclude());
  if (parsed.has_part() && !partition.seen.contains(parsed.part().id())) {
    for (const auto& write : parsed.part().writes()) {
      if (!partition.range.Contains(write.key()))
        Report("ownership", parsed.part().id(), "writes a key that its partition has released");
    }
  }
  // A retry repeats the first result.
  if (parsed.has_part() && partition.seen.insert(parsed.part().id()).second) {
    OnAccepted(partition, parsed.part(), outcome.stamp());
  }
}

LockMonitor::Footprint LockMonitor::FootprintOf(const Partition& partition,
                                                const ranges::internal::Part& part) {
  using ranges::v1::Write;
  Footprint footprint;
  for (const std::string& key : part.read_keys()) footprint.reads.push_back({key, key + '\0'});
  for (const auto& range : part.read_ranges()) footprint.reads.push_back(ranges::Span::Of(range));
  footprint.guarded = footprint.reads;
  for (const Write& write : part.writes()) {
    footprint.writes[write.key()] = write.op() != Write::DELETE;
    if (write.op() != Write::DELETE_RANGE) continue;
    const std::vector deleted = {ranges::Span{write.key(), write.value()}};
    footprint.guarded.push_back(deleted.front());
    for (auto& [key, exists] : footprint.writes) exists = exists && !AnySpanHas(deleted, key);
    for (const auto& [key, version] : partition.newest) {
      if (version.exists && AnySpanHas(deleted, key)) footprint.writes[key] = false;
    }
  }
  return footprint;
}

void LockMonitor::OnAccepted(Partition& partition, const ranges::internal::Part& part,
                             ranges::Stamp stamp) {
  if (stamp >= bound_) {
    Report("timestamp bound", part.id(),
           absl::StrCat("has timestamp ", stamp, ", but a new clock leader may begin at ", bound_));
  }
  Footprint footprint = FootprintOf(partition, part);
  for (const auto& [id, other] : partition.prepared) {
    CheckExclusion(part.id(), footprint, other);
    CheckExclusion(part.id(), other, footprint);
  }
  for (const auto& [key, version] : partition.newest) {
    if (version.stamp <= part.read_stamp() || !AnySpanHas(footprint.reads, key)) continue;
    Report("read validation", part.id(),
           absl::StrCat("is accepted with a stale read: it read ", ranges::Shown(key), " at ",
                        part.read_stamp(), ", which changed at ", version.stamp));
  }
  if (part.anchors().empty()) return partition.Commit(footprint, stamp);
  partition.prepared[part.id()] = std::move(footprint);
}

void LockMonitor::CheckExclusion(const std::string& id, const Footprint& writer,
                                 const Footprint& other) {
  for (const auto& [key, exists] : writer.writes) {
    if (!other.writes.contains(key) && !AnySpanHas(other.guarded, key)) continue;
    Report("lock exclusion", id,
           "is accepted although it conflicts with a prepared one: " + ranges::Shown(key));
  }
}

void LockMonitor::OnConclude(Partition& partition, const ranges::internal::Conclude& conclude) {
  for (const auto& resolution : conclude.resolve()) {
    const auto prepared = partition.prepared.extract(resolution.id());
    if (prepared && resolution.stamp() != 0)
      partition.Commit(prepared.mapped(), resolution.stamp());
  }
  for (const std::string& id : conclude.finish()) {
    for (const auto& [group, other] : partitions_) {
      if (!other.prepared.contains(id)) continue;
      Report("prepare record", id, "drops a prepare record while a participant is unresolved");
    }
  }
}

void LockMonitor::OnTransfer(Partition& partition, const ranges::internal::Result& result) {
  if (result.epoch() <= partition.epoch) return;
  partition.epoch = result.epoch();
  partition.range = ranges::Span::Of(result.range());
  const std::pair transfer(result.transfer().id(), result.transfer().span().begin());
  if (result.transfer().phase() == ranges::internal::TransferState::RELEASED) {
    marks::Reach(partition.range.is_empty() ? kMarkMerged : kMarkSplit);
    if (!partition.prepared.empty())
      Report("ownership", partition.prepared.begin()->first,
             "has locks in a range that is released");
    auto& keys = released_[transfer];
    std::erase_if(partition.newest, [&](const auto& one) {
      return !partition.range.Contains(one.first) && keys.insert(one).second;
    });
  } else if (auto keys = released_.extract(transfer)) {
    partition.newest.merge(keys.mapped());
    ++transfers_;
  } else {
    Report("ownership", "",
           "could write a key in two partitions: a range is activated without its release");
  }
}

void LockMonitor::Partition::Commit(const Footprint& footprint, ranges::Stamp stamp) {
  for (const auto& [key, exists] : footprint.writes) newest[key] = {stamp, exists};
}

void LockMonitor::Report(const char* oracle, const std::string& id, const std::string& verdict) {
  if (violation_) return;
  violation_ = {oracle, "a transaction " + verdict, "transaction " + absl::BytesToHexString(id)};
  sim::NoteWrongEvent();
}

}  // namespace lockstep::system
