// What an etcd keyspace contributes to the health model.
#ifndef LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_
#define LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_

#include <string>
#include <utility>
#include <vector>

#include "framework/base/early_warning.h"
#include "kv/api/quota/space.h"
#include "lockstep/health.h"

namespace lockstep::kv {

class KeyspaceExaminer final {
 public:
  // Borrows the caller. `keyspace`: its name, or empty for the main one.
  KeyspaceExaminer(Caller& caller, std::string keyspace)
      : caller_(caller), keyspace_(std::move(keyspace)) {}

  // Appends what this node sees of the keyspace's quota, alarms, users and revisions. Suspends.
  void Examine(Fiber& fiber, Space& space, std::vector<Condition>& conditions);

 private:
  void ExamineUsers(Fiber& fiber, std::vector<Condition>& conditions);

  Caller& caller_;
  const std::string keyspace_;
  base::Trend trend_;
  base::ProcedureTimer auth_setup_;
};

// "NOSPACE", "CORRUPT"; outdated if this node lags behind. Suspends.
std::vector<std::string> NamesOfRaisedAlarms(Fiber& fiber, Caller& caller);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_
