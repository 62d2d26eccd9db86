// HubOperator: who runs the hub of a universe, over its HTTP.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_OPERATOR_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_OPERATOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/random.h"
#include "framework/runtime/environment.h"
#include "sim/scenario/stage.h"
#include "workloads/documents/sync_oracle.h"

namespace lockstep::docs {

inline std::vector<runtime::Address> HubAddresses() { return {"n1:2379", "n2:2379", "n3:2379"}; }

// A hub of three nodes without a HubWatch. With `machine_version` 0 it is raised as in production,
// once the members have agreed.
void StartPlainHub(sim::Stage& stage, uint32_t machine_version = 0);

// Makes tokens, tries doors that must be locked, and asks for everything in the end. Whatever takes
// a Fiber& suspends, and asks again until a node of the hub answers.
class HubOperator final {
 public:
  static constexpr char kToken[] = "the operator's";
  static constexpr char kSpace[] = "agents";

  // `random` outlives this.
  HubOperator(sim::Stage& stage, base::SequentialRandom& random) : stage_(stage), random_(random) {}
  HubOperator(const HubOperator&) = delete;
  HubOperator& operator=(const HubOperator&) = delete;

  void MakeTokens(Fiber& fiber, runtime::Environment& environment);
  // "" until it is made. The reference stays.
  const std::string& TokenOf(const std::string& tenant) { return tokens_[tenant]; }
  // As the administrator.
  void Insist(Fiber& fiber, runtime::Environment& environment, const std::string& target,
              const std::string& body);
  // Posts the fields for the tenant "ours", and returns the string `wanted` of the answer.
  std::string Obtain(Fiber& fiber, runtime::Environment& environment, const std::string& token,
                     const char* path, const std::string& fields, const char* wanted);
  // For what follows: of the tenant's own administrator, of "ours".
  void MakeKeeperToken(Fiber& fiber, runtime::Environment& environment);
  // A document that may be there or not.
  void Erase(Fiber& fiber, runtime::Environment& environment, const std::string& id);
  // What documents must look like to be taken from now on; "{}": anything.
  void SetSchema(Fiber& fiber, runtime::Environment& environment, const std::string& schema);
  // One of several; what is refused must be refused, and say nothing.
  void TryDoor(Fiber& fiber, runtime::Environment& environment);
  // Whether a document is about to end.
  bool HasEnding(Fiber& fiber, runtime::Environment& environment);
  // What the hub has of the tenant, with all versions that it tells.
  HubTruth ReadTruth(Fiber& fiber, runtime::Environment& environment, const std::string& tenant);
  // Pulls from the newest checkpoint that has missed a purged tombstone. The hub must refuse it.
  void ProbePurgedTombstones(Fiber& fiber, runtime::Environment& environment,
                             const std::string& tenant);

  // One request to a random node: status and body.
  using Answer = std::pair<int, Document>;
  absl::StatusOr<Answer> Call(Fiber& fiber, runtime::Environment& environment,
                              const std::string& token, const std::string& method,
                              const std::string& target, const std::string& body,
                              Duration timeout = Seconds(3));

 private:
  // What a node of the hub says in the end.
  int Post(Fiber& fiber, runtime::Environment& environment, const std::string& token,
           const std::string& target, const std::string& body);
  std::string MakeToken(Fiber& fiber, runtime::Environment& environment, const std::string& tenant,
                        const std::string& permissions);
  // False: it has to be asked again, from the beginning.
  bool ReadHeads(Fiber& fiber, runtime::Environment& environment, const std::string& tenant,
                 HubTruth& truth, int64_t* now_ms);
  bool ReadVersions(Fiber& fiber, runtime::Environment& environment, const std::string& tenant,
                    const std::string& id, HubTruth::One& one);

  sim::Stage& stage_;
  const std::vector<runtime::Address> hub_ = HubAddresses();
  base::SequentialRandom& random_;
  std::map<std::string, std::string> tokens_;  // by tenant
  std::string keeper_token_;                   // of who may change more than documents
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_OPERATOR_H_
