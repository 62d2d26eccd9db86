// The counter of examples/counter, whose leader keeps --clients commands in flight.
#include <cstdint>

#include "bench/counter/counter_load.h"
#include "examples/counter/counter.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/group_client.h"
#include "framework/node/node_options.h"

namespace lockstep::bench {
namespace {

void AwaitLeadership(Fiber& fiber, replica::GroupClient& client) {
  while (true) {
    fiber.SleepFor(Seconds(1));
    const auto status = client.Status(fiber, fiber.now() + Seconds(1));
    if (status.ok() && status->role == raft::Role::kLeader) return;
  }
}

void AddForever(Fiber& fiber, replica::GroupClient& client, CounterLoad& load) {
  Amount amount;
  amount.set_value(1);
  while (true) {
    amount.set_name(load.NextName());
    const MonoTime sent = fiber.now();
    const auto result = client.Propose(fiber, kAdd(amount).bytes, sent + Seconds(10));
    if (absl::IsResourceExhausted(result.status())) {
      fiber.SleepFor(Milliseconds(1));
      continue;
    }
    CHECK(result.ok()) << result.status();
    CHECK_GT(Request<Amount>::Decode(*result).value().value(), 0U);
    load.Record(sent - MonoTime(), fiber.now() - MonoTime());
  }
}

struct LoadedCounter final : CounterService {
  void Configure(replica::NodeOptions& options) const override {
    CounterService::Configure(options);
    options.upkeep = [this](Fiber& fiber, replica::GroupClient& client,
                            runtime::Environment& environment) {
      AwaitLeadership(fiber, client);
      CounterLoad load;
      fiber::Scope scope(environment.scheduler);
      for (int64_t i = 1; i < clients; ++i)
        scope.Spawn("load", [&](Fiber& own) { AddForever(own, client, load); });
      AddForever(fiber, client, load);
    };
  }

  int64_t clients = 1;
};

}  // namespace
}  // namespace lockstep::bench

int main(int argc, char** argv) {
  lockstep::bench::LoadedCounter counter;
  return lockstep::Serve(argc, argv, counter,
                         {.flags = {{"clients", &counter.clients, "Commands in flight"}}});
}
