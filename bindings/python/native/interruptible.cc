#include "bindings/python/native/interruptible.h"

#include <semaphore.h>
#include <unistd.h>

#include <csignal>
#include <ctime>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>

#include "bindings/python/native/codec.h"

namespace lockstep::python {
namespace {

// A signal ends the wait at once, unless it came just before or went to another thread.
constexpr long kSignalCheckNanos = 100'000'000;
constexpr long kNanosPerSecond = 1'000'000'000;

// A thread that runs the commands of the main thread. The semaphores pass the fields to and fro.
struct CommandThread final {
  CommandThread() {
    sem_init(&started, 0, 0);
    sem_init(&finished, 0, 0);
  }

  // Returns when it is started without a command.
  void Serve() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, nullptr);
    for (;;) {
      if (sem_wait(&started) != 0) continue;
      if (command.empty()) break;
      lockstep_docs_run(store, command.data(), command.size(), &reply, nullptr);
      std::string().swap(command);
      sem_post(&finished);
    }
    lockstep_docs_free(reply);
  }

  bool WaitBriefly() {
    timespec deadline{};
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    deadline.tv_sec += (deadline.tv_nsec + kSignalCheckNanos) / kNanosPerSecond;
    deadline.tv_nsec = (deadline.tv_nsec + kSignalCheckNanos) % kNanosPerSecond;
    PyThreadState* const thread = PyEval_SaveThread();
    const bool has_finished = sem_clockwait(&finished, CLOCK_MONOTONIC, &deadline) == 0;
    PyEval_RestoreThread(thread);
    return has_finished;
  }

  // The thread ends after its current command, and deletes this object.
  void Dismiss() { sem_post(&started); }

  const pid_t process = getpid();
  sem_t started{};
  sem_t finished{};
  lockstep_docs_store store = 0;
  std::string command;
  void* reply = nullptr;
};

// Only the main thread uses it. It is null during a call, since a signal handler may call too.
CommandThread* idle_command_thread = nullptr;

// Null if the caller handles no signals, or if no thread can be started.
CommandThread* TakeCommandThread() {
  const pid_t process = getpid();
  if (gettid() != process) return nullptr;
  CommandThread* const idle = std::exchange(idle_command_thread, nullptr);
  if (idle != nullptr && idle->process == process) return idle;
  auto owned = std::make_unique<CommandThread>();
  CommandThread* const created = owned.get();
  try {
    std::thread([owned = std::move(owned)] { owned->Serve(); }).detach();
  } catch (const std::system_error&) {
    return nullptr;
  }
  return created;
}

}  // namespace

void* RunInterruptibly(lockstep_docs_store store, std::string command) {
  void* reply = nullptr;
  if (CommandThread* const worker = TakeCommandThread()) {
    worker->store = store;
    worker->command = std::move(command);
    sem_post(&worker->started);
    while (!worker->WaitBriefly()) {
      if (PyErr_CheckSignals() == 0) continue;
      worker->Dismiss();
      return nullptr;
    }
    reply = std::exchange(worker->reply, nullptr);
    if (CommandThread* const spare = std::exchange(idle_command_thread, worker)) spare->Dismiss();
  } else {
    PyThreadState* const thread = PyEval_SaveThread();
    lockstep_docs_run(store, command.data(), command.size(), &reply, nullptr);
    PyEval_RestoreThread(thread);
  }
  return reply != nullptr ? reply : PyErr_NoMemory();
}

}  // namespace lockstep::python
