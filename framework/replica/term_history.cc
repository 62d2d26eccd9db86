#include "framework/replica/term_history.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "framework/base/status_macros.h"
#include "framework/members/keys.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kTermRowPrefix = "elected";
// A term overwrites the row of an older one, which bounds the history without a read.
constexpr uint64_t kTermRows = 4096;
constexpr size_t kTermRowBytes = 24;

}  // namespace

void RecordTermStart(const raft::Entry& first, raft::Term before,
                     machine::StoreTransaction& store) {
  store.Put(machine::Column::kSystem,
            std::string(kTermRowPrefix) + BigEndian64(first.term.value() % kTermRows),
            BigEndian64(first.index.value()) + BigEndian64(first.term.value()) +
                BigEndian64(before.value()));
}

absl::StatusOr<std::vector<raft::EntryId>> ReadTermHistory(Fiber& fiber, SnapshotStore& staged,
                                                           const wire::SnapshotBegin& begin) {
  ASSIGN_OR_RETURN(const auto reader, staged.Read(fiber, begin.group, begin.meta.index));
  RETURN_IF_ERROR(reader->ReadBegin(fiber).status());
  std::vector<raft::EntryId> entries;
  // Rows are sorted, and the system column comes first.
  for (bool is_past = false; !is_past;) {
    ASSIGN_OR_RETURN(const auto chunk, reader->ReadChunk(fiber));
    if (!chunk) break;
    for (const wire::SnapshotRow& row : chunk->rows) {
      const int order = row.key.compare(0, kTermRowPrefix.size(), kTermRowPrefix);
      is_past = machine::Column{row.column} != machine::Column::kSystem || order > 0;
      if (is_past || order < 0) continue;
      const std::string_view value = row.value;
      const raft::Index index(value.size() == kTermRowBytes ? ReadBigEndian64(value) : 0);
      if (index == raft::Index(0) || index > begin.meta.index || entries.size() == 2 * kTermRows)
        return absl::InvalidArgumentError("the snapshot's term history is malformed");
      entries.push_back({index - 1, raft::Term(ReadBigEndian64(value.substr(16)))});
      entries.push_back({index, raft::Term(ReadBigEndian64(value.substr(8)))});
    }
  }
  std::ranges::sort(entries, {}, &raft::EntryId::index);
  return entries;
}

}  // namespace lockstep::replica
