// Planted bugs: each is a place where the product can be told to be wrong, so that the simulator
// can be measured by whether it notices.
//
// Packages are compiled without them (the CMake option LOCKSTEP_PLANTED_BUGS). In a developer's
// build, linking decides: with `lockstep_mutants_off` Enabled is always false, and with
// `lockstep_mutants_on` the program chooses at most one bug per run.
#ifndef LOCKSTEP_FRAMEWORK_BASE_MUTANT_H_
#define LOCKSTEP_FRAMEWORK_BASE_MUTANT_H_

namespace lockstep::mutant {

// What to plant. Each folder names its own bugs (`mutants.h`; those of several are here), by the
// numbers of the table in docs/planted-bugs.md; those have gaps and are never reused.
enum class Id : int { kNone = 0 };
// Of the log and of the store: the scrubber reads and compares nothing.
inline constexpr Id kM160ScrubberSkipsChecksums{160};

// Whether the given bug is planted in this run.
#ifdef LOCKSTEP_WITHOUT_PLANTED_BUGS
// The namespace keeps this apart from the function that users' own planted bugs call.
inline namespace absent {
constexpr bool Enabled(Id /*id*/) { return false; }
}  // namespace absent
#else
bool Enabled(Id id);
#endif

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_FRAMEWORK_BASE_MUTANT_H_
