#include "framework/members/lineage.h"

#include <algorithm>
#include <string_view>

#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/members/upkeep_flag.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kLineageKey = "lineage";
constexpr size_t kLineageItemsMax = 8;
// These bits of a public id tie it to the configured id. The others are random.
constexpr uint64_t kPublicIdCheckBits = 0xffffff;

template <typename T>
void AppendKeepingLatest(std::vector<T>& items, const T& item) {
  items.push_back(item);
  if (items.size() > kLineageItemsMax) items.erase(items.begin());
}

}  // namespace

uint64_t Lineage::CommandsUpTo(raft::Index index) const {
  return index.value() - std::min(other_entries, index.value());
}

void Lineage::AddFork(const Fork& fork) { AppendKeepingLatest(forks, fork); }

void Lineage::CountOtherEntry(const raft::Entry& entry) {
  ++other_entries;
  // A term begins with the leader's no-op, so none is missed.
  if (elections.empty() || elections.back().term < entry.term.value())
    AppendKeepingLatest(elections, {entry.term.value(), CommandsUpTo(entry.index)});
}

bool IsServiceCommand(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand || entry.payload == nullptr ||
      HasUpkeepFlag(*entry.payload))
    return false;
  return entry.payload->starts_with(static_cast<char>(EnvelopeKind::kCommand)) ||
         entry.payload->starts_with(static_cast<char>(EnvelopeKind::kKeyed));
}

void EncodeLineage(const Lineage& lineage, MemberWriter& out) {
  out.U8(lineage.names_cluster ? 1 : 0);
  out.U64(lineage.other_entries);
  out.List(lineage.forks, [&](const Lineage::Fork& fork) {
    for (const uint64_t field : {fork.ancestor, fork.term, fork.commands}) out.U64(field);
  });
  out.List(lineage.elections, [&](const Lineage::Election& election) {
    out.U64(election.term);
    out.U64(election.commands);
  });
}

Lineage DecodeLineage(MemberReader& in) {
  Lineage lineage;
  lineage.names_cluster = in.U8() != 0;
  lineage.other_entries = in.U64();
  in.List([&] { lineage.AddFork({in.U64(), in.U64(), in.U64()}); });
  in.List([&] { AppendKeepingLatest(lineage.elections, {in.U64(), in.U64()}); });
  return lineage;
}

absl::StatusOr<Lineage> ReadLineage(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kLineageKey));
  if (!row) return Lineage();
  MemberReader in(*row);
  Lineage lineage = DecodeLineage(in);
  if (!in.done()) return absl::DataLossError("the row of the lineage is malformed");
  return lineage;
}

void WriteLineage(const Lineage& lineage, machine::StoreTransaction& store) {
  MemberWriter out;
  EncodeLineage(lineage, out);
  store.Put(machine::Column::kSystem, kLineageKey, out.Take());
}

uint64_t HistoryTag(const machine::History& history, const Lineage& lineage) {
  if (!history.has_begun()) return 0;
  return std::max<uint64_t>(2, history.id & ~uint64_t{1}) | (lineage.names_cluster ? 1 : 0);
}

bool AreOtherHistories(const MemberList& list, const MemberList& other) {
  // Within a history, a registered directory never changes.
  return std::ranges::any_of(list.members, [&](const Member& member) {
    const Member* const namesake = other.FindAny(member.id);
    return namesake != nullptr &&
           AreOtherHistories(member.directory(ShardId(0)), namesake->directory(ShardId(0)));
  });
}

ClusterId PublicClusterId(ClusterId configured, uint64_t tag) {
  if (!NamesCluster(tag)) return configured;
  const uint64_t random = tag & ~kPublicIdCheckBits;
  const uint64_t check = base::Checksum64(base::BigEndian64(random), configured.value());
  return ClusterId(std::max<uint64_t>(1, random | (check & kPublicIdCheckBits)));
}

bool IsPublicIdOf(ClusterId shown, ClusterId configured) {
  return shown == configured || shown == PublicClusterId(configured, shown.value() | 1);
}

}  // namespace lockstep::replica
