#include "workloads/documents/share_universe.h"

#include <array>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "docs-memory/crypto/keyring.h"
#include "framework/base/check.h"
#include "sim/sim_network.h"
#include "sim/world.h"
#include "workloads/documents/share_process.h"

namespace lockstep::docs {
namespace {

constexpr size_t kSharingProcesses = 4;
constexpr int kBootsBeforeVerdict = 2;
constexpr int kStrikesPerBoot = 12;
constexpr Duration kSimReceiptLifetime = Milliseconds(100);
constexpr Duration kSimBusyTimeout = Milliseconds(300);

// Faults that one machine has between its processes, and those of a power loss.
sim::FaultProfile OneMachineProfile() {
  sim::FaultProfile profile = sim::CalmProfile();
  sim::FaultProfile all = sim::DefaultProfile();
  for (const char* name :
       {"partial_write_ppm", "partial_read_ppm", "window_bytes", "connect_refused_ppm", "sync_ns",
        "write_ns", "unsynced_lost_percent", "torn_percent", "size_lost_percent",
        "name_lost_percent", "fiber_shuffle", "tie_shuffle", "fault_point_site_percent",
        "fault_point_fire_percent"}) {
    *sim::KnobNamed(profile, name) = *sim::KnobNamed(all, name);
  }
  profile.link_delay_ns = {.on_ppm = 1'000'000, .low = 10'000, .high = 100'000};
  return profile;
}

share::ShareOptions SimShareOptions() {
  share::ShareOptions options;
  options.store.log_segment_bytes = 256 << 10;
  options.store.log_bytes_retained = 256 << 10;
  options.store.maintenance_interval = Milliseconds(50);
  options.busy_timeout = kSimBusyTimeout;
  options.receipt_lifetime = kSimReceiptLifetime;
  return options;
}

// Destroying it is SIGKILL.
struct SharingProgram final {
  SharingProgram(SharedMachine& machine, runtime::Environment& environment)
      : process(machine, environment),
        store(process.environment(), process, SimShareOptions()),
        clients(environment.scheduler) {}
  ShareProcess process;
  share::SharedStore store;
  fiber::Scope clients;
};

class ShareUniverse final {
 public:
  explicit ShareUniverse(uint64_t seed)
      : world_(seed, OneMachineProfile()),
        network_(world_),
        random_(seed),
        workload_(~seed, kSimReceiptLifetime - Milliseconds(1)),
        node_(world_, network_, {NodeId(1), "device"}) {}

  ShareReport Run() {
    for (int boot = 0; boot <= kBootsBeforeVerdict && failure_.ok(); ++boot) {
      is_boot_over_ = false;
      node_.Boot([this, boot](Fiber& fiber, runtime::Environment& environment) {
        RunBoot(fiber, environment, boot == kBootsBeforeVerdict);
      });
      for (int ms = 0; ms < 60'000 && !is_boot_over_ && failure_.ok(); ++ms)
        world_.RunFor(Milliseconds(1));
      if (!is_boot_over_) failure_.Update(absl::InternalError("the processes hang"));
      node_.PowerLoss();
      world_.RunFor(Milliseconds(1));
    }
    const std::string failure =
        failure_.ok() ? "" : absl::StrCat("seed ", world_.seed(), ": ", failure_.message());
    return {failure, workload_.counts(), hosts_, world_.log().hash()};
  }

 private:
  using Programs = std::array<std::unique_ptr<SharingProgram>, kSharingProcesses>;

  // Half of the universes seal the store. The power fails while the programs run.
  void RunBoot(Fiber& fiber, runtime::Environment& environment, bool is_last) {
    std::optional<std::string> passphrase;
    if (world_.seed() % 2 == 0) passphrase = "correct horse";
    const auto keys = Keyring::ForStore(fiber, environment, "KEYS", passphrase, false, {16, 1, 1});
    CHECK_OK(keys.status());
    SharedMachine machine{node_, keys->get()};
    Programs programs;
    if (is_last)
      failure_.Update(
          workload_.Verify(fiber, std::make_unique<SharingProgram>(machine, environment)->store));
    for (int strike = 0; strike < kStrikesPerBoot && !is_last; ++strike) {
      for (std::unique_ptr<SharingProgram>& program : programs) {
        if (program != nullptr) continue;
        program = std::make_unique<SharingProgram>(machine, environment);
        StartClients(*program);
      }
      fiber.SleepFor(UpTo(Milliseconds(120)));
      if (strike + 1 < kStrikesPerBoot) Strike(fiber, programs);
    }
    hosts_ += machine.hosts;
    is_boot_over_ = true;
    fiber::Event().Wait(fiber);
  }

  void StartClients(SharingProgram& program) {
    for (const auto client :
         {&ShareWorkload::Increment, &ShareWorkload::Increment, &ShareWorkload::Scribble,
          &ShareWorkload::Scan, &ShareWorkload::Follow}) {
      program.clients.Spawn("share.client", [this, client, &program](Fiber& fiber) {
        failure_.Update((workload_.*client)(fiber, program.store));
      });
    }
  }

  // Stalls one program now and then, and ends one: mostly the host.
  void Strike(Fiber& fiber, Programs& programs) {
    std::unique_ptr<SharingProgram>* victim = &programs[random_.Below(programs.size())];
    if (random_.Below(3) == 0)
      (*victim)->process.StallUntil(fiber.now() + UpTo(kSimBusyTimeout * 3 / 2));
    for (std::unique_ptr<SharingProgram>& program : programs) {
      if (program->process.has_lock() && random_.Below(4) != 0) victim = &program;
    }
    if (random_.Below(3) == 0) {
      (*victim)->clients.Cancel();
      failure_.Update((*victim)->store.Close(fiber));
    }
    victim->reset();
  }

  Duration UpTo(Duration longest) {
    return Nanoseconds(static_cast<int64_t>(random_.Below(static_cast<uint64_t>(longest.count()))));
  }

  sim::World world_;
  sim::SimNetwork network_;
  base::SequentialRandom random_;
  ShareWorkload workload_;
  absl::Status failure_;
  uint64_t hosts_ = 0;
  bool is_boot_over_ = false;
  sim::SimNode node_;  // last: its fibers use the rest
};

}  // namespace

ShareReport RunShareUniverse(uint64_t seed) { return ShareUniverse(seed).Run(); }

}  // namespace lockstep::docs
