#include "framework/node/safety/gave_way_file.h"

#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/twin_file.h"

namespace lockstep::replica {

Rivalry DecodeGaveWay(std::string_view text) {
  Rivalry finding;
  finding.yields = finding.fails_health = finding.is_superseded = true;
  const std::vector<std::string> lines = absl::StrSplit(BodyOf(text).value_or(""), '\n');
  if (lines.size() > 2 && absl::SimpleHexAtoi(lines[0], &finding.rival)) {
    finding.problem = "as found before this node's restart, " + lines[1];
    finding.choices.assign(lines.begin() + 2, lines.end());
  } else {
    finding.problem =
        "this node has given way to a second cluster, and refuses writes and linearizable reads "
        "(docs/operations/membership.md, \"Two clusters\").";
    finding.choices = {absl::StrCat("To keep this cluster: stop the other, and delete ",
                                    kGaveWayPath, " in each kept member's data directory.")};
  }
  return finding;
}

absl::StatusOr<Rivalry> ReadGaveWay(Fiber& fiber, runtime::Disk& disk) {
  constexpr size_t kBytesMax = size_t{64} * 1024;
  ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, kGaveWayPath));
  if (!exists) return Rivalry();
  ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, kGaveWayPath, runtime::OpenMode::kRead));
  std::string text(kBytesMax, '\0');
  text.resize(file->Read(fiber, 0, absl::MakeSpan(text)).value_or(0));
  return DecodeGaveWay(text);
}

absl::Status WriteGaveWay(Fiber& fiber, runtime::Disk& disk, const Rivalry& finding) {
  const std::string text = WithSum(absl::StrCat(absl::Hex(finding.rival), "\n", finding.problem,
                                                "\n", absl::StrJoin(finding.choices, "\n")));
  ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, kGaveWayPath));
  if (!exists) {
    ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, kGaveWayPath, runtime::OpenMode::kCreate));
    RETURN_IF_ERROR(file->WriteAndSync(fiber, 0, text));
  }
  return disk.SyncDirectory(fiber, ShardPath(ShardId(0)));
}

absl::Status RemoveGaveWay(Fiber& fiber, runtime::Disk& disk) {
  ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, kGaveWayPath));
  if (exists) RETURN_IF_ERROR(disk.Remove(fiber, kGaveWayPath));
  return disk.SyncDirectory(fiber, ShardPath(ShardId(0)));
}

}  // namespace lockstep::replica
