#include "cli/command.h"

#include <cstdio>

#include "cli/printed_text.h"

namespace lockstep::cli {

void PrintError(const std::string& what, const std::string& text) {
  std::fprintf(stderr, "lockstep %s: %s\n", what.c_str(), ForTerminal(text).c_str());
}

}  // namespace lockstep::cli
