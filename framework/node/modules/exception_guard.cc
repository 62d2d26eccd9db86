#include "framework/node/modules/exception_guard.h"

#include <new>
#include <string>

#include "framework/replica/apply_failure.h"

namespace lockstep::replica {
namespace {

// Any client could otherwise fill the log.
constexpr Duration kExceptionLogPause = Milliseconds(100);

class GuardedHttp final : public edge::HttpHandler {
 public:
  GuardedHttp(ExceptionGuard& guard, edge::HttpHandler& next) : guard_(guard), next_(next) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    edge::HttpResponse response;
    if (guard_.Run(request.path(), [&] { response = next_.Handle(fiber, request); }))
      return response;
    return edge::PlainText(500, std::string(kHandlerThrew) + "\n");
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return next_.Refuse(refusal);
  }

 private:
  ExceptionGuard& guard_;
  edge::HttpHandler& next_;
};

}  // namespace

bool ExceptionGuard::Run(std::string_view name, absl::FunctionRef<void()> handler) {
  std::string reason;
  try {
    handler();
    return true;
  } catch (const std::bad_alloc&) {
    throw;         // lint: allow(throw) the node must stop
  } catch (...) {  // lint: allow(catch_all) a module may throw any type
    reason = DescribeCurrentException();
  }
  const MonoTime now = environment_.scheduler.now();
  if (now < quiet_until_) return false;
  quiet_until_ = now + kExceptionLogPause;
  environment_.trace.Emit(runtime::TraceLevel::kError, "handler.failed",
                          {{"handler", std::string(name)}, {"error", reason}});
  return false;
}

std::unique_ptr<edge::HttpHandler> ExceptionGuard::GuardHttp(edge::HttpHandler& next) {
  return std::make_unique<GuardedHttp>(*this, next);
}

void ExceptionGuard::GuardMethods(edge::GrpcRegistry& methods) {
  const auto guarded = [this](Fiber& fiber, const edge::GrpcRequest& request, auto&& out,
                              const auto& next) {
    edge::GrpcStatus status;
    if (!Run({request.method.data(), request.method.size()},
             [&] { status = next(fiber, request, out); }))
      status = {edge::GrpcCode::kInternal, kHandlerThrew};
    return status;
  };
  // An interceptor would take a method off the client threads, or count as an administrator's
  // guard.
  for (const auto& [name, method] : methods.methods()) {
    if (method.thread_service == nullptr && method.http == nullptr &&
        !name.starts_with("/lockstep.Group/"))
      methods.Intercept(name, guarded, guarded);
  }
}

}  // namespace lockstep::replica
