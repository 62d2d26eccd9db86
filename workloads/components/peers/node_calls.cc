// Calls between running nodes: their replies, errors and times, and a peer that goes away.
#include "framework/node/peers/node_calls.h"

#include <algorithm>
#include <string>

#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

constexpr uint8_t kHugeMethod = 199;
constexpr uint8_t kEchoMethod = 200;

// The request is a status code, the seconds to sleep, and any text.
absl::StatusOr<std::string> EchoSlowly(Fiber& fiber, const std::string& request,
                                       MonoTime deadline) {
  std::string reply = Text(request, (deadline - fiber.now() + Milliseconds(500)) / Seconds(1));
  fiber.SleepFor(Seconds(request[1]));
  if (request[0] == 0) return reply;
  return absl::Status(static_cast<absl::StatusCode>(request[0]), reply);
}

class NodeCallsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    UseProductionLimits();
    replica::NodeOptions node = QuietOptions();
    node.upkeep = [](Fiber& fiber, replica::GroupClient& client, runtime::Environment&) {
      fiber::Scope servers(fiber.scheduler());
      servers.Spawn("trial.serve", [&client](Fiber& own) {
        client.node_calls().Serve(own, kHugeMethod, [](auto&&...) {
          return std::string(replica::kNodeCallBytesMax + 1, 'x');
        });
      });
      client.node_calls().Serve(fiber, kEchoMethod, EchoSlowly);
    };
    for (size_t member = 0; member < fleet_.size(); ++member) fleet_.Start(member, node);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(1));
    Steps(16, {&NodeCallsTrial::CallOnce});
    Steps(1, {&NodeCallsTrial::ExceedLimits});
    Steps(1, {&NodeCallsTrial::LosePeer});
    fleet_.PowerOff(fiber_);
  }

 private:
  using enum absl::StatusCode;

  absl::StatusOr<std::string> Call(Fiber& fiber, uint64_t to, const std::string& request,
                                   int timeout_s, uint8_t method = kEchoMethod) {
    absl::StatusOr<std::string> reply;
    const uint64_t user = Below(2);
    fleet_.RunOn(fiber, 0, [&](Fiber& own, replica::GroupClient& client) {
      own.set_client(user);
      reply = client.node_calls().CallToWrite(own, NodeId(to), GroupId(1), method, request,
                                              own.now() + Seconds(timeout_s));
    });
    return reply;
  }

  void CallOnce() {
    const uint64_t to = 1 + Below(4);
    const auto code = static_cast<char>(OneIn(2) ? 0 : Below(17));
    const char sleep_s = OneIn(4) ? 2 : 0;
    const int timeout_s = Pick({1, 1, 600, 601});
    const bool is_served = !OneIn(8);
    const std::string request = Text(code, sleep_s, Word());
    const MonoTime began = now();
    const auto reply =
        Call(fiber_, to, request, timeout_s, is_served ? kEchoMethod : kEchoMethod + 1);
    if (to > fleet_.size() || !is_served)
      return HasCode("a call without a server", reply.status(), kUnavailable);
    Lasted("a call", began, Seconds(std::min<int>(sleep_s, timeout_s)));
    if (sleep_s > timeout_s) return HasCode("a slow call", reply.status(), kDeadlineExceeded);
    HasCode("a handler's code", reply.status(), static_cast<absl::StatusCode>(code));
    Equal("its reply and timeout", reply.value_or(Text(reply.status().message())),
          Text(request, std::min(timeout_s, 600)));
  }

  void ExceedLimits() {
    HasCode("a call with a huge reply", Call(fiber_, 2, "", 1, kHugeMethod).status(), kInternal);
    // Each group has a window of its own, and the unused ones are dropped on the way.
    int answered = 0;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      own.set_client(1);
      for (uint64_t call = 0; call < 4200; ++call) {
        const GroupId group(call == 4096 ? 1 : 1 + call);
        const auto reply = client.node_calls().CallToWrite(own, NodeId(1), group, kEchoMethod + 1,
                                                           "", own.now() + Seconds(1));
        answered += absl::IsUnavailable(reply.status()) ? 1 : 0;
      }
    });
    Equal("the answered calls to many groups", answered, 4200);
  }

  void LosePeer() {
    const std::string slow = {0, 3};
    absl::Status beside = absl::UnknownError("no reply");
    fiber::Scope others(environment_.scheduler);
    others.Spawn("trial.call", [&](Fiber& own) { beside = Call(own, 3, slow, 10).status(); });
    setup_.stage.After(setup_.client, Seconds(1), [this] { fleet_.host(1).Kill(); });
    const MonoTime began = now();
    HasCode("a call whose peer dies", Call(fiber_, 2, slow, 10).status(), kDeadlineExceeded);
    Lasted("that call", began, Seconds(1));
    Sleep(Seconds(3));
    Ok("a call to another peer", beside);
    HasCode("a call to a dead peer", Call(fiber_, 2, slow, 10).status(), kUnavailable);
  }

  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
};

}  // namespace

void TryNodeCalls(const Setup& setup) { NodeCallsTrial(setup).Run(); }

}  // namespace lockstep::components
