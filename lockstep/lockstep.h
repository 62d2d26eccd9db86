// All that a server and its clients need. Tests also include <lockstep/sim_test.h>, and programs
// with Cap'n Proto messages <lockstep/capnp.h>.
#ifndef LOCKSTEP_LOCKSTEP_LOCKSTEP_H_
#define LOCKSTEP_LOCKSTEP_LOCKSTEP_H_

#include "lockstep/client.h"   // IWYU pragma: export
#include "lockstep/node.h"     // IWYU pragma: export
#include "lockstep/serve.h"    // IWYU pragma: export
#include "lockstep/service.h"  // IWYU pragma: export

#endif  // LOCKSTEP_LOCKSTEP_LOCKSTEP_H_
