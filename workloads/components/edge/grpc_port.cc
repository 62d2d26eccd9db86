#include "workloads/components/edge/grpc_port.h"

#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_join.h"
#include "workloads/components/trial.h"

namespace lockstep::components {
namespace {

class EchoKeeper final : public edge::GrpcStreamKeeper {
 public:
  explicit EchoKeeper(int& running) : running_(++running) {}
  ~EchoKeeper() override { --running_; }

  void OnReadable(edge::GrpcOpenStream& stream) override {
    stream_ = &stream;
    OnRoom();
  }
  void OnRoom() override {
    using enum edge::GrpcOpenStream::Taken;
    for (;; has_message_ = false) {
      const auto taken = has_message_ ? kMessage : stream_->Read(&message_);
      if (taken == kEnd) stream_->Finish({});
      has_message_ = taken == kMessage;
      if (!has_message_ || !stream_->HasRoom(message_.size())) return;
      const auto room = stream_->HoldRoom(message_.size());
      const absl::string_view whole = message_;
      stream_->Write({whole.substr(0, whole.size() / 2), whole.substr(whole.size() / 2)});
    }
  }
  void OnDrain() override { stream_->Finish({edge::GrpcCode::kUnavailable, "draining"}); }

 private:
  int& running_;
  edge::GrpcOpenStream* stream_ = nullptr;
  std::string message_;
  bool has_message_ = false;
};

void AddEchoMethods(edge::GrpcRegistry& registry, int& running) {
  registry.AddUnary(
      kUnaryEcho, [](Fiber&, const edge::GrpcRequest& request, std::string* response) {
        for (size_t i = 0; i < request.metadata.size(); ++i)
          *response += Text(request.metadata.name(i), "=", request.metadata.value(i), ";");
        response->append(request.message.data(), request.message.size());
        return edge::GrpcStatus();
      });
  registry.AddUnary(kSleepMethod,
                    [&running](Fiber& fiber, const edge::GrpcRequest& request, std::string*) {
                      const EchoKeeper counted(running);
                      fiber.SleepFor(Milliseconds(std::stoi(std::string(request.message))));
                      return edge::GrpcStatus();
                    });
  registry.AddStreaming(kStreamEcho, [&running](Fiber& fiber, const edge::GrpcRequest&,
                                                edge::GrpcServerStream& stream) {
    const EchoKeeper counted(running);
    for (std::string message; stream.Read(fiber, &message);) stream.Write(fiber, message);
    return edge::GrpcStatus();
  });
  registry.AddStreaming(
      kKeptEcho, [&running](Fiber&, const edge::GrpcRequest&, edge::GrpcServerStream& stream) {
        stream.KeepOpen(std::make_unique<EchoKeeper>(running));
        return edge::GrpcStatus();
      });
}

}  // namespace

GrpcPort::GrpcPort(runtime::Environment& environment, runtime::Network& network,
                   const edge::GrpcServerOptions& options, bool is_shared)
    : listener(network.Listen("server:80").value()),
      server(environment.scheduler, environment.trace, registry, options),
      http(environment.scheduler, environment.trace, pages),
      accepting(environment.scheduler) {
  AddEchoMethods(registry, running);
  if (is_shared) {
    registry.SetHttp(pages);
    shared.emplace(environment.scheduler, environment.trace, server, http,
                   edge::SharedPortOptions{options.connections_max, options.preface_timeout});
  }
  accepting.Spawn("trial.accept", [this](Fiber& fiber) {
    shared ? shared->Serve(fiber, *listener) : server.Serve(fiber, *listener);
  });
}

void GrpcPort::Shutdown(Fiber& fiber, MonoTime deadline) {
  shared ? shared->Shutdown(fiber, deadline) : server.Shutdown(fiber, deadline);
}

std::string GrpcPort::InUse() const {
  const edge::GrpcBudget& budget = server.budget();
  std::map<std::string, size_t> counts = {{"handlers", running},
                                          {"calls", server.open_calls()},
                                          {"requests", budget.requests.used_bytes()},
                                          {"responses", budget.responses.used_bytes()},
                                          {"overflow", budget.overflow.used_bytes()},
                                          {"small", budget.small.used_bytes()},
                                          {"large", budget.large.used_bytes()},
                                          {"streamed", budget.streamed.used_bytes()},
                                          {"deferred", budget.deferred.used_bytes()},
                                          {"writes", budget.unsized_writes},
                                          {"streams", budget.streams.calls()},
                                          {"fibers", budget.streams.fibers()},
                                          {"users", budget.users_request_bytes.size()}};
  for (const auto& [name, method] : registry.methods()) {
    counts[name] = method.counts->started;
    for (const uint64_t ended : method.counts->ended) counts[name] -= ended;
  }
  std::erase_if(counts, [](const auto& count) { return count.second == 0; });
  return absl::StrJoin(counts, " ", absl::PairFormatter("="));
}

}  // namespace lockstep::components
