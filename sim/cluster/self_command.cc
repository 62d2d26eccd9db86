#include "sim/cluster/self_command.h"

#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <fstream>
#include <string_view>
#include <utility>

namespace lockstep::sim {

std::vector<std::string> ArgumentsForTest(const std::string& test) {
  std::vector<std::string> arguments;
  std::ifstream command_line("/proc/self/cmdline");
  std::string word;
  std::getline(command_line, word, '\0');
  while (std::getline(command_line, word, '\0')) {
    if (!word.starts_with("--gtest_")) arguments.push_back(word);
  }
  arguments.insert(arguments.begin(),
                   {"--gtest_filter=" + test, "--gtest_also_run_disabled_tests"});
  return arguments;
}

SelfCommand::SelfCommand(std::vector<std::string> arguments) : arguments_(std::move(arguments)) {
  argv_.push_back(program_invocation_name);
  for (std::string& argument : arguments_) argv_.push_back(argument.data());
  argv_.push_back(nullptr);
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (!std::string_view(*variable).starts_with("GTEST_")) environment_.push_back(*variable);
  }
  environment_.push_back(nullptr);
}

void SelfCommand::Exec() const {
  // A handler blocks its signal, and the new program would inherit that.
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execve("/proc/self/exe", argv_.data(), environment_.data());
}

void SelfCommand::Run() const {
  // fork() would take the allocator's locks, which a crashed thread may hold.
#if __GLIBC_PREREQ(2, 34)
  const pid_t child = _Fork();
#else
  const auto child = static_cast<pid_t>(syscall(SYS_clone, long{SIGCHLD}, 0L, 0L, 0L, 0L));
#endif
  if (child == 0) {
    Exec();
    _exit(127);
  }
  if (child > 0) waitpid(child, nullptr, 0);
}

}  // namespace lockstep::sim
