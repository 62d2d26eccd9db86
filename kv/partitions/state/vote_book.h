// VoteBook: what a partition has promised about transactions over several partitions.
//
// The votes in the partitions' logs are the decision: a transaction whose parts have all voted yes
// is committed, at the greatest of their stamps. A vote is open, then resolved, and finished when
// no other part can need it any more. It stays as a record until a sweep passes its id.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_VOTE_BOOK_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_VOTE_BOOK_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::ranges {

struct Vote final {
  std::string anchor;
  Stamp stamp = 0;  // the vote's, or the transaction's once it is committed
  bool is_committed = false;
  std::vector<std::string> anchors;  // of all parts
};

// Mirrors the unfinished votes, of which a transaction has one at most.
class VoteBook final {
 public:
  // A row of the open column whose tag is that of a vote. DATA_LOSS: malformed.
  absl::Status LoadRow(std::string_view row);

  // Null if there is none, or it is finished.
  const Vote* Find(const std::string& id) const;
  // Adds or replaces it.
  void Put(machine::StoreTransaction& store, const std::string& id, Vote vote);
  // REQUIRES: Find(id).
  void Remove(machine::StoreTransaction& store, const std::string& id);

  // By id, so the oldest first.
  const std::map<std::string, Vote>& unfinished() const { return votes_; }

 private:
  std::map<std::string, Vote> votes_;
};

// A record says for good what became of a transaction: its stamp, or 0 if it is aborted.
void PutRecord(machine::StoreTransaction& store, Head& head, const std::string& key,
               const std::string& id, Stamp commit);
// Nothing if there is none at that key. Suspends.
absl::StatusOr<std::optional<Stamp>> ReadRecord(Fiber& fiber, const machine::StoreView& view,
                                                const std::string& key, const std::string& id);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_VOTE_BOOK_H_
