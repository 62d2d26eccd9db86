#include "workloads/operations/runs.h"

#include "sim/profile_text.h"

namespace lockstep::operations {

sim::FaultProfile OperatorProfile() {
  sim::FaultProfile profile = sim::CalmProfile();
  sim::FaultProfile all = sim::DefaultProfile();
  for (const char* name :
       {"partial_write_ppm", "partial_read_ppm", "unsynced_lost_percent", "torn_percent",
        "size_lost_percent", "name_lost_percent", "fiber_shuffle", "tie_shuffle"}) {
    *sim::KnobNamed(profile, name) = *sim::KnobNamed(all, name);
  }
  profile.link_delay_ns = {.on_ppm = 1'000'000, .low = 50'000, .high = 10'000'000};
  return profile;
}

}  // namespace lockstep::operations
