// Settler: ends the transactions of others, and waits for their locks.
//
// There is no coordinator. Whoever asks all parts for their votes, and has "no" written where there
// is none, comes to the same decision.
#ifndef LOCKSTEP_KV_PARTITIONS_SETTLER_H_
#define LOCKSTEP_KV_PARTITIONS_SETTLER_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "google/protobuf/repeated_field.h"  // lint: allow(heavy) anchors are such a field
#include "kv/partitions/concluder.h"
#include "kv/partitions/counts.h"
#include "kv/partitions/partitions.h"

namespace lockstep::ranges {

struct Decision final {
  enum class Kind { kCommitted, kAborted, kTooOld };
  Kind kind = Kind::kAborted;
  Stamp stamp = 0;  // kCommitted
};

// What the answers of all parts add up to, in the order of the parts. Each is a vote, or what a
// Settle returned. The first error is returned if the others do not decide.
absl::StatusOr<Decision> Decide(const std::vector<absl::StatusOr<internal::Result>>& answers);

// A transaction that was sent twice may have been cut by two maps. It can then never commit, so a
// vote with other anchors becomes ABORTED.
void RefuseOtherCut(const google::protobuf::RepeatedPtrField<std::string>& anchors,
                    absl::StatusOr<internal::Result>& answer);

// Borrows what it is made of. The methods suspend.
class Settler final {
 public:
  Settler(Partitions& partitions, Concluder& concluder, GatewayCounts& counts)
      : partitions_(partitions), concluder_(concluder), counts_(counts) {}

  // Asks the partition that has the key, an anchor or a written key, and puts it into `asked`.
  absl::StatusOr<internal::Result> SettlePart(Fiber& fiber, const std::string& id,
                                              const std::string& key, MonoTime deadline,
                                              Partition& asked);
  // Decides the transaction that writes the key, and has its parts resolved.
  absl::StatusOr<Decision> Settle(Fiber& fiber, const std::string& id, const std::string& key,
                                  MonoTime deadline);
  // The same for one that has an unfinished vote in the partition; nothing if it has none.
  absl::Status SettleVote(Fiber& fiber, const Partition& partition, const std::string& id,
                          MonoTime deadline);
  // Has that vote finished at once if all parts have voted, and aborts nothing. False: they have
  // not.
  bool FinishIfCommitted(Fiber& fiber, const Partition& partition, const std::string& id);

  // Waits until `holder` has no locks in the partition, and settles it if that takes long. False:
  // the deadline has come, or the waiter should give way. `waiter` is the id of a transaction that
  // may hold locks elsewhere, or empty. It waits only for younger transactions and for those that
  // wait for nobody, so there is no deadlock.
  bool AwaitUnlocked(Fiber& fiber, const Partition& partition, const std::string& holder,
                     const std::string& waiter, MonoTime deadline);
  // By replicas that may lag: whether all parts of the holder have voted.
  bool HasAllVotes(Fiber& fiber, const Partition& partition, const std::string& holder);

 private:
  absl::StatusOr<internal::Result> VoteOf(Fiber& fiber, const Partition& partition,
                                          const std::string& id);
  // The votes of all parts as some replicas have them; nothing if one is missing.
  struct Votes final {
    std::shared_ptr<const PartitionMap> map;  // owns `parts`
    std::vector<const Partition*> parts;
    std::vector<absl::StatusOr<internal::Result>> answers;
  };
  std::optional<Votes> AllVotes(Fiber& fiber, const std::string& id, const internal::Result& vote);
  // The holder's own gateway may not know that somebody waits. False: a vote is missing.
  bool ResolveIfCommitted(Fiber& fiber, const std::string& id, const internal::Result& vote,
                          Concluder::Finish finish);
  // `vote`: of any part.
  absl::StatusOr<Decision> SettleAll(Fiber& fiber, const std::string& id,
                                     const internal::Result& vote, MonoTime deadline);

  Partitions& partitions_;
  Concluder& concluder_;
  GatewayCounts& counts_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_SETTLER_H_
