// The gRPC client and server together: concurrent calls, their metrics, and the limits on streams.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/grpc/grpc_health.h"
#include "framework/edge/grpc/grpc_metrics.h"
#include "framework/fiber/parallel.h"
#include "workloads/components/edge/grpc_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class GrpcCallsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = GrpcCallsTrial;
    Steps(16, [this] {
      (this->*Pick({&Self::CallTogether, &Self::OpenManyStreams, &Self::AskHealth}))();
      Sleep();
      Equal("what an idle gRPC server holds", port_->InUse(), "");
    });
  }

 private:
  void Open(const edge::GrpcServerOptions& options) {
    port_.emplace(environment_, server_network_, options, OneIn(2));
    channel_.emplace(
        environment_.scheduler, environment_.network, kAddress,
        edge::GrpcChannelOptions{.limits = {}, .stream_queued_bytes_max = Below(2000)});
  }

  void CallTogether() {
    edge::GrpcServerOptions options;
    options.limits.stream_window_bytes = static_cast<int>(Between(100, 5000));
    Open(options);
    port_->registry.AddUnary(
        "/t.Echo/Fail", [](Fiber&, const edge::GrpcRequest& request, std::string* response) {
          *response = "unused";
          return edge::GrpcStatus(static_cast<edge::GrpcCode>(request.message.size()),
                                  std::string(request.message));
        });
    port_->registry.MeasureTimes();
    counts_.clear();
    fiber::RunInParallel(fiber_, "trial.call", 1 + Below(6), [this](Fiber& own, size_t) {
      for (int i = 0; i < 3; ++i) OneIn(2) ? CallUnary(own) : CallStream(own);
    });
    edge::MetricText metrics;
    edge::WriteGrpcMetrics(port_->registry, metrics);
    const std::string text = metrics.text();
    for (const auto& [series, count] : counts_)
      Contains("the gRPC metrics", text, Text("\ngrpc_server_", series, " ", count, "\n"));
  }

  void Count(const std::string& method, const char* type, edge::GrpcCode code, size_t received,
             size_t sent) {
    const std::string labels =
        Text("grpc_method=\"", method, R"(",grpc_service="t.Echo",grpc_type=")", type, "\"}");
    ++counts_["started_total{" + labels];
    ++counts_["handling_seconds_count{" + labels];
    ++counts_[Text("handled_total{grpc_code=\"", edge::GrpcCodeName(code), "\",", labels)];
    counts_["msg_received_total{" + labels] += received;
    counts_["msg_sent_total{" + labels] += sent;
  }

  void CallUnary(Fiber& fiber) {
    const std::string message = Bytes(Below(3000));
    Equal("an echo", channel_->Call(fiber, kUnaryEcho, message).response, message);
    Count("Unary", "unary", edge::GrpcCode::kOk, 1, 1);
    const std::string text = "%" + Bytes(Below(15)) + "~";
    const edge::GrpcResult failed = channel_->Call(fiber, "/t.Echo/Fail", text);
    Equal("a handler's error", Text(static_cast<int>(failed.code), failed.message, failed.response),
          Text(text.size(), text));
    Count("Fail", "unary", failed.code, 1, 0);
    const auto [method, error] = Pick<std::pair<const char*, const char*>>(
        {{"/t.Echo/X", "unknown method X for service t.Echo"},
         {"/a.B/X", "unknown service a.B"},
         {"/z.B/X", "unknown service z.B"},
         {"/X", "malformed method name: /X"}});
    Equal("the error for a missing method", channel_->Call(fiber, method, message).message, error);
  }

  void CallStream(Fiber& fiber) {
    const std::string method = PickText({"Stream", "Kept"});
    const auto stream = Ok("a stream", channel_->OpenStream(fiber, "/t.Echo/" + method));
    std::vector<std::string> sent(Below(6));
    for (std::string& message : sent) message = Bytes(Below(1500));
    fiber::Scope writer(environment_.scheduler);
    writer.Spawn("trial.write", [&](Fiber& own) {
      for (const std::string& message : sent)
        Expect("an open stream takes a message", stream->Write(own, message));
      stream->EndWrites();
    });
    fiber.SleepFor(Milliseconds(Between(0, 20)));
    std::vector<std::string> read;
    for (std::string message; stream->Read(fiber, &message, now() + Seconds(5));)
      read.push_back(message);
    Expect("a stream echoes all its messages",
           read == sent && stream->is_done() && stream->status().ok());
    Expect("an ended stream takes no message", !stream->Write(fiber, ""));
    Count(method, "bidi_stream", edge::GrpcCode::kOk, sent.size(), sent.size());
  }

  void OpenManyStreams() {
    edge::GrpcServerOptions options;
    const edge::StreamLimits limits =
        options.budget.streams = {2 + Below(5), 1 + Below(3), Seconds(Between(1, 3))};
    Open(options);
    std::vector<std::unique_ptr<edge::GrpcClientStream>> kept;
    std::vector<std::unique_ptr<edge::GrpcClientStream>> with_fiber;
    for (int i = 0; i < 12; ++i) {
      auto& list = OneIn(2) ? kept : with_fiber;
      if (!list.empty() && OneIn(4)) list.pop_back();
      // A stream waits longer if another has just had its turn.
      Sleep(limits.patience);
      const MonoTime begun = now();
      auto stream =
          Ok("a stream", channel_->OpenStream(fiber_, &list == &kept ? kKeptEcho : kStreamEcho));
      stream->Write(fiber_, "");
      const bool is_admitted = kept.size() + with_fiber.size() < limits.calls_max;
      Duration wait =
          is_admitted && with_fiber.size() == limits.fibers_max ? limits.patience : Duration(0);
      if (wait > Duration(0) && OneIn(2)) {
        Sleep(wait /= 2);
        with_fiber.pop_back();
      }
      std::string message;
      const bool is_served = stream->Read(fiber_, &message);
      Equal("whether a stream is served", is_served,
            is_admitted && with_fiber.size() < limits.fibers_max);
      Lasted("a stream's wait for its turn", begun, wait);
      if (is_served) {
        list.push_back(std::move(stream));
      } else {
        Equal("the refusal of a stream", stream->status().message, options.limits.busy_text);
      }
    }
  }

  void AskHealth() {
    Open({});
    edge::AddHealthService(port_->registry, [this](absl::string_view service) {
      return service == "db" ? static_cast<edge::GrpcHealth>(health_)
                             : edge::GrpcHealth::kServiceUnknown;
    });
    const std::string request = "\n\002db";
    const auto watch = Ok("a stream", channel_->OpenStream(fiber_, "/grpc.health.v1.Health/Watch"));
    watch->Write(fiber_, request);
    for (int i = 0; i < 8; ++i) {
      const char before = std::exchange(health_, static_cast<char>(Below(3)));
      const std::string wanted = health_ == 0 ? "" : Text('\b', health_);
      std::string message = wanted;
      Equal("whether a health watch reports",
            watch->Read(fiber_, &message, now() + Milliseconds(1100)), i == 0 || before != health_);
      Equal("the watched health", message, wanted);
      const std::string unknown =
          PickText({"", "\020\x80\001", "\02112345678", "\022\001x", "\0251234", "\n\001x"});
      const auto check = [&](const std::string& bytes) {
        return channel_->Call(fiber_, "/grpc.health.v1.Health/Check", bytes);
      };
      const edge::GrpcResult result = check(unknown + request);
      Equal("the health", result.message + result.response, wanted);
      Equal("the health of an unknown service", check(unknown).message, "unknown service");
      const std::string bad = PickText({"\x80", "\020", "\0211234567", "\022", "\022\002x",
                                        "\025123", "\023", "\n\001\xff", std::string(11, '\x80')});
      Contains("the error for a malformed request", check(request + bad).message, "malformed");
    }
  }

  char health_ = 0;
  std::map<std::string, size_t> counts_;
  std::optional<GrpcPort> port_;
  std::optional<edge::GrpcChannel> channel_;
};

}  // namespace

void TryGrpcCalls(const Setup& setup) { GrpcCallsTrial(setup).Run(); }

}  // namespace lockstep::components
