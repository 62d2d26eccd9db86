#include "cli/serve/serve_alone.h"

#include <CLI/CLI.hpp>
#include <iostream>
#include <optional>

#include "cli/command.h"
#include "framework/arguments/arguments.h"

namespace lockstep::cli {

int ServeAlone(const std::vector<std::string>& words, const std::vector<std::string>& environment) {
  CLI::App root("", "lockstep");
  root.require_subcommand(1);
  const Command serve = AddServe(root, environment);
  const std::optional<int> done = ParseArguments(root, words, std::cout, std::cerr);
  return done ? *done : serve.run();
}

}  // namespace lockstep::cli
