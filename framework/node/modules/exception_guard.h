// An exception in a module's handler fails that request, and not the node.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MODULES_EXCEPTION_GUARD_H_
#define LOCKSTEP_FRAMEWORK_NODE_MODULES_EXCEPTION_GUARD_H_

#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_types.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// Callers get this text instead of the exception's, because they may not have logged in.
inline constexpr char kHandlerThrew[] =
    "a handler threw an exception; see handler.failed in the log";

// Borrows the environment, and outlives the handlers that it guards.
class ExceptionGuard final {
 public:
  explicit ExceptionGuard(runtime::Environment& environment) : environment_(environment) {}

  // Returns false if `handler` has thrown, and logs that. std::bad_alloc passes, because any code
  // may have been interrupted. The handler may suspend.
  bool Run(std::string_view name, absl::FunctionRef<void()> handler);
  // Answers 500 for `next`, which it borrows.
  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next);
  // Answers INTERNAL. Call it after all other guards were added.
  void GuardMethods(edge::GrpcRegistry& methods);

 private:
  runtime::Environment& environment_;
  MonoTime quiet_until_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MODULES_EXCEPTION_GUARD_H_
