// What Linux says of this process, for the node's metrics.
#ifndef LOCKSTEP_CLI_PROCESS_FIGURES_H_
#define LOCKSTEP_CLI_PROCESS_FIGURES_H_

#include "framework/node/monitoring/process_figures.h"

namespace lockstep::cli {

// Reads /proc, which takes some microseconds, and a little longer with thousands of open files.
// What cannot be read stays 0.
replica::ProcessFigures ReadProcessFigures();

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PROCESS_FIGURES_H_
