// The program of a simulated host that answers HTTP with one function.
#ifndef LOCKSTEP_SIM_SCENARIO_HTTP_MOCK_H_
#define LOCKSTEP_SIM_SCENARIO_HTTP_MOCK_H_

#include <string>

#include "lockstep/scenario.h"

namespace lockstep::sim {

// REQUIRES: `address` is NAME:PORT with the name of the host that runs the program.
Scenario::Program HttpMockProgram(std::string address, Scenario::HttpProgram handler);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_HTTP_MOCK_H_
