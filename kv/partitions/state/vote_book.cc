#include "kv/partitions/state/vote_book.h"

#include <algorithm>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/mutants.h"

namespace lockstep::ranges {

absl::Status VoteBook::LoadRow(std::string_view row) {
  internal::Vote vote;
  if (!vote.ParseFromArray(row.data(), static_cast<int>(row.size())) ||
      vote.id().size() != kIdBytes) {
    return MalformedRow("vote");
  }
  votes_[vote.id()] = {vote.anchor(),
                       vote.stamp(),
                       vote.is_committed(),
                       {vote.anchors().begin(), vote.anchors().end()}};
  return absl::OkStatus();
}

const Vote* VoteBook::Find(const std::string& id) const {
  const auto found = votes_.find(id);
  return found == votes_.end() ? nullptr : &found->second;
}

void VoteBook::Put(machine::StoreTransaction& store, const std::string& id, Vote vote) {
  internal::Vote row;
  row.set_id(id);
  row.set_anchor(vote.anchor);
  row.set_is_committed(vote.is_committed);
  row.set_stamp(vote.stamp);
  row.mutable_anchors()->Add(vote.anchors.begin(), vote.anchors.end());
  store.Put(kOpenRows, TaggedKey(vote.anchor, kVoteTag, id), row.SerializeAsString());
  votes_[id] = std::move(vote);
}

void VoteBook::Remove(machine::StoreTransaction& store, const std::string& id) {
  store.Delete(kOpenRows, TaggedKey(votes_.at(id).anchor, kVoteTag, id));
  votes_.erase(id);
}

void PutRecord(machine::StoreTransaction& store, Head& head, const std::string& key,
               const std::string& id, Stamp commit) {
  if (commit == 0 && mutant::Enabled(mutant::kM447RefusalReplacesAnother)) {
    store.DeleteRange(kRecords, RowsOf(key), RowsBehind(key));
  }
  store.Put(kRecords, TaggedKey(key, kVoteTag, id),
            base::BigEndian64(static_cast<uint64_t>(commit)));
  head.changed = head.time;
  if (commit == 0) head.refused = std::max(head.refused, StampOfId(id));
}

absl::StatusOr<std::optional<Stamp>> ReadRecord(Fiber& fiber, const machine::StoreView& view,
                                                const std::string& key, const std::string& id) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, kRecords, TaggedKey(key, kVoteTag, id)));
  if (!row) return std::optional<Stamp>();
  if (row->size() != sizeof(Stamp)) return MalformedRow("record");
  return std::optional(static_cast<Stamp>(base::ReadBigEndian(*row)));
}

}  // namespace lockstep::ranges
