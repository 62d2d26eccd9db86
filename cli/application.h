// Application: the command line of `lockstep`, with all its subcommands; and that of `etcdctl`.
#ifndef LOCKSTEP_CLI_APPLICATION_H_
#define LOCKSTEP_CLI_APPLICATION_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command.h"

namespace CLI {
class App;
}

namespace lockstep::cli {

struct Manner;

class Application final {
 public:
  // `environment`: "NAME=value", the process's. `program`: as it was called. If that is `etcdctl`,
  // in whatever directory, it has etcdctl's commands, errors and exit codes. `first_word`: of the
  // command line, if known. Commands that it rules out may then be left out, because declaring all
  // options takes longer than most commands run.
  explicit Application(const std::vector<std::string>& environment,
                       const std::string& program = "lockstep", std::string_view first_word = {});
  Application(const Application&) = delete;
  Application& operator=(const Application&) = delete;
  ~Application();

  // Runs what the words after the program's name ask for, once. Returns the exit code.
  int Run(const std::vector<std::string>& words);
  CLI::App& app() { return *app_; }

 private:
  void Add(std::vector<Command> commands);
  void AddAll(std::string_view first_word);
  void AddAllOfEtcdctl();

  const std::unique_ptr<const Manner> manner_;
  const std::unique_ptr<CLI::App> app_;
  std::vector<Command> commands_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_APPLICATION_H_
