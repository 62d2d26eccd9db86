#include "framework/raft/conflict.h"

#include <algorithm>
#include <variant>

namespace lockstep::raft {
namespace {

// Whether no log can have both this entry and the replica's entries up to `commit`. Outside the
// entries that are known, that follows from the order of terms.
bool ContradictsCommitted(const Raft& raft, Index commit, Index index, Term term) {
  if (index > commit) return term < raft.TermAt(commit);
  if (index < raft.snapshot().index) return term > raft.snapshot().term;
  return term != raft.TermAt(index);
}

std::optional<Conflict> ConflictOfAppend(const Raft& raft, Index commit,
                                         const AppendRequest& append) {
  const auto at = [&](Index index) { return Conflict{index, append.commit >= index}; };
  if (ContradictsCommitted(raft, commit, append.prev_index, append.prev_term))
    return at(append.prev_index);
  for (const Entry& entry : append.entries) {
    if (entry.index > commit) break;
    if (ContradictsCommitted(raft, commit, entry.index, entry.term)) return at(entry.index);
  }
  return std::nullopt;
}

}  // namespace

std::optional<Conflict> FindConflict(const Raft& raft, const Message& message, Index applied_before,
                                     std::span<const EntryId> covered) {
  const auto* append = std::get_if<AppendRequest>(&message.body);
  const auto* snapshot = std::get_if<InstallSnapshot>(&message.body);
  const bool is_from_leader =
      append != nullptr || snapshot != nullptr || std::holds_alternative<Heartbeat>(message.body);
  if (!is_from_leader || message.term < raft.term()) return std::nullopt;
  if (message.term == raft.term() && raft.leader() != NodeId(0) && raft.leader() != message.from)
    return Conflict{raft.last_index(), raft.role() == Role::kLeader};
  const Index commit = std::clamp(applied_before, raft.commit(), raft.last_index());
  if (append != nullptr) return ConflictOfAppend(raft, commit, *append);
  for (const EntryId& entry : covered) {
    if (ContradictsCommitted(raft, commit, entry.index, entry.term))
      return Conflict{entry.index, true};
  }
  if (snapshot != nullptr &&
      ContradictsCommitted(raft, commit, snapshot->meta.index, snapshot->meta.term)) {
    return Conflict{snapshot->meta.index, true};
  }
  return std::nullopt;
}

}  // namespace lockstep::raft
