#include "framework/base/mutant.h"

namespace lockstep::mutant {

// Weak, because several libraries may each bring this object, and simulators bring mutant_on.cc.
[[gnu::weak]] bool Enabled(Id) { return false; }

}  // namespace lockstep::mutant
