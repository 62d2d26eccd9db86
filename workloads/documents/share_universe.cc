// ShareRun of runs.h.
#include <algorithm>
#include <array>
#include <memory>
#include <optional>

#include "docs-memory/crypto/keyring.h"
#include "framework/base/check.h"
#include "sim/scenario/stage.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/share_process.h"
#include "workloads/documents/share_workload.h"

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

class ShareUniverse final {
 public:
  explicit ShareUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    for (int boot = 0; boot <= kBootsBeforeVerdict; ++boot) {
      const bool is_last = boot == kBootsBeforeVerdict;
      if (!is_last && !stage_.Happens("nemesis.machine_power")) continue;
      is_boot_over_ = false;
      node_.Boot([this, is_last](Fiber& fiber, runtime::Environment& environment) {
        RunBoot(fiber, environment, is_last);
      });
      stage_.Await(
          Seconds(60), "the processes hang", [this] { return is_boot_over_; }, Milliseconds(1));
      if (stage_.has_failed()) return;
      node_.PowerLoss();
      stage_.RunFor(Milliseconds(1));
    }
  }

 private:
  using Programs = std::array<std::unique_ptr<SharingProgram>, kSharingProcesses>;

  // Half of the universes seal the store. The power fails while the programs run.
  void RunBoot(Fiber& fiber, runtime::Environment& environment, bool is_last) {
    std::optional<std::string> passphrase;
    if (stage_.seed() % 2 == 0) passphrase = "correct horse";
    const auto keys = Keyring::ForStore(fiber, environment, "KEYS", passphrase, false, {16, 1, 1});
    CHECK_OK(keys.status());
    SharedMachine machine{node_, keys->get()};
    const auto start = [&] {
      return std::make_unique<SharingProgram>(machine, environment, SimShareOptions());
    };
    Programs programs;
    workload_.NoteBoot();
    if (is_last) stage_.Judge(node_, workload_.Verify(fiber, start()->store));
    for (int strike = 0; strike < kStrikesPerBoot && !is_last; ++strike) {
      for (std::unique_ptr<SharingProgram>& program : programs) {
        if (program != nullptr) continue;
        program = start();
        StartClients(*program);
      }
      fiber.SleepFor(UpTo(Milliseconds(120)));
      const auto hosts = [](const auto& program) { return program->store.hosted() != nullptr; };
      workload_.NoteHost(std::ranges::any_of(programs, hosts), fiber.now());
      if (strike + 1 < kStrikesPerBoot && stage_.Happens("nemesis.process_ends"))
        Strike(fiber, programs);
    }
    is_boot_over_ = true;
    fiber::Event().Wait(fiber);
  }

  void StartClients(SharingProgram& program) {
    for (const auto client :
         {&ShareWorkload::Increment, &ShareWorkload::Increment, &ShareWorkload::Scribble,
          &ShareWorkload::Scan, &ShareWorkload::Follow}) {
      if (!stage_.TakesTurn(0)) continue;
      program.clients.Spawn("share.client", [this, client, &program](Fiber& fiber) {
        stage_.Judge(node_, (workload_.*client)(fiber, program.store));
      });
    }
  }

  // Stalls one program now and then, and ends one: mostly the host.
  void Strike(Fiber& fiber, Programs& programs) {
    std::unique_ptr<SharingProgram>* victim = &programs[random_.Below(programs.size())];
    if (stage_.Happens("nemesis.process_stalls", random_.Below(3) == 0)) {
      const MonoTime end = fiber.now() + UpTo(kSimBusyTimeout * 3 / 2);
      (*victim)->process.StallUntil(end);
      workload_.NoteStall(end);
    }
    for (std::unique_ptr<SharingProgram>& program : programs) {
      if (program->process.has_lock() && random_.Below(4) != 0) victim = &program;
    }
    if ((*victim)->process.has_lock()) workload_.NoteHost(false, fiber.now());
    if (random_.Below(3) == 0) {
      (*victim)->clients.Cancel();
      stage_.Judge(node_, (*victim)->store.Close(fiber));
    }
    victim->reset();
  }

  Duration UpTo(Duration longest) {
    return Nanoseconds(static_cast<int64_t>(random_.Below(static_cast<uint64_t>(longest.count()))));
  }

  sim::Stage& stage_;
  sim::SimNode& node_ = stage_.AddHost({NodeId(1), "device"});
  base::SequentialRandom random_{stage_.seed()};
  ShareWorkload workload_{~stage_.seed(), kSimReceiptLifetime - Milliseconds(1)};
  bool is_boot_over_ = false;
};

}  // namespace

sim::RunOptions ShareRun() {
  return sim::DirectedBy<ShareUniverse>("sharing", OneMachineProfile());
}

}  // namespace lockstep::docs
