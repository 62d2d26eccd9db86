// What Linux says of this process, for the node's metrics.
#ifndef LOCKSTEP_SERVER_PROCESS_PROCESS_FIGURES_H_
#define LOCKSTEP_SERVER_PROCESS_PROCESS_FIGURES_H_

#include "framework/node/monitoring/process_figures.h"

namespace lockstep::server {

// Reads /proc, which takes some microseconds, and a little longer with thousands of open files.
// What cannot be read stays 0.
replica::ProcessFigures ReadProcessFigures();

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_PROCESS_FIGURES_H_
