#ifndef LOCKSTEP_SERVER_CONFIG_NEXT_PROGRAM_H_
#define LOCKSTEP_SERVER_CONFIG_NEXT_PROGRAM_H_

namespace lockstep::server {

// Which program the next start of a running member would execute.
enum class NextProgram {
  kSame,
  kReplaced,  // it may know settings and values that the running one does not
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_NEXT_PROGRAM_H_
