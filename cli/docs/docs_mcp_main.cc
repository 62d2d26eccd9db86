// lockstep-docs-mcp: `lockstep docs mcp` as a program of its own, for the Python and Node packages.
#include <CLI/CLI.hpp>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "cli/docs/docs_memory.h"
#include "framework/arguments/arguments.h"

int main(int argc, char** argv) {
  CLI::App root("", "lockstep docs");
  const lockstep::cli::Command command = lockstep::cli::AddDocsMcp(root);
  std::vector<std::string> words = {"mcp"};
  words.insert(words.end(), argv + 1, argv + argc);
  // Help and errors name the program that the user has.
  std::ostringstream help;
  std::ostringstream errors;
  if (const std::optional<int> done = lockstep::cli::ParseArguments(root, words, help, errors)) {
    const auto renamed = [](const std::ostringstream& text) {
      return absl::StrReplaceAll(text.str(), {{"lockstep docs mcp", "lockstep-docs-mcp"}});
    };
    std::cout << renamed(help);
    std::cerr << renamed(errors);
    return *done;
  }
  return command.run();
}
