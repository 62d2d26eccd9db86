// HubWatch: everything that the hubs of a universe have applied, as their replicas apply it; and
// hubs that an operator restores from a backup.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WATCH_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WATCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/hub/hub_service.h"
#include "framework/machine/state_machine.h"
#include "framework/node/node.h"
#include "sim/scenario/stage.h"
#include "workloads/documents/sync_oracle.h"

namespace lockstep::docs {

// What has been applied, by whichever replica was the first to. All of the hub's versions, whatever
// it has forgotten since.
class HubWatch final {
 public:
  HubWatch(sim::Stage& stage, std::string space) : stage_(stage), space_(std::move(space)) {}

  // As ConfigureHub, with more paths. "/test/backup" copies all rows, and "/test/restore" brings
  // them back under a new epoch. "/test/rollback" does that and keeps the epoch, as a copied
  // directory does. "/test/wipe" keeps only the tokens and the retention policy.
  void Configure(replica::NodeOptions& options, const HubServiceOptions& service);

  // By tenant. Heads are not filled in.
  const std::map<std::string, HubTruth>& ever() const { return ever_; }
  // What was applied after the backup that came back; by document and revision.
  using Undone = std::map<std::pair<std::string, Revision>, Head>;
  const Undone& undone() const { return undone_; }
  // Whether the hub has deleted and purged the document, and nobody has begun it anew.
  bool HasPurged(const std::string& tenant, const std::string& id) const;
  const HubPast& past() const { return past_; }
  // The operator is about to set SchemaOf(n_max), and insists until the hub has it.
  void WillSetSchema(const std::string& tenant, int64_t n_max) {
    past_.refusals.NoteSchema(tenant, n_max);
  }
  uint64_t restored() const { return restored_; }
  // Versions that a restored hub refused, because another store had uploaded their expiry first.
  const std::vector<Head>& expired_before_return() const { return expired_before_return_; }
  // After which restore that epoch began; 0: the first one, or none that is known.
  size_t RestoresBefore(uint64_t epoch) const;
  // A store still had that change queued when it began anew with the restored hub: what was undone
  // of it is not lost.
  void Keeps(const std::string& id, const Revision& rev) { undone_.erase({id, rev}); }
  // A store of the tenant has pulled everything: what the hub has erased is in none of its rows;
  // nor is what was refused of such documents, but for dead letters. "": it is not.
  std::string CheckErased(Fiber& fiber, const ReadState& state, const std::string& tenant) const;
  // A store has just been opened: it is at least where the hub was told that it is. "": it is.
  std::string CheckTold(const ReadState& state) const;

  // What became of the hub's time.
  struct Times final {
    uint64_t index = 0;            // of the last command
    int64_t last_ms = 0;           // its time
    int64_t last_expiry_ms = 0;    // the latest time by which a document was deleted
    int64_t revision_lead_ms = 0;  // the most that going back can have left revisions ahead
    bool may_go_back = false;      // by the agreed protocol version
  };
  const Times& times() const { return times_; }

 private:
  class Machine;
  class Door;

  // What has become of a document when it was its time.
  struct Fate final {
    std::string tenant;
    std::string id;
    Revision rev;  // of the tombstone
    bool is_purge = false;
    HubTruth::Version tombstone;  // of a document that has ended
  };

  // Whether nobody has noted this entry yet; and who asks with the second one has. (In between it
  // may find out that its disk is damaged, or another one may be faster.)
  bool IsNews(uint64_t index) const { return index > index_; }
  bool IsFirst(uint64_t index);
  void Fail(const std::string& text) { stage_.Fail(text, "hub"); }
  void NoteTime(const machine::ApplyContext& context);
  // An old change must not bring back what was deleted and purged. [reference: I17]
  void CheckGrave(const std::string& tenant, const std::string& id, const Edit& edit);
  void CheckLife(const std::string& tenant, const std::string& id, const Edit& edit);
  void NotePush(std::string_view request, std::string_view reply, int64_t now_ms,
                uint32_t machine_version);
  absl::StatusOr<std::vector<Fate>> ReadFates(Fiber& fiber, const machine::StoreView& view,
                                              const std::map<std::string, uint64_t>& before) const;
  absl::Status NoteRetention(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                             const std::map<std::string, uint64_t>& before);
  absl::Status NoteErasure(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                           std::string_view request, int64_t now_ms);
  absl::Status NoteCommit(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                          const Document& request, const HubReply& reply);
  absl::Status NoteRestore(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                           uint64_t epoch);

  sim::Stage& stage_;
  const std::string space_;
  uint64_t index_ = 0;
  Times times_;
  std::map<std::string, HubTruth> ever_;
  Undone undone_;
  std::vector<Head> expired_before_return_;
  std::set<Revision> ever_undone_;
  std::vector<uint64_t> epochs_;                            // of restores
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> told_;  // by node: epoch, checkpoint
  // What was purged, by tenant and id: the greatest revision, and when it was deleted the last
  // time.
  struct Grave final {
    Revision rev;
    uint64_t sequence = 0;
    size_t versions = 0;  // that it had ever had
  };
  std::map<std::pair<std::string, std::string>, Grave> graves_;
  // By tenant and id: the sequence of the last erasure; and the marks of what was there before.
  std::map<std::pair<std::string, std::string>, uint64_t> erased_;
  std::set<std::string> erased_marks_;
  HubPast past_;
  uint64_t restored_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WATCH_H_
