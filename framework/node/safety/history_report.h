// HistoryReport: what a member tells a possible rival about its cluster (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_HISTORY_REPORT_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_HISTORY_REPORT_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/members/lineage.h"
#include "framework/members/member_list.h"

namespace lockstep::replica {

struct HistoryReport final {
  struct Group final {
    raft::Index applied;
    WallTime last_time;
    Lineage lineage;
    uint32_t machine_version = 0;  // the agreed one, for --check-restart
  };

  // Only this comes from a member of a release before 0.6.0.
  JoinInfo cluster;
  uint64_t tag = 0;  // see HistoryTag
  bool is_restored = false;
  bool has_leader = false;
  // Since its start, this member has served for a while.
  bool is_established = false;
  GroupId first_group;
  std::map<GroupId, Group> groups;

  // Null if the member could not read it.
  const Group* first() const;
  bool IsOfSameHistory(const HistoryReport& other) const;
  // Adds what another member of the same history knows.
  void Merge(const HistoryReport& other);
};

std::string EncodeHistoryReport(const HistoryReport& report);
// Also reads an encoded JoinInfo. INVALID_ARGUMENT: malformed.
absl::StatusOr<HistoryReport> DecodeHistoryReport(std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_HISTORY_REPORT_H_
