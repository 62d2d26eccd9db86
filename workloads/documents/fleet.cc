#include "workloads/documents/fleet.h"

#include <utility>

#include "docs-memory/crypto/keyring.h"
#include "framework/base/status_macros.h"
#include "sim/profile_text.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {

sim::FaultProfile Fleet::Faults() {
  constexpr char kText[] = R"(base calm
sync_ns 100% 500us 2ms
unsynced_lost_percent 100% 20 100
torn_percent 50% 10 100
fiber_shuffle 50% 1 1
)";
  return sim::ParseProfile("fleet", kText).value();
}

void Fleet::Boot(const std::string& name, std::function<absl::Status(Fiber&, Store&)> live) {
  sim::SimNode& host = stage_.AddHost({NodeId(101 + hosts_.size()), name});
  hosts_[host.id()] = &host;
  // The power may also fail inside an operation of the disk.
  host.set_on_exit([this, &host] {
    if (!checked_.contains(host.id())) stage_.BootLater(host, Milliseconds(100));
  });
  stage_.Boot(host,
              [this, &host, run = std::move(live)](
                  Fiber& fiber, runtime::Environment& environment) -> absl::Status {
                std::unique_ptr<const Keyring> keys;
                if (pace_.encrypts) {
                  ASSIGN_OR_RETURN(keys, Keyring::ForStore(fiber, environment, "KEYS", "passphrase",
                                                           /*exists=*/false, {2, 1, 1}));
                }
                StoreOptions options{.rules = {}, .log_segment_bytes = 65'536};
                options.cipher = keys.get();
                ASSIGN_OR_RETURN(
                    const auto rows,
                    pace_.rewrites_files
                        ? OpenRewritableRows(fiber, environment, host, "rows", keys.get())
                        : OpenSimulatedRows(fiber, environment, host, "rows", keys.get()));
                ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, environment, *rows, options));
                RETURN_IF_ERROR(run(fiber, *store));
                checked_.insert(host.id());
                return absl::OkStatus();
              });
}

absl::Status Fleet::Work(Fiber& fiber, Store& store, uint64_t turns_per_power_loss, Action turn,
                         Action sync) {
  sim::SimNode& host = *hosts_.at(store.environment().node);
  fiber::Scope syncing(store.environment().scheduler);
  syncing.Spawn("device.sync", [&](Fiber& on) {
    // Without a pause, a device would hardly ever lose power before it has synced.
    if (random_.Below(2) == 0) on.SleepFor(UpToMs(1000));
    for (; !stage_.is_healed(); on.SleepFor(UpToMs(1000))) stage_.Judge(host, sync(on));
  });
  for (; !stage_.is_healed(); fiber.SleepFor(UpToMs(pace_.turn_ms))) {
    if (random_.Below(turns_per_power_loss) == 0) PlanPowerLoss(host);
    if (stage_.TakesTurn(host.id().value())) RETURN_IF_ERROR(turn(fiber));
  }
  while (syncing.size() > 0) fiber.SleepFor(sim::Stage::kStep);
  RETURN_IF_ERROR(sync(fiber));
  for (++pushed_; pushed_ < hosts_.size();) fiber.SleepFor(sim::Stage::kStep);
  return sync(fiber);
}

void Fleet::Run(Duration faulty, Duration limit) {
  stage_.RunFor(faulty);
  stage_.Heal();
  stage_.Await(limit, "the devices do not finish syncing",
               [this] { return checked_.size() == hosts_.size(); });
}

Duration Fleet::UpToMs(uint64_t ms) {
  return Microseconds(static_cast<int64_t>(1 + random_.Below(ms * 1000)));
}

// Soon enough to hit the write that begins now.
void Fleet::PlanPowerLoss(sim::SimNode& host) {
  stage_.PlanFault("nemesis.device_outage", host, UpToMs(pace_.power_loss_ms), [this, &host] {
    if (!host.running()) return;
    const Duration step =
        UpToMs(2 * pace_.clock_step_ms) - Milliseconds(static_cast<int64_t>(pace_.clock_step_ms));
    if (stage_.Happens("nemesis.device_clock_step")) host.clock().StepWall(step);
    host.PowerLoss();
    stage_.BootLater(host, UpToMs(200));
  });
}

}  // namespace lockstep::docs
