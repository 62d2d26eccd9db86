#include "workloads/log/log_model.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"

namespace lockstep::sim {
namespace {

bool IsSame(const raft::Entry& a, const raft::Entry& b) {
  return a.index == b.index && a.term == b.term && a.payload != nullptr && *a.payload == *b.payload;
}

}  // namespace

raft::Entry LogModel::EntryAt(const Version& version, uint64_t index) {
  const Item& item = version.items.at(index - 1);
  const uint64_t dice = base::Mix64(item.number);
  std::string payload = absl::StrCat(item.number, ":");
  payload.append(dice % 16 == 0 ? dice / 16 % 6000 : dice / 16 % 200, 'x');
  raft::Entry entry;
  entry.index = raft::Index(index);
  entry.term = raft::Term(item.term);
  entry.kind = raft::EntryKind::kCommand;
  entry.payload = std::make_shared<const std::string>(std::move(payload));
  return entry;
}

raft::SnapshotMeta LogModel::MetaAt(const Version& version, uint64_t index) {
  raft::SnapshotMeta meta;
  meta.index = raft::Index(index);
  meta.term = raft::Term(version.items.at(index - 1).term);
  meta.configuration.voters = {NodeId(1)};
  return meta;
}

raft::Persist LogModel::NextWrite(base::SequentialRandom& random) {
  Version next = versions_.back();
  raft::HardState& hard = next.hard_state;
  next.discards_tail = false;
  raft::Persist write;
  const uint64_t dice = random.Below(100);
  if (dice < 15 || hard.term == raft::Term(0)) {
    hard.term += 1;
    hard.vote = NodeId(random.Below(2));
    // A new leader replaces some of what is not committed.
    const uint64_t open = next.items.size() - std::max(compacted_, next.installed);
    if (dice < 8) next.items.resize(next.items.size() - random.Below(open + 1));
  } else if (dice < 25 && hard.vote == NodeId(0)) {
    hard.vote = NodeId(2);
  } else if (dice > 95) {
    // A new leader's snapshot may end inside a tail that it does not have.
    const uint64_t kept = std::max(compacted_, next.installed);
    const uint64_t index = kept + 1 + random.Below(next.items.size() - kept + 3);
    next.discards_tail = index < next.items.size();
    hard.term += 1;
    next.items.assign(index, {hard.term.value(), 0});
    next.installed = next.items.size();
    write.snapshot = MetaAt(next, next.installed);
  }
  const bool appends = write.snapshot ? random.Below(2) == 0 : dice < 8 || dice >= 25;
  for (uint64_t count = appends ? 1 + random.Below(3) : 0; count > 0; --count) {
    next.items.push_back({hard.term.value(), ++numbers_});
    write.entries.push_back(EntryAt(next, next.items.size()));
  }
  hard.abstains = false;
  hard.commit = raft::Index(compacted_);
  next.compacted = compacted_;
  write.hard_state = hard;
  write.id = raft::WriteId(versions_.size() - recovered_);
  versions_.push_back(std::move(next));
  return write;
}

std::optional<raft::SnapshotMeta> LogModel::NextCompaction(base::SequentialRandom& random,
                                                           bool all) {
  const Version& durable = versions_[acknowledged_];
  uint64_t stable = durable.items.size();
  for (size_t later = acknowledged_ + 1; later < versions_.size(); ++later) {
    const std::vector<Item>& items = versions_[later].items;
    const auto differs =
        std::mismatch(items.begin(), items.end(), durable.items.begin(), durable.items.end());
    stable = std::min(stable, static_cast<uint64_t>(differs.first - items.begin()));
  }
  const uint64_t least = std::max(compacted_, durable.installed);
  if (stable <= least) return std::nullopt;
  compacted_ = all ? stable : stable - random.Below(stable - least);
  return MetaAt(durable, compacted_);
}

void LogModel::OnDurable(raft::WriteId id) {
  CHECK_GT(recovered_ + id.value(), acknowledged_) << "acknowledged twice, or out of order";
  acknowledged_ = recovered_ + id.value();
  CHECK_LT(acknowledged_, versions_.size());
}

std::optional<raft::Persist> LogModel::WholeLog() {
  const Version& newest = versions_.back();
  const uint64_t start = std::max(compacted_, newest.installed);
  raft::Persist whole;
  if (start > 0) whole.snapshot = MetaAt(newest, start);
  for (uint64_t index = start + 1; index <= newest.items.size(); ++index) {
    whole.entries.push_back(EntryAt(newest, index));
  }
  whole.hard_state = newest.hard_state;
  return whole;
}

bool LogModel::HasEntries(const Version& version, const replica::RecoveredGroup& found) {
  const uint64_t start = found.snapshot.index.value();
  if (start < version.installed || start + found.entries.size() > version.items.size())
    return false;
  if (start > 0 && found.snapshot != MetaAt(version, start)) return false;
  for (size_t i = found.entries.size(); i > 0; --i) {
    if (!IsSame(found.entries[i - 1], EntryAt(version, start + i))) return false;
  }
  return true;
}

bool LogModel::IsVersion(const Version& version, const replica::RecoveredGroup& found) const {
  const uint64_t start = found.snapshot.index.value();
  return found.hard_state == version.hard_state && start >= version.compacted &&
         start <= std::max(compacted_, version.installed) &&
         start + found.entries.size() == version.items.size() && HasEntries(version, found);
}

bool LogModel::KeepsBallot(const raft::HardState& found) const {
  return std::any_of(versions_.begin() + static_cast<ptrdiff_t>(acknowledged_), versions_.end(),
                     [&](const Version& version) {
                       return version.hard_state.term == found.term &&
                              version.hard_state.vote == found.vote;
                     });
}

std::string LogModel::Recover(const replica::RecoveredGroup& found, bool may_be_repaired) {
  const bool is_repaired = may_be_repaired && found.hard_state.abstains;
  if (is_repaired && !KeepsBallot(found.hard_state)) return "a repair has lost a term or a vote";
  for (size_t at = versions_.size(); at-- > (is_repaired ? 0 : acknowledged_);) {
    if (!(is_repaired ? HasEntries(versions_[at], found) : IsVersion(versions_[at], found)))
      continue;
    Version first = versions_[at];
    marks::Sometimes(first.discards_tail && found.entries.empty(), {"log.restart_after_discard"});
    first.hard_state = found.hard_state;
    first.compacted = compacted_ = found.snapshot.index.value();
    first.items.resize(compacted_ + found.entries.size());
    recovered_ = acknowledged_ = versions_.size();
    versions_.push_back(std::move(first));
    return "";
  }
  const Version& promised = versions_[acknowledged_];
  return absl::StrCat("recovery found term ", found.hard_state.term.value(), " and ",
                      found.entries.size(), " entries behind ", found.snapshot.index.value(),
                      ", which no write left since the last that was acknowledged (term ",
                      promised.hard_state.term.value(), ", last index ", promised.items.size(),
                      ")");
}

std::string LogModel::CheckRead(uint64_t first, const std::vector<raft::Entry>& entries) const {
  if (entries.empty()) return "a read returned nothing";
  // What is not compacted may have been replaced since.
  for (uint64_t index = first; index < first + entries.size() && index <= compacted_; ++index) {
    if (!IsSame(entries[index - first], EntryAt(versions_.back(), index))) {
      return absl::StrCat("a read returned another entry at index ", index);
    }
  }
  return "";
}

}  // namespace lockstep::sim
