// `lockstep member check`, and the same check for the commands that wait for it.
#ifndef LOCKSTEP_CLI_MEMBER_CHECK_H_
#define LOCKSTEP_CLI_MEMBER_CHECK_H_

#include <string>

#include "cli/client_command.h"

namespace lockstep::cli {

// Repeats a request of replica::kCheckMemberMethod until it finds no risk, fails permanently, or
// `wait` has passed. Returns the last answer. Suspends.
Client::Answer AwaitSafety(Fiber& fiber, Client& client, const std::string& request, Duration wait);

// Returns the exit code for that answer. Unless it is 0, prints `unsafe` and the reasons as `what`.
int ReportSafety(const std::string& what, const Client::Answer& answer, const std::string& unsafe);

Command AddMemberCheck(CLI::App& member);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_MEMBER_CHECK_H_
