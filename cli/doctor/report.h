// Report: a member's answer to /lockstep.Group/Diagnose (server/admin/diagnostics.cc).
#ifndef LOCKSTEP_CLI_DOCTOR_REPORT_H_
#define LOCKSTEP_CLI_DOCTOR_REPORT_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace lockstep::cli::doctor {

// Member ids are hexadecimal. Times without a unit are seconds since 1970.
struct Report final {
  struct Member final {
    std::string id;
    std::string name;
    std::vector<std::string> client_urls;
    bool is_voter = false;
    bool is_connected = false;  // to the reporting member
  };
  struct Divergence final {
    std::string message;
    bool is_in_majority = false;
  };
  struct Certificate final {
    std::string use;
    std::string file;
    std::string key_file;
    bool is_self_signed = false;
    int64_t expires = 0;
    std::string error;
  };
  struct Schedule final {
    std::string name;
    std::string source;
    int64_t every_seconds = 0;
    int64_t keep = 0;
    int64_t kept = 0;
    std::string url;
    int64_t last_success = 0;
    bool is_encrypted = false;
    bool is_running = false;
    bool is_stale = false;
    std::string error;
    int64_t others = 0;  // backups of a copy of the cluster, or with another key
  };

  std::string id;
  std::string name;
  std::string leader;  // empty: none is known
  std::string data_dir;
  std::string second_cluster;  // empty: the member has seen none
  int64_t time_ms = 0;
  // Over the members' clocks. Only a leader reports them.
  int64_t time_lead_ms = 0;
  int64_t timestamp_lead_ms = 0;
  int64_t commit_index = 0;
  int64_t applied_index = 0;
  int64_t last_index = 0;
  int64_t disk_free_bytes = 0;
  int64_t disk_reserve_bytes = 0;
  bool is_disk_full = false;
  bool has_slow_fsync = false;
  bool lacks_outcomes = false;
  bool awaits_state = false;
  std::map<std::string, std::string> findings;  // of its modules, by name
  bool holds_outbox = false;
  std::vector<std::string> alarms;
  std::vector<Member> members;
  std::vector<Divergence> divergences;
  std::vector<Certificate> certificates;
  std::vector<Schedule> schedules;
  std::string schedules_json;
};

absl::StatusOr<Report> ParseReport(const std::string& json);

// "2026-01-31T12:00:00Z"
std::string FormatUnixTime(int64_t seconds);

}  // namespace lockstep::cli::doctor

#endif  // LOCKSTEP_CLI_DOCTOR_REPORT_H_
