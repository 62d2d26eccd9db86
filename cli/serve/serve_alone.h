// `lockstep serve` without the other commands, which take as long again to compile.
#ifndef LOCKSTEP_CLI_SERVE_SERVE_ALONE_H_
#define LOCKSTEP_CLI_SERVE_SERVE_ALONE_H_

#include <string>
#include <vector>

namespace lockstep::cli {

// `words` start with "serve". Returns the exit code.
int ServeAlone(const std::vector<std::string>& words, const std::vector<std::string>& environment);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_SERVE_ALONE_H_
