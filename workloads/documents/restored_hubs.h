// One backup of a hub is restored twice, with the same flags.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_RESTORED_HUBS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_RESTORED_HUBS_H_

#include <functional>
#include <string>

#include "sim/scenario/stage.h"

namespace lockstep::docs {

struct HubBackup final {
  std::string bytes;
  std::function<void(replica::NodeOptions&)> configure;
  std::string token;   // may write and read after a restore
  uint64_t epoch = 0;  // of the hub before the restore
};

// Each restored hub takes another write. Fails the run if both then give the same checkpoint, from
// which a client would resume with the wrong document, or if a sole member gets its cluster id
// again. Runs the world. REQUIRES: the stage is healed.
void CheckRepeatedRestore(sim::Stage& stage, HubBackup backup);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_RESTORED_HUBS_H_
