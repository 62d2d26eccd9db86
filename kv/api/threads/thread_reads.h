// ThreadReads: Range and read-only Txn on a client thread.
//
// It forwards a call that is invalid, is not permitted or meets an alarm.
// Shard 0 then words the refusal and writes the audit log.
#ifndef LOCKSTEP_KV_API_THREADS_THREAD_READS_H_
#define LOCKSTEP_KV_API_THREADS_THREAD_READS_H_

#include <memory>
#include <optional>

#include "framework/node/threads/thread_service.h"
#include "kv/api/gate.h"
#include "kv/api/threads/view_permissions.h"
#include "kv/state/kv_machine.h"

namespace lockstep::kv {

inline constexpr char kThreadRangeMethod[] = "/etcdserverpb.KV/Range";
inline constexpr char kThreadTxnMethod[] = "/etcdserverpb.KV/Txn";

struct ThreadOptions final {
  ClusterId cluster;
  ServiceOptions service;
  ResponseLimits responses;
};

// Borrows the caller and the gate of its thread.
class ThreadReads final {
 public:
  ThreadReads(const replica::ThreadContext& context, const ThreadOptions& options, Caller& caller,
              const Gate& gate);

  void Register(edge::GrpcRegistry& registry);
  // ViewPermissions::Of in a new view. Suspends.
  std::shared_ptr<const Rights> CurrentRights(Fiber& fiber, const Identity& identity);
  const KvCounts& counts() const { return machine_.counts(); }

 private:
  using Permits = absl::FunctionRef<bool(const Rights&)>;

  template <typename Request>
  void Add(edge::GrpcRegistry& registry, const char* method, CommandKind kind);
  edge::GrpcStatus Read(const Call& call, CommandKind kind, replica::Consistency consistency,
                        bool is_lookup, Permits permits);
  // Nothing: the response exceeds `bytes_max`.
  std::optional<edge::GrpcStatus> Answer(const Call& call, CommandKind kind,
                                         const replica::BorrowedView& view, size_t bytes_max);
  edge::GrpcStatus AnswerLarge(const Call& call, CommandKind kind, const Identity& identity);

  Caller& caller_;
  const Gate& gate_;
  const ClusterId cluster_;
  const int txn_ops_max_;
  replica::ViewSource views_;
  ViewPermissions permissions_;
  // It is never loaded, so it knows no users and no alarms. Apart from those, the two queries
  // depend on the view alone.
  KvMachine machine_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_THREADS_THREAD_READS_H_
