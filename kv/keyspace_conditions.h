// What an etcd keyspace contributes to the health model.
#ifndef LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_
#define LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_

#include <string>
#include <vector>

#include "kv/api/quota/space.h"
#include "lockstep/health.h"

namespace lockstep::kv {

// Appends what this node sees of the keyspace's quota, alarms and revisions. `keyspace`: its name,
// or empty for the main one. Suspends.
void ExamineKeyspace(Fiber& fiber, Caller& caller, Space& space, const std::string& keyspace,
                     std::vector<Condition>& conditions);

// "NOSPACE", "CORRUPT"; outdated if this node lags behind. Suspends.
std::vector<std::string> NamesOfRaisedAlarms(Fiber& fiber, Caller& caller);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_KEYSPACE_CONDITIONS_H_
