#include "framework/node/safety/copy_report.h"

#include "framework/members/member_codec.h"

namespace lockstep::replica {
namespace {

// Release 0.5.0 reads it as current.
constexpr uint8_t kHeldCopy = 2;

}  // namespace

std::string EncodeCopyReports(const std::vector<CopyReport>& reports) {
  MemberWriter out;
  const auto write_id = [&](NodeId id) { out.U64(id.value()); };
  out.List(reports, [&](const CopyReport& report) {
    out.U64(report.group.value());
    out.U8(report.is_held ? kHeldCopy : uint8_t{report.is_current});
    out.U8(report.has_diverged ? 1 : 0);
    out.U8(report.has_committed ? 1 : 0);
    out.U64(report.applied.value());
    out.List(report.configuration.voters, write_id);
    out.List(report.configuration.outgoing, write_id);
  });
  return out.Take();
}

std::optional<std::vector<CopyReport>> DecodeCopyReports(std::string_view bytes) {
  std::vector<CopyReport> reports;
  MemberReader in(bytes);
  in.List([&] {
    CopyReport& report = reports.emplace_back();
    report.group = GroupId(in.U64());
    const uint8_t state = in.U8();
    report.is_current = state != 0;
    report.is_held = state == kHeldCopy;
    report.has_diverged = in.U8() != 0;
    report.has_committed = in.U8() != 0;
    report.applied = raft::Index(in.U64());
    in.List([&] { report.configuration.voters.emplace_back(in.U64()); });
    in.List([&] { report.configuration.outgoing.emplace_back(in.U64()); });
  });
  if (!in.done()) return std::nullopt;
  return reports;
}

}  // namespace lockstep::replica
