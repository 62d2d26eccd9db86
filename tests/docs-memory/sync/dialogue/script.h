// Script: runs the lines of a dialogue in virtual time and collects what they print.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPT_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPT_H_

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::docs::dialogue {

class Script final {
 public:
  using Command = std::function<void(Fiber&, std::string arguments)>;

  Script();

  void Add(const std::string& name, Command command) { commands_[name] = std::move(command); }
  void Define(const std::string& name, const std::string& text) { macros_[name] = text; }
  // Runs one line until it has ended and all other fibers wait. Returns the output.
  std::string Play(const std::string& line);
  // Unwinds lines that run in the background.
  void Stop() { fibers_.Cancel(); }

  // For commands that take another command as their argument.
  void Run(Fiber& fiber, std::string line);
  // Returns the output in one line instead of printing it.
  std::string Capture(Fiber& fiber, const std::string& line);
  void Print(const std::string& text);
  // A place that the commands `fail` and `delay` can name.
  absl::Status Step(Fiber& fiber, const std::string& name);

  fiber::Scheduler& scheduler() { return scheduler_; }

 private:
  struct Fault final {
    std::string step;  // "*": any
    absl::Status status;
    Duration delay;
    int64_t spared;  // steps that pass before it strikes
    int64_t times;
  };

  std::string ExpandMacros(std::string line) const;
  void FailEachStep(Fiber& fiber, const std::string& line);

  fiber::Scheduler scheduler_;
  std::map<std::string, Command> commands_;
  std::map<std::string, std::string> macros_;
  std::vector<Fault> faults_;
  std::vector<std::string> output_;
  int captures_ = 0;
  MonoTime begun_;   // of the line
  Duration tick_{};  // the least time that a sleep takes
  fiber::Scope fibers_{scheduler_};
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPT_H_
