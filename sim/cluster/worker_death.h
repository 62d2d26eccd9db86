// What is left of a process that died of a universe.
#ifndef LOCKSTEP_SIM_CLUSTER_WORKER_DEATH_H_
#define LOCKSTEP_SIM_CLUSTER_WORKER_DEATH_H_

#include <cstdint>
#include <string>

#include "framework/base/time.h"
#include "sim/cluster/run.h"

namespace lockstep::sim {

// How the verdict of a run begins that LimitProcessorTime has ended.
inline constexpr char kEndlessVerdict[] = "the universe does not end";

// A file in memory for a worker's stderr.
int MakeErrorFile();

// A violation of the oracle "crash". Its verdict is the failed CHECK that the worker printed into
// `errors`, or else its last line, or how it ended. `status` is waitpid's.
RunResult CrashOf(uint64_t seed, int errors, int status);

// A universe that does not end is a finding, too: from now on this process has so much processor
// time, then SIGPROF. (Processor time, so that a busy machine does not matter.)
void LimitProcessorTime(Duration cpu_max);

// Lets handlers with SA_ONSTACK run when a fiber has overflowed its stack.
void UseSignalStack();

class SelfCommand;

// As long as it lives, a failed CHECK (or another signal that ends the process) also writes this
// text to stderr. One at a time.
class LastWords final {
 public:
  // `then` is borrowed. If it is not null, it runs after the text is written.
  explicit LastWords(const std::string& text, const SelfCommand* then = nullptr);
  LastWords(const LastWords&) = delete;
  LastWords& operator=(const LastWords&) = delete;
  ~LastWords();
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_WORKER_DEATH_H_
