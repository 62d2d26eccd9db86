#include "framework/replica/build_report.h"

#include <cstring>

namespace lockstep::replica {
namespace {

// A refusal notice has a checksum in this place.
constexpr std::string_view kBuildReportTag = "builds/1";

struct BuildReportHeader final {
  uint64_t build;
  uint64_t group_build;
  uint64_t has_state;
  uint64_t is_held;
  uint64_t applied;
  uint64_t kept_from;
  uint64_t kept_end;
  uint64_t wanted_from;
  uint64_t request;
  uint64_t answered;
  uint64_t first;
};

// No log grows this long, and sums of indexes below it cannot overflow.
constexpr uint64_t kReportedIndexMax = uint64_t{1} << 62;

}  // namespace

std::string EncodeBuildReport(const BuildReport& report) {
  const BuildReportHeader header{.build = report.build,
                                 .group_build = report.group_build,
                                 .has_state = report.has_state ? 1U : 0U,
                                 .is_held = report.is_held ? 1U : 0U,
                                 .applied = report.applied.value(),
                                 .kept_from = report.kept_from.value(),
                                 .kept_end = report.kept_end.value(),
                                 .wanted_from = report.wanted_from.value(),
                                 .request = report.request,
                                 .answered = report.answered,
                                 .first = report.first.value()};
  std::string bytes(kBuildReportTag);
  bytes.append(reinterpret_cast<const char*>(&header), sizeof(header));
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
  if (bytes.size() % sizeof(EntryOutcome) != 0 || header.first > kReportedIndexMax ||
      header.wanted_from > kReportedIndexMax) {
    return std::nullopt;
  }
  BuildReport report{.build = header.build,
                     .group_build = header.group_build,
                     .has_state = header.has_state != 0,
                     .is_held = header.is_held != 0,
                     .applied = raft::Index(header.applied),
                     .kept_from = raft::Index(header.kept_from),
                     .kept_end = raft::Index(header.kept_end),
                     .wanted_from = raft::Index(header.wanted_from),
                     .request = header.request,
                     .answered = header.answered,
                     .first = raft::Index(header.first),
                     .outcomes = std::vector<EntryOutcome>(bytes.size() / sizeof(EntryOutcome))};
  if (!bytes.empty()) std::memcpy(report.outcomes.data(), bytes.data(), bytes.size());
  return report;
}

}  // namespace lockstep::replica
