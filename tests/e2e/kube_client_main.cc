// lockstep-kube-client: API servers of Kubernetes on a real cluster, until SIGTERM.
#include <signal.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <cstdio>
#include <iostream>
#include <memory>
#include <vector>

#include "framework/arguments/arguments.h"
#include "framework/base/random.h"
#include "net/loop.h"
#include "net/signals.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"
#include "workloads/kv/kube_api_server.h"

namespace lockstep::e2e {
namespace {

constexpr uint64_t kTurnsToCompact = 20;  // of every server
constexpr Duration kThinkTimeMax = Milliseconds(40);
constexpr Duration kSettleLimit = Seconds(60);

struct Settings final {
  kv::KubeOptions store;
  uint32_t servers = 3;
  uint64_t seed = 1;
};

class Servers final {
 public:
  Servers(net::Loop& loop, runtime::Network& network, const Settings& settings)
      : loop_(loop), settings_(settings) {
    for (uint32_t i = 0; i < settings.servers; ++i) {
      servers_.push_back(std::make_unique<kv::KubeApiServer>(loop.scheduler(), network, judge_,
                                                             settings.store, i));
    }
  }

  void Stop() { is_stopping_ = true; }
  // Until Stop, or until somebody was told an untruth. Then every cache has to equal the store, and
  // what had a lease has to end. Suspends.
  void Run(Fiber& fiber) {
    ForAll(fiber, [this](Fiber& one, uint32_t index) { Work(one, index); });
    ForAll(fiber, [this](Fiber& one, uint32_t index) {
      kv::KubeApiServer& server = *servers_[index];
      if (!server.Settle(one, one.now() + kSettleLimit)) {
        judge_.Accuse("live", "no endpoint answers", "");
      }
      if (!server.AwaitEndOfEvents(one, one.now() + kSettleLimit)) {
        judge_.Accuse("leases", "objects outlive their leases", "");
      }
    });
  }
  const kv::KubeJudge& judge() const { return judge_; }

 private:
  void ForAll(Fiber& fiber, const std::function<void(Fiber& one, uint32_t index)>& act) {
    fiber::Event all_done;
    uint32_t running = settings_.servers;
    fiber::Scope scope(loop_.scheduler());
    for (uint32_t i = 0; i < settings_.servers; ++i) {
      scope.Spawn("kube.server", [&, i](Fiber& one) {
        act(one, i);
        if (--running == 0) all_done.Set();
      });
    }
    all_done.Wait(fiber);
  }
  void Work(Fiber& fiber, uint32_t index) {
    base::SequentialRandom random(base::Mix64(settings_.seed * 1000 + index));
    for (uint64_t turn = 1; !is_stopping_ && !judge_.violation; ++turn) {
      if (turn % kTurnsToCompact == 0) {
        servers_[index]->Compact(fiber);
      } else {
        servers_[index]->Act(fiber, random);
      }
      const auto most = static_cast<uint64_t>(kThinkTimeMax.count());
      fiber.SleepFor(Nanoseconds(static_cast<int64_t>(random.Below(most))));
    }
  }

  net::Loop& loop_;
  const Settings& settings_;
  bool is_stopping_ = false;
  kv::KubeJudge judge_;
  std::vector<std::unique_ptr<kv::KubeApiServer>> servers_;
};

int Run(const Settings& settings) {
  net::IgnoreBrokenPipes();
  net::Signals signals({SIGINT, SIGTERM});
  net::Loop loop;
  net::ThreadOffload offload(loop, {.general_threads = 1});
  net::TcpNetwork network(loop, offload);
  Servers servers(loop, network, settings);
  {
    fiber::Scope scope(loop.scheduler());
    signals.Deliver(loop, [&](int) { servers.Stop(); });
    scope.Spawn("kube", [&](Fiber& fiber) {
      servers.Run(fiber);
      loop.Stop();
    });
    loop.Run();
  }
  const kv::KubeJudge& judge = servers.judge();
  const boost::json::object told{{"calls", judge.calls},
                                 {"answers", judge.answers},
                                 {"events", judge.events},
                                 {"lists", judge.lists},
                                 {"additions", judge.additions},
                                 {"compactions", judge.compactions},
                                 {"comparisons", judge.comparisons}};
  std::cout << boost::json::serialize(told) << std::endl;
  if (judge.violation) std::cerr << *judge.violation << std::endl;
  return judge.violation ? 1 : 0;
}

int Main(int argc, char** argv) {
  CLI::App app("Plays API servers of Kubernetes. Exit status 1: one was told an untruth.");
  Settings settings;
  app.add_option("--endpoints", settings.store.endpoints, "host:port,...")
      ->delimiter(',')
      ->required();
  app.add_option("--servers", settings.servers)->check(CLI::Range(1, 100));
  app.add_option("--seed", settings.seed);
  if (const auto done = cli::ParseArguments(app, {argv + 1, argv + argc})) return *done;
  return Run(settings);
}

}  // namespace
}  // namespace lockstep::e2e

int main(int argc, char** argv) { return lockstep::e2e::Main(argc, argv); }
