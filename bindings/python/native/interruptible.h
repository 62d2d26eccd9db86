// Runs a command so that Python handles signals while it waits.
#ifndef LOCKSTEP_BINDINGS_PYTHON_NATIVE_INTERRUPTIBLE_H_
#define LOCKSTEP_BINDINGS_PYTHON_NATIVE_INTERRUPTIBLE_H_

#include <string>

#include "lockstep/docs.h"

namespace lockstep::python {

// As lockstep_docs_run; returns the reply, or null with a Python exception set. If a signal handler
// raises, the command goes on in the background. Needs the GIL, and releases it while it waits.
void* RunInterruptibly(lockstep_docs_store store, std::string command);

}  // namespace lockstep::python

#endif  // LOCKSTEP_BINDINGS_PYTHON_NATIVE_INTERRUPTIBLE_H_
