// Tells builds of the running program apart.
#ifndef LOCKSTEP_SERVER_PROCESS_BUILD_ID_H_
#define LOCKSTEP_SERVER_PROCESS_BUILD_ID_H_

#include <cstdint>

namespace lockstep::server {

// A hash of the linker's build id, or of the code and constants if there is none. It covers the
// executable or shared library that Lockstep is linked into.
uint64_t ReadBuildId();

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_BUILD_ID_H_
