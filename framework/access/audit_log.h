// AuditLog: who has asked this member to change what, in a file of its data directory.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_LOG_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_LOG_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/access/audit_chain.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/disk.h"
#include "framework/runtime/environment.h"
#include "lockstep/health.h"

namespace lockstep::access {

inline constexpr char kAuditLogFile[] = "audit.log";

// A request that is longer as JSON is truncated.
inline constexpr size_t kAuditedRequestBytesMax = size_t{64} * 1024;

// Borrows the environment.
class AuditLog final {
 public:
  // What is told of a call. Copies, because the message of a call that is given up goes first.
  struct Asked final {
    std::string method;
    std::string request;  // as JSON; "": there is nothing to show
    std::string peer;
    std::function<std::string(Fiber&)> find_user;
    std::string user{};  // "": not found yet
  };

  struct Outcome final {
    edge::GrpcStatus status;
    int64_t revision = 0;  // that the call has made; 0: none
  };

  AuditLog(runtime::Environment& environment, std::string path);
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Has the call served and notes the result that `serve` stores. If the client gives it up, notes
  // `status`. Suspends until the line is on the disk, or until the deadline; while the disk takes
  // none, lines wait and calls do not.
  void Note(Fiber& fiber, Asked asked, MonoTime deadline, edge::GrpcStatus status,
            absl::FunctionRef<void(Outcome&)> serve);
  // Reports it while its lines cannot be written.
  void Examine(std::vector<Condition>& conditions) const;

 private:
  void Add(std::string line);
  // Of what waits, if that is too much.
  void DropOldest();
  std::string LineOf(Fiber& fiber, const Asked& asked, const Outcome& outcome);
  // Writes what waits, for ever.
  void Run(Fiber& fiber);
  absl::Status Write(Fiber& fiber);
  // Goes on where this object has come to, or else behind the file's last whole line: what a crash
  // or a failure left behind it is cut off.
  absl::Status Open(Fiber& fiber);
  absl::Status FindEnd(Fiber& fiber, runtime::File& file);

  runtime::Environment& environment_;
  const std::string path_;
  std::unique_ptr<runtime::File> file_;  // null: to be opened
  bool has_end_ = false;                 // the next two are known
  uint64_t end_ = 0;
  AuditChain chain_;
  std::deque<std::string> waiting_;
  uint64_t lost_ = 0;  // lines, since the last one that was written
  uint64_t torn_ = 0;  // bytes that a power loss has left of the last write, to be cut off
  uint64_t noted_ = 0;
  uint64_t written_ = 0;  // of those that were noted
  absl::Status last_write_;
  fiber::WaitQueue work_;
  fiber::WaitQueue done_;
  fiber::Scope scope_;
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_LOG_H_
