#include "framework/node/safety/history_report.h"

#include "framework/base/status_macros.h"

namespace lockstep::replica {

const HistoryReport::Group* HistoryReport::first() const {
  const auto found = groups.find(first_group);
  return found == groups.end() ? nullptr : &found->second;
}

bool HistoryReport::IsOfSameHistory(const HistoryReport& other) const {
  return cluster.cluster == other.cluster.cluster && !AreOtherHistories(tag, other.tag) &&
         !AreOtherHistories(cluster.list, other.cluster.list);
}

void HistoryReport::Merge(const HistoryReport& other) {
  if (other.cluster.list.version > cluster.list.version) cluster = other.cluster;
  if (tag == 0) tag = other.tag;
  if (first() == nullptr) first_group = other.first_group;
  is_restored |= other.is_restored;
  has_leader |= other.has_leader;
  is_established |= other.is_established;
  for (const auto& [id, group] : other.groups) {
    if (group.applied >= groups[id].applied) groups[id] = group;
  }
}

std::string EncodeHistoryReport(const HistoryReport& report) {
  MemberWriter out;
  out.U64(0);  // where a JoinInfo has its cluster id
  out.U8(0);   // and the version of its list, which is never 0
  out.String(EncodeJoinInfo(report.cluster));
  out.U64(report.tag);
  for (const bool flag : {report.is_restored, report.has_leader, report.is_established})
    out.U8(flag ? 1 : 0);
  out.U64(report.first_group.value());
  out.U64(report.groups.size());
  for (const auto& [id, group] : report.groups) {
    out.U64(id.value());
    out.U64(group.applied.value());
    out.U64(static_cast<uint64_t>(group.last_time.ns));
    EncodeLineage(group.lineage, out);
    out.U64(group.machine_version);
  }
  return out.Take();
}

absl::StatusOr<HistoryReport> DecodeHistoryReport(std::string_view bytes) {
  HistoryReport report;
  MemberReader in(bytes);
  if (in.U64() != 0 || in.U8() != 0) {
    ASSIGN_OR_RETURN(report.cluster, DecodeJoinInfo(bytes));
    return report;
  }
  ASSIGN_OR_RETURN(report.cluster, DecodeJoinInfo(in.String()));
  report.tag = in.U64();
  for (bool* const flag : {&report.is_restored, &report.has_leader, &report.is_established})
    *flag = in.U8() != 0;
  report.first_group = GroupId(in.U64());
  in.List([&] {
    HistoryReport::Group& group = report.groups[GroupId(in.U64())];
    group.applied = raft::Index(in.U64());
    group.last_time = {static_cast<int64_t>(in.U64())};
    group.lineage = DecodeLineage(in);
    group.machine_version = static_cast<uint32_t>(in.U64());
  });
  if (!in.done()) return absl::InvalidArgumentError("malformed report of a history");
  return report;
}

}  // namespace lockstep::replica
