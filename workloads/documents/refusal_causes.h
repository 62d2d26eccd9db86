// RefusalCauses: which of a hub's refusals of pushed changes had a real cause when they were made.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFUSAL_CAUSES_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFUSAL_CAUSES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "docs-memory/sync/protocol.h"
#include "framework/base/marks.h"

namespace lockstep::docs {

// Hears of events in the order of the hub's log. A restore undoes no cause, because the backup may
// have the rows that the cause left.
class RefusalCauses final {
 public:
  // The tenant's schema is about to become SchemaOf(n_max).
  void NoteSchema(const std::string& tenant, int64_t n_max);
  void NoteVersion(const std::string& tenant, const Revision& rev);
  void NotePurge(const std::string& tenant, const Revision& tombstone);
  void NoteErasure(const std::string& tenant, const std::string& id);
  // Before NoteRefusal of any of its changes.
  void NotePush(const PushRequest& push);
  void NoteRefusal(const PushRequest& push, const PushChange& change, const std::string& code);

  // Whether the document breaks a schema that the tenant has or had.
  bool BreaksSchema(const std::string& tenant, std::string_view document) const;
  bool WasErased(const std::string& tenant, const std::string& id) const;
  // The exemption for a write that the hub has refused with this code. Nullopt: the hub never did,
  // or had no cause.
  std::optional<marks::Mark> ExemptionOf(const std::string& mark, const std::string& code) const;

 private:
  struct Tenant final {
    int64_t lowest_n_max = INT64_MAX;
    Revision newest_version;
    Revision newest_purged;
    std::set<std::string> erased_ids;
    std::set<uint64_t> copied_stores;  // another store has pushed one of their revisions
    std::set<std::pair<uint64_t, Revision>> invalid;  // by node: changes that nothing may build on
  };

  std::optional<marks::Mark> FindInvalidity(const PushRequest& push, const Edit& edit,
                                            const std::string& code) const;
  std::optional<marks::Mark> FindLateness(const PushRequest& push, const PushChange& change,
                                          const std::string& code) const;

  std::map<std::string, Tenant> tenants_;
  std::map<std::pair<std::string, std::string>, marks::Mark> exemptions_;  // by mark and code
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFUSAL_CAUSES_H_
