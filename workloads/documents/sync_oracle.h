// SyncOracle: what synced stores were told to write, what the hub says became of it, and whether
// that fits together.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_ORACLE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_ORACLE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/store/heads.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"
#include "workloads/documents/refusal_causes.h"

namespace lockstep::docs {

// The hub of one scope in the end, as it tells it.
struct HubTruth final {
  struct Version final {
    uint64_t sequence = 0;
    int64_t time_ms = 0;  // of the hub
    Revision base;
    std::vector<Revision> resolves;
    Head head;
    bool erases = false;       // the hub was told to
    bool is_returned = false;  // a restore had undone it, and a store uploaded it again
    // False at a hub before kHubPushRulesVersion, where it replaces only the revisions that it
    // names.
    bool follows_bookkeeping = true;
  };
  struct One final {
    Heads heads;
    std::map<Revision, Version> versions;  // all that were applied
  };
  std::map<std::string, One> documents;  // by id
  uint64_t checkpoint = 0;               // when the heads were asked for
};

// What has really happened to a hub, whatever was restored since: the causes of exemptions.
struct HubPast final {
  bool was_restored = false;  // or wiped, or rolled back
  std::set<std::string> purged_ids;
  // Of the versions that a restore took from the hub.
  std::set<std::string> undone_ids;
  std::set<std::string> undone_marks;
  RefusalCauses refusals;
};

// Bodies carry a mark, "w", that no other write has: what is found somewhere is told apart by it.
// (A tombstone has no document, and so no mark.)
std::string MarkOf(std::string_view document);
// One of these marks that some row says; "" if none does. (In a store, dead letters may.)
absl::StatusOr<std::string> FindMark(Fiber& fiber, const machine::StoreView& view,
                                     const std::set<std::string>& marks);

// Only documents with a greater "n" than that break it.
Document SchemaOf(int64_t n_max);
bool BreaksSchemaOf(int64_t n_max, std::string_view document);

class SyncOracle final {
 public:
  // `past` outlives this.
  explicit SyncOracle(const HubPast& past) : past_(past) {}

  // A store of that tenant is about to write the document.
  void WillWrite(const std::string& tenant, const Document& document);
  // It was acknowledged as durable.
  void Acknowledged(const Document& document);

  // What is wrong with a store by itself; "" if nothing: what was written is what was asked for, by
  // the own tenant, and no document ever went back.
  std::string CheckStore(Fiber& fiber, const ReadState& state, const std::string& tenant);
  // ... with the hub's truth of its tenant, and everything that was ever applied there.
  std::string CheckTruth(const std::string& tenant, const HubTruth& truth, const HubTruth& ever);
  // ... with a store that has pulled everything that its filter lets through. `is_gone`: whether
  // the hub has forgotten the document by now.
  static std::string CheckConverged(Fiber& fiber, const ReadState& state, const HubTruth& truth,
                                    const Document& filter,
                                    absl::FunctionRef<bool(const std::string& id)> is_gone);
  // ... whose documents shall have no greater "n" than that: those that others wrote may, and it
  // says which do.
  static std::string CheckViolations(Fiber& fiber, const ReadState& state, int64_t n_max);
  // Whatever was acknowledged was applied by the hub, or was refused for a cause and says so.
  std::string CheckNothingLost() const;
  // The disk of a store was lost, or went back: and with it what the hub has not heard of of the
  // writes behind that number.
  void Forgive(const std::string& store, uint64_t after = 0);
  // The store has queued this version for a restored hub. If another writer made it, Forgive covers
  // it too.
  void Carries(const std::string& store, std::string_view document);
  // A store has been opened that is a copy of another one, or comes from a backup of itself. Until
  // it learns of that, both are the same node.
  void Shared(uint64_t node) { shared_.insert(StoreOf(node)); }
  // Before such a store syncs. Each copy may give these changes a revision of its own.
  absl::Status NoteCopiedQueue(Fiber& fiber, const ReadState& state);
  bool IsShared(uint64_t node) const { return shared_.count(StoreOf(node)) != 0; }
  // Whether the hub may take the node for another one than it is. Counts the exemption.
  bool MayRejoin(uint64_t node) const;
  // As WillWrite, for a write through the HTTP API that is retried with its request id.
  void WillWriteAtHub(const std::string& tenant, const Document& document);
  // The hub has a retention policy by which it forgets versions within the run.
  void ExpectRetention() { has_retention_ = true; }
  // The hub's time went back, so its revisions may be that far ahead of it.
  void ExpectRevisionLead(int64_t ms) { revision_lead_ms_ = ms; }
  // A restore took this version from the hub. It need not arrive again if it was replaced, or if no
  // store has it any more; CheckStore and CheckConverged see to those that a store still shows.
  void Lost(const Head& head);

  uint64_t acknowledged() const { return acknowledged_.size(); }
  uint64_t rejected() const { return rejected_.size(); }
  uint64_t conflicts() const { return conflicts_; }

 private:
  std::string CheckBody(const std::string& tenant, std::string_view document) const;
  std::string CheckHeads(const std::string& id, const Heads& heads,
                         const HubTruth::One& ever) const;
  std::string CheckVersion(const std::string& tenant, const HubTruth::Version& version,
                           const HubTruth::One& ever) const;
  std::string CheckArrival(const std::string& id, const HubTruth::Version& version);
  void NoteDeadLetter(const std::string& tenant, const RejectedChange& letter);
  bool WasRefusedForCause(const std::string& mark) const;

  const HubPast& past_;
  std::map<std::string, std::pair<std::string, std::string>> written_;  // mark: tenant, body
  std::set<std::string> acknowledged_;                                  // marks
  std::map<std::string, std::set<std::string>> rejected_;  // by mark: codes of dead letters
  // By tenant and id: dead letters whose bodies an erasure took. Each accounts for one write.
  std::map<std::string, std::set<Revision>> emptied_;
  std::map<std::string, Revision> arrived_;
  std::set<uint64_t> shared_;
  std::set<std::string> copied_while_queued_;  // marks
  std::map<std::string, bool> hub_writes_;     // by mark: whether a restore undid it
  std::set<std::string> lost_;
  std::map<std::string, std::set<std::string>> carried_;  // marks, by store
  std::set<std::string> forgiven_;
  int64_t revision_lead_ms_ = 0;
  bool has_retention_ = false;
  uint64_t conflicts_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_ORACLE_H_
