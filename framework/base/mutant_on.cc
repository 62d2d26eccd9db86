#include "framework/base/mutant_on.h"

namespace lockstep::mutant {
namespace {
Id planted = Id::kNone;  // global, because a process runs one bug at a time
}  // namespace

void Plant(Id id) { planted = id; }
bool Enabled(Id id) { return planted == id; }

}  // namespace lockstep::mutant
