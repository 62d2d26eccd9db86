// Rows in which a state machine describes the program that wrote its state.
//
// Compatible programs run side by side and write different notes, so replicas do not compare them.
// Snapshots and backups include them.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_PROGRAM_NOTES_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_PROGRAM_NOTES_H_

#include <string_view>

#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// The first byte of their keys in Column::kSystem.
inline constexpr char kProgramNotes = '~';

inline bool IsProgramNote(Column column, std::string_view key) {
  return column == Column::kSystem && key.starts_with(kProgramNotes);
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_PROGRAM_NOTES_H_
