// SpaceModel: what a hub holds of one namespace whose collections do not merge.
//
// It predicts every verdict and head. Limits on size may drop versions and tombstones sooner or
// later, so there it follows the hub, and checks that the limit was reached and is kept.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_HUB_MODEL_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_HUB_MODEL_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/sync/protocol.h"
#include "workloads/documents/alone/turns.h"

namespace lockstep::docs::alone {

struct HubRules final {
  uint32_t version = 0;
  int64_t now_ms = 0;
  HubPolicy policy;
  int64_t quota = 0;  // 0 unless the hub trims
};

struct VersionModel final {
  Edit edit;
  uint64_t sequence = 0;
  bool is_under_quota = false;
  int64_t replaced_ms = 0;  // 0: it is a head
  int64_t charged_at = -1;  // SpaceModel::version_bytes before it was replaced under a quota
};

struct DocumentModel final {
  Heads heads;
  std::map<Revision, VersionModel> versions;
  std::map<uint64_t, Heads> past;  // by sequence
  Revision grave;                  // of the namespace, when the document began
  Revision forgotten;
  std::set<Revision> purges;       // that have erased it
  std::set<uint64_t> just_aged{};  // sequences of versions, until FollowTrimming
  Revision unfiltered_erasure;     // the last one that covered all versions
  bool has_filtered_push = false;  // which may lengthen its row
  int64_t changed_ms = 0;
  int64_t charged_at = -1;  // likewise SpaceModel::tombstone_bytes

  bool is_tombstone() const;
  bool is_purge_filtered() const { return heads.erased != unfiltered_erasure; }
};

struct DeviceModel final {
  std::vector<std::pair<PushChange, ChangeVerdict>> sent;
  std::set<Revision> refused;
  uint64_t confirmed = 0;
  uint64_t checkpoint = 0;
  int64_t seen_ms = 0;
};

// The registered filter is {mine: true}, and the schema requires `valid`.
bool IsMine(const Head& head);

struct SpaceModel final {
  struct Pushed final {
    uint64_t node;
    bool is_filtered;
    const PushChange& change;
    bool is_called_forgotten;  // by the hub, which may say so of more versions than it must
  };
  struct Dropped final {
    std::string id;
    Revision rev;
    bool is_aged;  // the hub no longer knows the id
  };

  ChangeVerdict Push(const HubRules& rules, const Pushed& pushed);
  bool IsForbidden(const PushChange& change) const;
  bool IsRepeatedPurge(const std::string& id, const Revision& rev) const;
  void Write(const HubRules& rules, const std::string& id, const Edit& edit,
             bool is_filtered = false);
  // The hub's own deletion of all heads.
  Edit Deletion(const HubRules& rules, const std::string& id) const;
  // Returns when something falls due next.
  int64_t Retain(const HubRules& rules);
  void FinishPurges(const HubRules& rules);
  // `kept`: the revisions in the hub's history of each document.
  void FollowTrimming(Turns& turns, const HubRules& rules,
                      const std::map<std::string, std::set<Revision>>& kept);

  std::string name;
  std::map<std::string, DocumentModel> documents;
  std::map<uint64_t, DeviceModel> devices;
  std::vector<PushChange> applied;
  std::vector<Dropped> dropped;
  std::vector<std::pair<int64_t, Revision>> replaced;
  std::set<uint64_t> copied_stores;
  uint64_t last = 0;
  uint64_t floor = 0;
  Revision grave;
  Revision aged;  // the greatest version that may have gone for its age
  bool has_schema = false;
  // Upper bounds of all that was ever charged.
  int64_t version_bytes = 0;
  int64_t tombstone_bytes = 0;

 private:
  const DocumentModel& Find(const std::string& id, const DocumentModel& otherwise) const;
  std::string FlawOf(const HubRules& rules, const Pushed& pushed);
  std::string LatenessOf(const HubRules& rules, const Pushed& pushed, const DocumentModel& document,
                         const Edit& edit) const;
  ChangeVerdict Decide(const HubRules& rules, const Pushed& pushed);
  bool MayRepeatPurge(const HubRules& rules, const Pushed& pushed,
                      const DocumentModel& document) const;
  void Drop(const std::string& id, bool is_aged);
  int64_t DropOldTombstones(const HubRules& rules);
};

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_HUB_MODEL_H_
