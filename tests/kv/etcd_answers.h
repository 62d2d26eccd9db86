// What an etcd answers to the workload's requests, in a form that can be compared.
#ifndef LOCKSTEP_TESTS_KV_ETCD_ANSWERS_H_
#define LOCKSTEP_TESTS_KV_ETCD_ANSWERS_H_

#include <string>

#include "framework/edge/grpc/grpc_client.h"
#include "kv/state/command.h"
#include "workloads/kv/kv_model.h"

namespace lockstep::kv {

// Without what differs from server to server: who answered in which term, and what is left of a
// lease's time. Keys and leases without an order are sorted.
std::string CanonicalAnswer(CommandKind kind, const std::string& response);

// Suspends for up to ten seconds.
ModelAnswer AskServer(Fiber& fiber, edge::GrpcChannel& server, CommandKind kind,
                      const std::string& request);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_TESTS_KV_ETCD_ANSWERS_H_
