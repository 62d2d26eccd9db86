// Offloaded: a blocking call with a result.
#ifndef LOCKSTEP_SERVER_BACKUPS_OFFLOADED_H_
#define LOCKSTEP_SERVER_BACKUPS_OFFLOADED_H_

#include "framework/runtime/offload.h"

namespace lockstep::server {

template <typename Work>
auto Offloaded(Fiber& fiber, runtime::Offload& offload, const Work& work) {
  decltype(work()) result;
  offload.Run(fiber, runtime::Lane::kGeneral, [&] { result = work(); });
  return result;
}

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_OFFLOADED_H_
