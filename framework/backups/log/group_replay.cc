#include "framework/backups/log/group_replay.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"

namespace lockstep::backups {

absl::Status GroupReplay::Take(const replica::ArchivePart& part, uint64_t build,
                               absl::FunctionRef<bool(const raft::Entry&)> includes,
                               bool may_extend) {
  // A slot can be ahead of the main group or behind it in a rollout.
  if (part.build != 0 && part.build != build) build = replica::kUnknownBuild;
  if ((cut_ && !may_extend) || part.last.index < index_) return absl::OkStatus();
  std::optional<replica::ArchivedEntries> archived = part.Decode();
  if (!archived || part.after.index > index_ ||
      (index_ > raft::Index(0) && TimeAtIndex(part, *archived) != time_)) {
    return absl::DataLossError(absl::StrCat("the entries of group ", group_.value(),
                                            " do not follow its entry ", index_.value()));
  }
  if (part.last.index == index_) return absl::OkStatus();
  for (raft::Entry& entry : archived->entries) {
    skips_.Foresee(entry);
    if (entry.index <= index_) continue;
    if (!cut_ && !includes(entry)) cut_ = index_;
    if (cut_ && !may_extend) continue;
    index_ = entry.index;
    time_ = {entry.timestamp_ns};
    bytes_ += entry.bytes();
    pending_.push_back({std::move(entry), archived->outcomes.At(index_), build});
  }
  // Nobody was answered between a skipped entry and the decision to skip it. So if the restore
  // ends between them, it ends before that entry.
  settled_ = skips_.SafeToCommit(std::min(index_, part.settled), raft::Index(UINT64_MAX));
  marks::Sometimes(settled_ < index_, {"archive.entry_awaits_skip"});
  return absl::OkStatus();
}

replica::ArchivedEntries GroupReplay::NextChunk(bool may_lack_causes) {
  const raft::Index last = skips_.SafeToCommit(
      std::min({settled_, cut_.value_or(settled_), may_lack_causes ? settled_ : caused_}),
      raft::Index(UINT64_MAX));
  replica::ArchivedEntries chunk{{}, {}, may_lack_causes};
  size_t count = 0;
  for (Pending& one : pending_) {
    const raft::Index index = one.entry.index;
    // A chunk has the outcomes of consecutive entries, and those that lack one are of one build.
    const bool fits = one.outcome ? chunk.outcomes.outcomes.empty() || chunk.outcomes.end() == index
                                  : count == 0 || chunk.outcomes.run.build == one.build;
    const bool may_end = skips_.SafeToCommit(index - 1, raft::Index(UINT64_MAX)) == index - 1;
    if (index > last || (!fits && may_end)) break;
    if (one.outcome) chunk.outcomes.ReplaceFrom(index, {&*one.outcome, 1});
    if (count++ == 0 || !fits) chunk.outcomes.run.build = fits ? one.build : replica::kUnknownBuild;
    bytes_ -= one.entry.bytes();
    chunk.entries.push_back(std::move(one.entry));
  }
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<ptrdiff_t>(count));
  return chunk;
}

WallTime GroupReplay::TimeAtIndex(const replica::ArchivePart& part,
                                  const replica::ArchivedEntries& archived) const {
  if (index_ == part.after.index) return part.after.time;
  return {archived.entries[index_ - part.after.index - 1].timestamp_ns};
}

}  // namespace lockstep::backups
