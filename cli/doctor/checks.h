// From a survey to findings and their repairs. Nothing here does I/O.
#ifndef LOCKSTEP_CLI_DOCTOR_CHECKS_H_
#define LOCKSTEP_CLI_DOCTOR_CHECKS_H_

#include <string>
#include <vector>

#include "cli/doctor/survey.h"

namespace lockstep::cli::doctor {

enum class Severity { kCritical, kWarning, kUnknown };

struct RepairStep final {
  std::string text;
  std::string command{};  // for a POSIX shell; may be empty
};

struct Finding final {
  Severity severity;
  std::string check;   // stable, for scripts
  std::string member;  // a name, an id or an endpoint; empty for the whole cluster
  std::string problem;
  std::vector<RepairStep> repair{};
};

struct CheckOptions final {
  ClientOptions client;  // repair commands repeat these flags, except for the password
  int certificate_days = 30;
};

// The most severe finding comes first.
std::vector<Finding> Diagnose(const Survey& survey, const CheckOptions& options);

}  // namespace lockstep::cli::doctor

#endif  // LOCKSTEP_CLI_DOCTOR_CHECKS_H_
