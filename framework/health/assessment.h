// The health model: from a survey to findings and their repairs. Nothing here does I/O.
//
// A cluster is healthy only by evidence: every member has reported, and every group has just read,
// committed and shown all its copies. What could not be examined is a finding too.
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_ASSESSMENT_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_ASSESSMENT_H_

#include <optional>
#include <string>
#include <vector>

#include "framework/health/survey.h"
#include "framework/health/tolerance.h"

namespace lockstep::health {

struct Finding final {
  Condition::Severity severity;
  std::string check;
  std::string member;  // a name, an id or an endpoint; empty for the whole cluster
  std::string problem;
  std::vector<RepairStep> repair{};
};

struct Assessment final {
  std::vector<Finding> findings;  // the most severe first; none: the cluster is healthy
  std::optional<Tolerance> tolerance{};

  // "healthy", or the name of the worst severity.
  const char* status() const {
    return findings.empty() ? "healthy" : SeverityName(findings.front().severity);
  }
};

struct AssessOptions final {
  int certificate_days = 30;
  // Appended to the commands that call the cluster: " --endpoints ...".
  std::string connection_flags{};
};

Assessment Assess(const Survey& survey, const AssessOptions& options);

// What one member's report shows without the others.
Assessment AssessAlone(const Report& report);

// The document of `lockstep doctor -w json`, which the console shows too.
std::string AssessmentAsJson(const Survey& survey, const Assessment& assessment);

// "It can lose 1 node, or zone b or c, but not zone a."
std::string DescribeTolerance(const Tolerance& tolerance);

// "--backup FILE" for the newest scheduled backup, with the key's flag if it needs one. Empty if no
// member knows a backup.
std::string NewestBackupFlags(const Survey& survey);

// Quotes the text for a POSIX shell, if that is needed.
std::string ShellWord(const std::string& text);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_ASSESSMENT_H_
