// SelfCommand: executes this program again, with other arguments.
#ifndef LOCKSTEP_SIM_CLUSTER_SELF_COMMAND_H_
#define LOCKSTEP_SIM_CLUSTER_SELF_COMMAND_H_

#include <string>
#include <vector>

namespace lockstep::sim {

// The flags that run only `test` ("Suite.Name"), followed by those arguments of this process that
// are not for GoogleTest.
std::vector<std::string> ArgumentsForTest(const std::string& test);

// The environment lacks GoogleTest's variables, which could shard the test away or overwrite a
// report.
class SelfCommand final {
 public:
  explicit SelfCommand(std::vector<std::string> arguments);
  SelfCommand(const SelfCommand&) = delete;
  SelfCommand& operator=(const SelfCommand&) = delete;

  // Replaces this process. Returns only if that fails. Async-signal-safe.
  void Exec() const;
  // Runs it in a child process and waits for that. Async-signal-safe.
  void Run() const;

 private:
  std::vector<std::string> arguments_;
  std::vector<char*> argv_;
  std::vector<char*> environment_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_SELF_COMMAND_H_
