#include "workloads/cluster/conformance/models/staggered_backup.h"

#include <algorithm>

#include "kv/partitions/restored_ranges.h"
#include "workloads/cluster/conformance/steps.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::mixed {

bool StaggeredBackup::CopyAnother() {
  const SplitKeyspace::Owner& owner = PickFrom(script_, keyspace_.owners);
  if (stores_.contains(owner.group)) return false;
  LonePartition& store = *(stores_[owner.group] = owner.replica->Copy());
  const std::string bytes = ranges::EncodeCopy(script_.ValueOf(
      ranges::ReadCopy(script_.fiber(), owner.group, store.first(), *store.rows().Snapshot())));
  copies_.push_back(script_.ValueOf(ranges::DecodeCopy(owner.group, bytes)));
  script_.Require(
      !ranges::DecodeCopy(owner.group, bytes.substr(0, script_.Below(bytes.size()))).ok(),
      "a truncated description is refused");
  horizon_ = std::max(horizon_, owner.horizon);
  for (const SplitKeyspace::Transaction& one : keyspace_.unfinished) {
    if (one.locked_at != 0 && system::SpanHas(owner.range, one.key))
      oldest_open_ = std::min(oldest_open_, ranges::StampOfId(one.id));
  }
  return stores_.size() == keyspace_.owners.size();
}

void StaggeredBackup::Judge(const std::vector<ranges::Partition>& map) {
  const absl::Status covered = ranges::CheckCoverage(map, copies_, cut_);
  if (horizon_ > cut_ || horizon_ >= oldest_open_)
    return script_.Require(!covered.ok(), "a backup that lacks its history is refused");
  if (absl::IsUnavailable(covered) && may_have_gap_)
    return marks::Reach({"exemption.backup_met_handover"});
  script_.ExpectOk(covered);
  Restore(ranges::Cover(map, copies_, /*is_complete=*/true));
  marks::Sometimes(may_have_gap_, {"models.restored_across_handover"});
}

void StaggeredBackup::Restore(const std::vector<ranges::CoveredSpan>& spans) {
  std::map<GroupId, ranges::RestoredPartition> all;
  std::vector<ranges::RestoredPartition> suppliers;
  for (const auto& [group, store] : stores_) {
    all[group] = {store->first(), &store->rows(), keyspace_.now};
    if (std::ranges::count(spans, group, &ranges::CoveredSpan::group) > 0)
      suppliers.push_back(all[group]);
  }
  script_.ExpectOk(
      ranges::ReconcilePartitions(script_.fiber(), suppliers, {cut_, true}, [](const std::string&) {
      }).status());
  std::vector<machine::GroupStore*> stores;
  stores.reserve(all.size());
  for (const auto& [group, one] : all) stores.push_back(one.rows);
  script_.ExpectOk(replication::CheckFailedStoreCalls(
      script_.fiber(), stores, script_.Below(SIZE_MAX),
      [&](const std::vector<machine::GroupStore*>& failing) {
        auto copies = all;
        auto next = failing.begin();
        for (auto& [group, one] : copies) one.rows = *next++;
        return ranges::AssignRanges(script_.fiber(), copies, spans, keyspace_.now).status();
      }));
  std::map<std::string, std::string> ends;
  for (const ranges::Partition& one :
       script_.ValueOf(ranges::AssignRanges(script_.fiber(), all, spans, keyspace_.now))) {
    LonePartition& store = *stores_.at(one.group);
    store.Reload();
    const auto restored = script_.ValueOf(
        ranges::ReadCopy(script_.fiber(), one.group, store.first(), *store.rows().Snapshot()));
    const ranges::Descriptor& before =
        std::ranges::find(copies_, one.group, &ranges::PartitionCopy::group)->descriptor;
    script_.Require(restored.transfer.id() == 0 && restored.descriptor.epoch == one.epoch &&
                        (one.range == before.range || one.epoch > before.epoch),
                    "a restore ends the transfer, and gives a new range a new epoch");
    if (one.range.is_empty()) continue;
    script_.Require(ends.emplace(one.range.begin, one.range.end).second, "one owner for each key");
    for (const ranges::Stamp at : {ranges::kNewest, restored.horizon}) {
      const auto [code, found] = store.ReadAll(one.range, at);
      script_.Require(code == LonePartition::Result::DONE &&
                          found == keyspace_.history.Rows(one.range, std::min(at, cut_)),
                      "a restore has the history up to its cut");
    }
  }
  std::string next;
  for (const auto& [begin, end] : ends)
    script_.Require(std::exchange(next, end) == begin, "restored ranges without a gap");
  script_.Require(!ends.empty() && next.empty(), "restored ranges up to the last key");
}

}  // namespace lockstep::mixed
