#include "framework/members/history_keeper.h"

#include <algorithm>
#include <utility>

#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

// Covers 3.6 billion entries and 3.6 million elections that the backup lacks.
constexpr Duration kEarlierHistorySpan = Seconds(3600);

}  // namespace

absl::Status HistoryKeeper::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(history_, machine::ReadHistory(fiber, view));
  ASSIGN_OR_RETURN(lineage_, ReadLineage(fiber, view));
  return absl::OkStatus();
}

void HistoryKeeper::BeginIfDue(const raft::Entry& entry, const Envelope& envelope,
                               uint32_t agreed_version, const MemberList& members,
                               machine::StoreTransaction& store) {
  if (history_.has_begun() || agreed_version < kHistoriesVersion) return;
  // The entries of an offline backup belong to the old history, which may even begin among them.
  const bool is_old = entry.index.value() <= history_.restored_index;
  if (is_old && (history_.first_index > history_.earlier_restored_index ||
                 entry.index.value() <= history_.earlier_restored_index))
    return;
  const std::string time = base::BigEndian64(static_cast<uint64_t>(entry.timestamp_ns));
  history_.id = std::max<uint64_t>(1, base::Checksum64(time, envelope.session.value()));
  history_.first_index = entry.index.value();
  // Ids and fencing tokens count on from this time. The earlier history's clock may have been
  // ahead.
  const bool goes_back =
      history_.earlier_restored_index > 0 && entry.timestamp_ns < history_.first_time.ns;
  history_.first_time = goes_back && agreed_version >= kLineageVersion
                            ? history_.first_time + kEarlierHistorySpan
                            : WallTime{entry.timestamp_ns};
  machine::WriteHistory(history_, store);
  if (agreed_version < kLineageVersion) return;
  // A cluster that has served before it came to this version keeps its id.
  lineage_.names_cluster = members.version == 0 || history_.is_restored();
  // Not by the version: a recovery replays the founding under a later list without directories.
  const bool is_unused = std::ranges::none_of(members.members, &Member::has_started);
  if (is_unused && lineage_.forks.empty() && !is_old)
    lineage_.other_entries = entry.index.value() - 1;
  WriteLineage(lineage_, store);
}

void HistoryKeeper::Count(const raft::Entry& entry, uint32_t agreed_version) {
  if (agreed_version < kLineageVersion || IsServiceCommand(entry)) return;
  lineage_.CountOtherEntry(entry);
  has_counted_ = true;
}

void HistoryKeeper::FinishBatch(machine::StoreTransaction& store) {
  if (std::exchange(has_counted_, false)) WriteLineage(lineage_, store);
}

void HistoryKeeper::ApplyRelease(std::string_view command, machine::StoreTransaction& store) {
  if (command != kReleaseOutboxCommand || !history_.has_begun()) return;
  history_.holds_outbox = false;
  machine::WriteHistory(history_, store);
}

absl::Status EndHistory(Fiber& fiber, raft::Index last_index, bool holds_outbox,
                        machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(machine::History history, machine::ReadHistory(fiber, store));
  history.earlier_restored_index = history.restored_index;
  history.restored_index = last_index.value();
  history.holds_outbox |= holds_outbox;
  machine::WriteHistory(history, store);
  return absl::OkStatus();
}

}  // namespace lockstep::replica
