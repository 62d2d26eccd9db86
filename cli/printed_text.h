// Text that users stored, on its way to a terminal or into a line of its own.
#ifndef LOCKSTEP_CLI_PRINTED_TEXT_H_
#define LOCKSTEP_CLI_PRINTED_TEXT_H_

#include <string>
#include <string_view>

namespace lockstep::cli {

// In quotation marks, as Go's strconv.Quote writes it and etcdctl prints it: what has no letters is
// escaped. (Characters that Unicode has not assigned yet stay as they are.)
std::string GoQuote(std::string_view text);

// Without what would make a terminal do something: control characters but tabs and line ends, and
// bytes that are no UTF-8, become \x1b, \u009b ...
std::string ForTerminal(std::string_view text);

// If standard output is a terminal, everything that is printed to `stdout` from now on passes
// through ForTerminal. Only WriteBytes bypasses that. Call it before the first output.
void ProtectTerminal();

// To standard output, at once. If nobody takes it any more, the process ends as other programs do:
// by SIGPIPE if the reader has gone, else with exit code 1 and the reason.
void WriteBytes(std::string_view bytes);
// The same, except that a terminal gets what ForTerminal makes of it.
void WriteOutput(std::string_view text);
// For all that was printed in other ways: the process ends likewise if not all of it has gone out.
void FinishOutput();

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PRINTED_TEXT_H_
