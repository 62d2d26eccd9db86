#include "framework/replica/build_report.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace lockstep::replica {
namespace {

// A refusal notice has a checksum in this place.
constexpr std::string_view kBuildReportTag = "builds/1";

struct BuildReportHeader final {
  uint64_t build;
  uint64_t group_build;
  uint64_t has_state;
  uint64_t fetches_state;
  uint64_t is_held;
  uint64_t differs;
  uint64_t applied;
  uint64_t kept_from;
  uint64_t kept_end;
  uint64_t own_from;
  uint64_t age_ns;
  uint64_t cut_offs;  // their number
  uint64_t unverified_index;
  uint64_t unverified_term;
  uint64_t refuses_unverified;
  uint64_t last_claim;
  uint64_t last_term;
  uint64_t wanted_from;
  uint64_t request;
  uint64_t answered;
  uint64_t first;
};

struct ReportedCutOff final {
  uint64_t node;
  uint64_t index;
};

// No index or age grows this large, and sums below it cannot overflow.
constexpr uint64_t kReportedNumberMax = uint64_t{1} << 62;

}  // namespace

std::string EncodeBuildReport(const BuildReport& report) {
  const BuildReportHeader header{.build = report.build,
                                 .group_build = report.group_build,
                                 .has_state = report.has_state ? 1U : 0U,
                                 .fetches_state = report.fetches_state ? 1U : 0U,
                                 .is_held = report.is_held ? 1U : 0U,
                                 .differs = report.differs ? 1U : 0U,
                                 .applied = report.applied.value(),
                                 .kept_from = report.kept_from.value(),
                                 .kept_end = report.kept_end.value(),
                                 .own_from = report.own_from.value(),
                                 .age_ns = static_cast<uint64_t>(report.age.count()),
                                 .cut_offs = report.cut_offs.size(),
                                 .unverified_index = report.unverified.index.value(),
                                 .unverified_term = report.unverified.term.value(),
                                 .refuses_unverified = report.unverified.is_refused ? 1U : 0U,
                                 .last_claim = report.last_claim.value(),
                                 .last_term = report.last_term.value(),
                                 .wanted_from = report.wanted_from.value(),
                                 .request = report.request,
                                 .answered = report.answered,
                                 .first = report.first.value()};
  std::string bytes(kBuildReportTag);
  bytes.append(reinterpret_cast<const char*>(&header), sizeof(header));
  for (const auto& [node, index] : report.cut_offs) {
    const ReportedCutOff cut_off{node.value(), index.value()};
    bytes.append(reinterpret_cast<const char*>(&cut_off), sizeof(cut_off));
  }
  if (!report.outcomes.empty()) {
    bytes.append(reinterpret_cast<const char*>(report.outcomes.data()),
                 report.outcomes.size() * sizeof(EntryOutcome));
  }
  return bytes;
}

std::optional<BuildReport> DecodeBuildReport(std::string_view bytes) {
  if (!bytes.starts_with(kBuildReportTag)) return std::nullopt;
  bytes.remove_prefix(kBuildReportTag.size());
  BuildReportHeader header{};
  if (bytes.size() < sizeof(header)) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof(header));
  bytes.remove_prefix(sizeof(header));
  if (bytes.size() % sizeof(EntryOutcome) != 0 ||
      header.cut_offs > bytes.size() / sizeof(ReportedCutOff) ||
      std::max({header.first, header.wanted_from, header.applied, header.age_ns}) >
          kReportedNumberMax) {
    return std::nullopt;
  }
  CutOffs cut_offs;
  for (uint64_t read = 0; read < header.cut_offs; ++read) {
    ReportedCutOff cut_off{};
    std::memcpy(&cut_off, bytes.data(), sizeof(cut_off));
    bytes.remove_prefix(sizeof(cut_off));
    cut_offs[NodeId(cut_off.node)] = raft::Index(cut_off.index);
  }
  BuildReport report{
      .build = header.build,
      .group_build = header.group_build,
      .has_state = header.has_state != 0,
      .fetches_state = header.fetches_state != 0,
      .is_held = header.is_held != 0,
      .differs = header.differs != 0,
      .applied = raft::Index(header.applied),
      .kept_from = raft::Index(header.kept_from),
      .kept_end = raft::Index(header.kept_end),
      .own_from = raft::Index(header.own_from),
      .age = Duration(static_cast<int64_t>(header.age_ns)),
      .cut_offs = std::move(cut_offs),
      .unverified = {raft::Index(header.unverified_index), raft::Term(header.unverified_term),
                     header.refuses_unverified != 0},
      .last_claim = raft::Index(header.last_claim),
      .last_term = raft::Term(header.last_term),
      .wanted_from = raft::Index(header.wanted_from),
      .request = header.request,
      .answered = header.answered,
      .first = raft::Index(header.first),
      .outcomes = std::vector<EntryOutcome>(bytes.size() / sizeof(EntryOutcome))};
  if (!bytes.empty()) std::memcpy(report.outcomes.data(), bytes.data(), bytes.size());
  return report;
}

}  // namespace lockstep::replica
