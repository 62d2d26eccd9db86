// AuditLog: who has asked this member to change what, in a file of its data directory.
#ifndef LOCKSTEP_KV_API_AUTH_AUDIT_LOG_H_
#define LOCKSTEP_KV_API_AUTH_AUDIT_LOG_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/disk.h"
#include "kv/api/auth/audit_chain.h"
#include "kv/api/caller.h"
#include "kv/gateway/request_summary.h"

namespace lockstep::kv {

inline constexpr char kAuditLogFile[] = "audit.log";

// Borrows the caller.
class AuditLog final {
 public:
  // `keyspace`: "" for the main one; the others have the file audit-NAME.log.
  explicit AuditLog(Caller& caller, const std::string& keyspace = "");
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Has the call served and notes what came of it, unless it read something that it was allowed to
  // read; also if the client gives it up, as it may have been carried out. Suspends until the line
  // is on the disk; while the disk takes none, lines wait and calls do not.
  edge::GrpcStatus Serve(const Call& call, std::string_view method,
                         absl::FunctionRef<edge::GrpcStatus()> serve);
  // Notes one message of an open stream, if it was refused for lack of permission. Suspends, but
  // does not wait for the disk.
  void NoteRefusal(Fiber& fiber, std::string_view method, std::string_view message,
                   const std::string& peer, const Credentials& credentials,
                   const edge::GrpcStatus& status);

 private:
  // What is told of a call.
  struct Asked final {
    std::string method;
    std::string request;  // as JSON; "": there is nothing to show
    std::string peer;
    std::string token;
    std::string client_name;
    std::string user{};  // "": to be found by the two above
  };

  std::string UserOf(Fiber& fiber, const Asked& asked);
  void Add(std::string line);
  // Of what waits, if that is too much.
  void DropOldest();
  std::string LineOf(Fiber& fiber, const Asked& asked, const edge::GrpcStatus& status);
  // The request as JSON, without values and passwords.
  std::string RequestOf(std::string_view method, std::string_view bytes);
  // Writes what waits, for ever.
  void Run(Fiber& fiber);
  absl::Status Write(Fiber& fiber);
  // Goes on where this object has come to, or else behind the file's last whole line: what a crash
  // or a failure left behind it is cut off.
  absl::Status Open(Fiber& fiber);
  absl::Status FindEnd(Fiber& fiber, runtime::File& file);

  Caller& caller_;
  const std::string path_;
  RequestSummary summary_;
  std::unique_ptr<runtime::File> file_;  // null: to be opened
  bool has_end_ = false;                 // the next two are known
  uint64_t end_ = 0;
  AuditChain chain_;
  std::deque<std::string> waiting_;
  uint64_t lost_ = 0;  // lines, since the last one that was written
  uint64_t torn_ = 0;  // bytes that a power loss has left of the last write, to be cut off
  uint64_t noted_ = 0;
  uint64_t written_ = 0;  // of those that were noted
  bool is_failing_ = false;
  fiber::WaitQueue work_;
  fiber::WaitQueue done_;
  fiber::Scope scope_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_AUDIT_LOG_H_
