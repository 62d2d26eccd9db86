// ProtocolRun: the state and the steps of RunProtocol.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_PROTOCOL_RUN_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_PROTOCOL_RUN_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "workloads/documents/alone/hub_model.h"
#include "workloads/documents/alone/lone_hub.h"

namespace lockstep::docs::alone {

class ProtocolRun final {
 public:
  explicit ProtocolRun(Turns& turns);
  void Run();

 private:
  // What a restore takes back.
  struct State final {
    std::vector<SpaceModel> spaces;
    HubPolicy policy;
    std::vector<std::string> audit;  // "action namespace count", without those of retention
  };

  static std::string CollectionOf(const std::string& id) { return id < "c" ? "c" : "cd"; }
  static Document ScopeOf(const SpaceModel& space) { return {{"tenant", "t"}, {"ns", space.name}}; }
  static Document NameOf(const SpaceModel& space, const std::string& id);
  static std::string Show(const ChangeVerdict& verdict);
  HubRules rules() const;
  SpaceModel& DrawSpace() { return state_.spaces[turns_.OneIn(5) ? 1 : 0]; }
  std::string DrawId();
  void Audit(const char* action, const SpaceModel& space, size_t count);
  int64_t WantedPurge();

  // protocol_writes.cc
  Document DrawBody(const SpaceModel& space, const std::string& id);
  PushChange DrawChange(const SpaceModel& space, uint64_t node);
  PushRequest DrawPush(SpaceModel& space);
  void Push();
  void PushWrongly();
  void WriteByApi();
  void EraseDocument();
  void SetSchema();

  // protocol_reads.cc
  void Compare(SpaceModel& space);
  PullRequest PullOf(const SpaceModel& space) const;
  void Pull();
  void CheckPage(const SpaceModel& space, const PullRequest& request, bool is_filtered,
                 const PullAnswer& page);
  void ReadPast();
  void ReadAudit();
  void ReadTotals();

  // protocol_run.cc
  SpaceModel NewSpace();
  void SetPolicy();
  void Retain();
  void Upgrade();
  void Restore();
  void EraseUser();
  void RepeatErasure(const Document& user);
  void PurgeFiles(const Document& user);

  Turns& turns_;
  LoneHub hub_;
  State state_;
  std::optional<std::pair<State, AllRows>> backup_;
  std::string token_;
  std::string filtered_token_;
  uint64_t filter_id_ = 0;
  uint64_t epoch_ = 0;
  int serial_ = 0;
  // The habits of this run.
  const int ids_ = turns_.Pick({1, 2, 4, 12});
  const int deletes_one_in_ = turns_.Pick({2, 2, 8});
  const int stale_one_in_ = turns_.Pick({1, 3, 10, 10});
  const int purges_one_in_ = turns_.Pick({5, 30, 1000});
};

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_PROTOCOL_RUN_H_
