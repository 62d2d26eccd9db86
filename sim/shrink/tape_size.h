// How much a tape asks of its reader.
#ifndef LOCKSTEP_SIM_SHRINK_TAPE_SIZE_H_
#define LOCKSTEP_SIM_SHRINK_TAPE_SIZE_H_

#include <string>
#include <string_view>

#include "sim/tape.h"

namespace lockstep::sim {

// "3 operations and 1 fault". A turn with steps counts as its steps. A fault's details, such as its
// length, do not count.
std::string ShowTapeSize(const Tape& tape);

// Whether the stream decides a detail of a fault, and not that it strikes.
bool IsDetailOfFault(std::string_view stream);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SHRINK_TAPE_SIZE_H_
