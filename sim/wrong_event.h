// Lets a debugger stop where an oracle first fails, while the code that it judges is on the stack.
#ifndef LOCKSTEP_SIM_WRONG_EVENT_H_
#define LOCKSTEP_SIM_WRONG_EVENT_H_

#include <functional>

namespace lockstep::sim {

// An oracle calls this when it records a run's first violation.
void NoteWrongEvent();
// For the whole process.
void ListenForWrongEvent(std::function<void()> listener);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_WRONG_EVENT_H_
