// HashComparison: what one replica knows about how its hashes compare with one peer's.
//
// Running hashes that differ at an index differ at all later ones. So the first difference lies
// between the highest equal index and the lowest differing one, and each report narrows that range.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_HASH_COMPARISON_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_HASH_COMPARISON_H_

#include <optional>
#include <string>

#include "framework/replica/hash_history.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// Invariant: equal_at() < differs_at(), unless that is 0.
// Valid for one HashHistory::generation. Nothing suspends.
class HashComparison final {
 public:
  explicit HashComparison(const HashHistory& own) : own_(own) {}

  // Returns true if the report told something new about a difference. REQUIRES: it has hashes.
  bool Take(const wire::StateReport& report);
  // Compares hashes that came before this replica had applied their entry.
  void CatchUp();
  // Fills in all but the group, `verified` and `wants_reply`.
  wire::StateReport MakeReport() const;

  raft::Index equal_at() const { return equal_at_; }
  raft::Index differs_at() const { return differs_at_; }
  bool differs() const { return differs_at_ != raft::Index(0); }
  // Whether differs_at() is the first index that differs.
  bool is_exact() const { return differs_at_ == equal_at_ + 1; }
  // What differs, such as a key. Nothing while further reports may tell more.
  const std::optional<std::string>& finding() const { return finding_; }

 private:
  struct Early {
    wire::HashOrigins origins;
    wire::StateHashes hashes;
  };

  void Compare(const wire::HashOrigins& origins, const wire::StateHashes& theirs);
  std::optional<std::string> Explain(const wire::StateReport& report) const;

  const HashHistory& own_;
  raft::Index equal_at_;
  raft::Index differs_at_;
  raft::Index peer_oldest_;
  bool writes_differ_ = false;  // at differs_at_
  std::optional<std::string> finding_;
  std::optional<Early> early_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_HASH_COMPARISON_H_
