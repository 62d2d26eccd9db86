#include "lockstep/simulation.h"

#include <algorithm>

#include "framework/base/check.h"
#include "sim/backups/scheduled_backups.h"
#include "sim/scenario/scenario_workload.h"
#include "sim/scenario/service_upgrade.h"
#include "sim/scenario/starting_state.h"

namespace lockstep {

Simulation::Simulation() : options_(sim::ShortUniverses(nullptr)) { options_.nodes = 0; }

Simulation::Simulation(std::shared_ptr<const NodeService> service, Generator generator)
    : service_(std::move(service)), options_(sim::ShortUniverses(nullptr)) {
  CHECK(service_ != nullptr) << "the service is null";
  // Tune can turn it off, and a profile of the user's brings its own value.
  options_.profile.outage_checks.on_ppm = sim::kMillion;
  if (!generator) return;
  Setup([generator = std::move(generator)](Scenario& scenario) {
    // A copy for each run, because the generator may have state.
    scenario.AddAction([generator](Turn& turn) { turn.Send(generator(turn)).IgnoreError(); });
  });
}

Simulation& Simulation::UpgradeFrom(std::shared_ptr<const NodeService> old) {
  CHECK(service_ != nullptr && old != nullptr) << "UpgradeFrom needs a new and an old service";
  CHECK_EQ(old->name(), service_->name()) << "an upgrade must keep the name of the service";
  old_service_ = std::move(old);
  return Expect(sim::kMarkUpgradeFinished);
}

Simulation& Simulation::StartFrom(std::string backup_file, std::string key_file) {
  CHECK(service_ != nullptr && !backup_file.empty()) << "StartFrom needs a service and a file";
  backup_file_ = std::move(backup_file);
  key_file_ = std::move(key_file);
  return *this;
}

Simulation& Simulation::Setup(std::function<void(Scenario&)> setup) {
  setups_.push_back(std::move(setup));
  return *this;
}

Simulation& Simulation::Expect(const marks::Mark& mark) {
  options_.marks.emplace_back(mark.name);
  return *this;
}

Simulation& Simulation::Tune(const std::function<void(sim::RunOptions&)>& change) {
  change(options_);
  CHECK((options_.nodes > 0) == (service_ != nullptr))
      << "`nodes` counts the nodes of the service, and must be 0 only if there is no service";
  return *this;
}

Simulation::operator sim::RunOptions() const {
  sim::RunOptions options = options_;
  for (const auto& service : {service_, old_service_}) {
    if (service == nullptr) continue;
    options.fiber_stack_bytes =
        std::max(options.fiber_stack_bytes, sim::OptionsOf(*service).fiber_stack_bytes);
  }
  sim::ScenarioPlan plan{service_, old_service_, setups_};
  plan.drills_handlers = true;
  if (!backup_file_.empty()) {
    plan.start = sim::StartingState::Read(backup_file_, key_file_,
                                          old_service_ ? *old_service_ : *service_, *service_);
    // Without the old program, the new one runs at the backup's version until the upgrade.
    if (old_service_ == nullptr) plan.old_service = service_;
  }
  options.make_workload = [plan](sim::World& world) {
    std::unique_ptr<sim::Workload> workload = sim::MakeScenarioWorkload(world, plan);
    // After an upgrade, only the new program could restore, and a test cannot say when.
    if (plan.service == nullptr || plan.old_service != nullptr) return workload;
    return sim::MaybeArchiveLog(world, std::move(workload));
  };
  return options;
}

}  // namespace lockstep
