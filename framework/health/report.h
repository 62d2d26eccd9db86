// Report: a member's answer to /lockstep.Group/Diagnose (framework/diagnostics).
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_REPORT_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_REPORT_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lockstep/health.h"

namespace boost::json {
class object;
}  // namespace boost::json

namespace lockstep::health {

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
    bool is_conflict = false;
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
    bool is_unexamined = false;  // the leader has not read the target yet
    int64_t others = 0;          // backups of a copy of the cluster, or with another key
    std::string last_backup;     // its path or URL; empty: none is known
  };
  // What a census has found out about one Raft group.
  struct Group final {
    std::string name;
    bool is_partition = false;
    std::vector<std::string> voters;
    std::vector<std::string> outgoing;  // during a change, these need a majority too
    std::vector<std::string> planned;   // the voters after a move; empty: none is under way
    std::set<std::string> current;      // they have read all that was committed
    bool has_committed = false;
    std::string missing_copies;  // a sentence; empty: it has all
    std::string noun{};          // of a placed group; empty in a report of 0.5.0
    // Rebuilds such groups from their survivors, and takes --backup and --dry-run. Empty: a lost
    // quorum needs a restore of the whole cluster.
    std::string rebuild_command{};
  };

  std::string cluster;  // empty, like the release, before 0.5.0
  std::string release;
  std::string zone;
  std::string id;
  std::string name;
  std::string leader;  // empty: none is known
  std::string data_dir;
  std::string second_cluster;                // empty: the member has seen none
  std::vector<std::string> cluster_choices;  // how to keep either one
  std::string history;                       // empty: it has not begun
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
  std::string disk_error{};  // of the call that waits for space
  bool has_slow_fsync = false;
  bool lacks_outcomes = false;
  bool awaits_state = false;
  bool can_upgrade = false;  // its program has a newer version than the members have agreed on
  std::vector<Condition> conditions;            // of its modules
  std::map<std::string, std::string> settings;  // those that all members should share
  bool holds_outbox = false;
  std::vector<std::string> alarms;
  std::vector<Member> members;
  std::vector<Divergence> divergences;
  std::vector<Certificate> certificates;
  std::vector<Schedule> schedules;
  std::string schedules_json;

  // Only in the answer to the request "cluster".
  std::vector<Group> groups;  // the main one first
  bool has_tried_census = false;
  std::string census_error;                  // why there are no groups
  std::map<std::string, std::string> zones;  // by member id; they override `zone`
};

absl::StatusOr<Report> ParseReport(const std::string& json);

// Appends to the report's conditions. An invalid name of a check is replaced.
void AddCondition(const Condition& condition, boost::json::object& report);

const char* SeverityName(Condition::Severity severity);

// Escapes text that is not UTF-8, because parsers reject the whole report for one such string.
std::string AsUtf8(const std::string& text);

// "1.5 GiB"
std::string ShownBytes(int64_t bytes);

// "2026-01-31T12:00:00Z"
std::string FormatUnixTime(int64_t seconds);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_REPORT_H_
