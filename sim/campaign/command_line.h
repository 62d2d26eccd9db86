// The commands of a simulator: seeds, --tape, hunt and merge.
#ifndef LOCKSTEP_SIM_CAMPAIGN_COMMAND_LINE_H_
#define LOCKSTEP_SIM_CAMPAIGN_COMMAND_LINE_H_

#include "sim/campaign/simulator.h"

namespace lockstep::campaign {

// Returns the exit code. Call it from main before any thread starts: it forks, and executes the
// program again.
int RunCommandLine(const Simulator& simulator, int argc, char** argv);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_COMMAND_LINE_H_
