// How a command is put on the command line: once for both programs.
#ifndef LOCKSTEP_CLI_ETCDCTL_DEFINITION_H_
#define LOCKSTEP_CLI_ETCDCTL_DEFINITION_H_

#include <CLI/CLI.hpp>  // lint: allow(heavy) for the sources that define commands, and no others
#include <memory>
#include <string>

#include "cli/etcdctl/console.h"

namespace lockstep::cli {

// In which forms a command can answer.
enum class Forms {
  kAll,
  kAllButTable,
  kAllButProtobuf,
  kAny,  // its answer is always the same text
  kOwn,  // it adds -w and --keyspace itself, if it has them, and has no --hex
};

// Adds --write-out, --hex, and what every client has.
void AddCommonFlags(CLI::App& app, Forms forms, CommonFlags& flags);

// "lease grant"
std::string CommandName(const CLI::App& app);

// Adds the command `name` below `parent`. Flags derives from CommonFlags; `add` puts its own on the
// command line, `run` gets them filled and returns the exit code. `manner` outlives the command.
template <typename Flags>
Command Define(CLI::App& parent, const Manner& manner, const std::string& name,
               const std::string& help, Forms forms, void (*add)(CLI::App&, Flags&),
               int (*run)(const Console&, const Flags&)) {
  CLI::App* const app = parent.add_subcommand(name, help);
  auto flags = std::make_shared<Flags>();
  add(*app, *flags);
  AddCommonFlags(*app, forms, *flags);
  return {app, [&manner, name = CommandName(*app), flags = std::move(flags), run] {
            return run(Console(manner, name, *flags), *flags);
          }};
}

// A command that only has others below it.
CLI::App& DefineGroup(CLI::App& parent, const std::string& name, const std::string& help);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_DEFINITION_H_
