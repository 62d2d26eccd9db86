// HostSignals: a program's signals are as they were, whatever is started meanwhile.
#ifndef LOCKSTEP_DOCS_MEMORY_C_HOST_SIGNALS_H_
#define LOCKSTEP_DOCS_MEMORY_C_HOST_SIGNALS_H_

#include <csignal>

namespace lockstep::docs {

// Threads that are started while it lives take no signals: these are for the threads of the program
// that the library is in. SIGPIPE does again what it did before; a store's sockets do not raise it.
class HostSignals final {
 public:
  HostSignals() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &mask_);
    sigaction(SIGPIPE, nullptr, &broken_pipe_);
  }
  HostSignals(const HostSignals&) = delete;
  HostSignals& operator=(const HostSignals&) = delete;
  ~HostSignals() {
    sigaction(SIGPIPE, &broken_pipe_, nullptr);
    pthread_sigmask(SIG_SETMASK, &mask_, nullptr);
  }

 private:
  sigset_t mask_;
  struct sigaction broken_pipe_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_C_HOST_SIGNALS_H_
