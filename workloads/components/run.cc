#include "workloads/components/run.h"

#include "sim/profile_text.h"
#include "sim/scenario/stage.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct TrialKind final {
  const char* mark;
  void (*run)(const Setup&);
  void (*then)(const Setup&) = nullptr;  // a short trial that needs no seeds of its own
};

constexpr TrialKind kTrials[] = {
    {"components.budgets", TryBudgets, TryFirstStart},
    {"components.grpc_calls", TryGrpcCalls},
    {"components.grpc_client", TryGrpcClient},
    {"components.grpc_overload", TryGrpcOverload},
    {"components.http_client", TryHttpClient},
    {"components.http_server", TryHttpServer},
    {"components.http2_server", TryHttp2Server},
    {"components.outside_routes", TryOutsideRoutes},
    {"components.tls", TryTls},
    {"components.web_sockets", TryWebSockets},
    {"components.archive", TryArchive, TryOnlineBackups},
    {"components.backup_files", TryBackupFiles, TryStoreReturn},
    {"components.directory", TryDirectory, TryRouting},
    {"components.s3", TryS3, TryLogArchive},
    {"components.s3_keys", TryS3Keys, TryS3Settings},
    {"components.membership", TryMembership, TryMonitors},
    {"components.snapshots", TrySnapshots, TryNeighbours},
    {"components.admin", TryAdmin},
    {"components.doctor", TryDoctor, TryWarnings},
    {"components.load", TryLoad, TryTrends},
    {"components.pages", TryPages},
    {"components.scheduler", TryScheduler},
    {"components.settings", TrySettings, TryConfigFiles},
    {"components.stopped_node", TryStoppedNode},
    {"components.tracing", TryTracing},
    {"components.events", TryEvents},
    {"components.node_calls", TryNodeCalls},
    {"components.flags", TryFlags, TryPlans},
    {"components.restarts", TryRestarts},
    {"components.result_forecast", TryResultForecast, TryRehearsals},
    {"components.entry_resolution", TryEntryResolution, TryAuditLog},
    {"components.stray_frames", TryStrayFrames, TryRivalry},
    {"components.file_purge", TryFilePurge},
};

// The trials judge errors and delays exactly, so they inject all other faults themselves.
sim::FaultProfile TrialProfile() {
  sim::FaultProfile profile = sim::CalmProfile();
  sim::FaultProfile all = sim::DefaultProfile();
  for (const char* name :
       {"partial_write_ppm", "partial_read_ppm", "unsynced_lost_percent", "torn_percent",
        "size_lost_percent", "name_lost_percent", "fiber_shuffle", "tie_shuffle"})
    *sim::KnobNamed(profile, name) = *sim::KnobNamed(all, name);
  return profile;
}

void Direct(const TrialKind& kind, sim::Stage& stage) {
  sim::SimNode& client = stage.AddHost({NodeId(101), "client"});
  sim::SimNode& server = stage.AddHost({NodeId(102), "server"});
  server.Boot([](Fiber& fiber, runtime::Environment&) { fiber::Event().Wait(fiber); });
  client.Boot([&](Fiber& fiber, runtime::Environment&) {
    kind.run({stage, fiber, client, server});
    if (kind.then != nullptr) kind.then({stage, fiber, client, server});
  });
  stage.Await(
      Seconds(100'000), Text("a trial hangs: ", kind.mark), [&] { return !client.running(); },
      Seconds(5));
  stage.Count({kind.mark});
  if (!stage.has_failed()) stage.Count({"components.trial_passed"});
}

}  // namespace

sim::RunOptions ComponentsRun(uint64_t seed) {
  return sim::Directed("components", TrialProfile(), [seed](sim::Stage& stage) {
    Direct(kTrials[seed % std::size(kTrials)], stage);
  });
}

}  // namespace lockstep::components
