#include "sim/cluster/worker_death.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/crash_report.h"
#include "sim/cluster/self_command.h"

namespace lockstep::sim {
namespace {

// Empty if no line has it.
std::string LineWith(const std::string& text, const char* part) {
  const size_t at = text.find(part);
  if (at == std::string::npos) return "";
  const size_t begin = text.rfind('\n', at) + 1;
  return text.substr(begin, text.find('\n', at) - begin);
}

std::string LastLine(int errors) {
  std::string text(1 << 16, '\0');
  const ssize_t n = pread(errors, text.data(), text.size(), 0);
  text.resize(n > 0 ? static_cast<size_t>(n) : 0);
  std::string entry = LineWith(text, "Apply crashed");
  // The advice is for a real cluster.
  if (const size_t advice = entry.find(replica::kSkipAdvice); advice != std::string::npos)
    entry.erase(advice - 2, entry.find(" (", advice) - (advice - 2));
  // The second is a sanitizer's, whose last line names only the process.
  for (const char* cause : {"CHECK failed", "SUMMARY: ", "TRIPWIRE: "}) {
    std::string line = LineWith(text, cause);
    if (!line.empty()) return entry.empty() ? line : line.append("; ").append(entry);
  }
  if (!entry.empty()) return entry;
  while (!text.empty() && text.back() == '\n') text.pop_back();
  return text.substr(text.rfind('\n') + 1);
}

// (Not in an object: a signal handler can reach nothing else.)
constexpr std::array<int, 4> kDeaths = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE};
std::array<struct sigaction, kDeaths.size()> handlers_before;
std::array<char, 512> last_words;
size_t last_words_size = 0;
const SelfCommand* last_command = nullptr;

void RestoreHandlers() {
  for (size_t i = 0; i < kDeaths.size(); ++i) sigaction(kDeaths[i], &handlers_before[i], nullptr);
}

struct sigaction time_handler_before {};

void OnProcessorTimeOver(int signal) {
  replica::ReportRunningEntry("out of CPU time");
  sigaction(signal, &time_handler_before, nullptr);
  raise(signal);
}

void SayLastWords(int signal) {
  const ssize_t ignored = write(STDERR_FILENO, last_words.data(), last_words_size);
  static_cast<void>(ignored);  // the process ends either way
  if (last_command != nullptr) last_command->Run();
  RestoreHandlers();
  raise(signal);
}

}  // namespace

int MakeErrorFile() {
  const int file = memfd_create("stderr", MFD_CLOEXEC);
  CHECK_GE(file, 0);
  return file;
}

RunResult CrashOf(uint64_t seed, int errors, int status) {
  RunResult result;
  result.seed = seed;
  std::string words = LastLine(errors);
  if (words.empty()) words = "the process ended with status " + std::to_string(status);
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF) {
    const size_t entry = words.find(" at index ");
    words = kEndlessVerdict +
            (words.starts_with("Apply crashed") ? "; it was" + words.substr(entry) : "");
  }
  result.violation = checkers::Violation{"crash", std::move(words), "process"};
  return result;
}

void LimitProcessorTime(Duration cpu_max) {
  struct sigaction action {};
  action.sa_handler = OnProcessorTimeOver;
  action.sa_flags = SA_ONSTACK;
  struct sigaction before {};
  CHECK_EQ(sigaction(SIGPROF, &action, &before), 0);
  if (before.sa_handler != OnProcessorTimeOver) time_handler_before = before;
  constexpr Duration kMicrosecond = Microseconds(1);
  itimerval timer{};
  timer.it_value.tv_sec = cpu_max / Seconds(1);
  timer.it_value.tv_usec = (cpu_max % Seconds(1)) / kMicrosecond;
  CHECK_EQ(setitimer(ITIMER_PROF, &timer, nullptr), 0);
}

void UseSignalStack() {
  static char stack[64 * 1024];
  stack_t alternate{};
  alternate.ss_sp = stack;
  alternate.ss_size = sizeof(stack);
  CHECK_EQ(sigaltstack(&alternate, nullptr), 0);
}

LastWords::LastWords(const std::string& text, const SelfCommand* then) {
  UseSignalStack();
  last_command = then;
  last_words_size = std::min(text.size(), last_words.size());
  std::copy_n(text.data(), last_words_size, last_words.data());
  struct sigaction action {};
  action.sa_handler = SayLastWords;
  action.sa_flags = SA_ONSTACK;
  for (size_t i = 0; i < kDeaths.size(); ++i) {
    CHECK_EQ(sigaction(kDeaths[i], &action, &handlers_before[i]), 0);
  }
}

LastWords::~LastWords() { RestoreHandlers(); }

}  // namespace lockstep::sim
