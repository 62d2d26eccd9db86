#include "kv/partitions/backup/chain.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"

namespace lockstep::ranges {

std::string ChainLink::FileName() const {
  return absl::StrFormat("%019d-%019d.changes", after, until);
}

std::optional<ChainLink> ChainLink::OfFileName(const std::string& name) {
  const std::pair<std::string, std::string> words = absl::StrSplit(name, absl::ByAnyChar("-."));
  const ChainLink link{ParseNumber(words.first).value_or(0), ParseNumber(words.second).value_or(0)};
  if (link.after >= link.until || link.FileName() != name) return std::nullopt;
  return link;
}

std::string HoldNameOf(const ChangeFileHeader& header) {
  return absl::StrFormat("backup-%016x", header.chain);
}

std::string TimeOfStamp(Stamp stamp) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E9SZ", absl::FromUnixNanos(stamp), absl::UTCTimeZone());
}

absl::StatusOr<std::vector<ChainLink>> FindChain(Fiber& fiber, const ChainStore& store, Stamp at) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, store.target.List(fiber, ""));
  std::map<Stamp, ChainLink> reached;  // by `until`
  Stamp newest = 0;
  for (const std::string& name : names) {
    const std::optional<ChainLink> link = ChainLink::OfFileName(name);
    if (!link) continue;
    newest = std::max(newest, link->until);
    if (link->after == 0 || reached.contains(link->after)) reached.emplace(link->until, *link);
  }
  if (newest == 0) return absl::NotFoundError("there is no file of lockstep ranges backup");
  if (reached.empty())
    return absl::DataLossError("the backup's first file, its full scan, is missing");
  if (at == 0) at = newest;
  const Stamp end = reached.rbegin()->first;
  if (at > end && at <= newest) {
    return absl::DataLossError(
        absl::StrCat("the backup has a gap: the file ", end,
                     "-*.changes is missing. Bring it back, or restore with --at ",
                     TimeOfStamp(end), " or earlier"));
  }
  const auto last = std::ranges::find_if(reached, [&](const auto& one) {
    const ChainLink& link = one.second;
    return at == link.until || (link.after != 0 && link.after < at && at < link.until);
  });
  if (last == reached.end()) {
    return absl::OutOfRangeError(
        absl::StrCat(TimeOfStamp(at), " is outside the backup, which covers ",
                     TimeOfStamp(reached.begin()->first), " to ", TimeOfStamp(end)));
  }
  std::vector<ChainLink> chain = {last->second};
  while (chain.back().after != 0) chain.push_back(reached.at(chain.back().after));
  std::ranges::reverse(chain);
  return chain;
}

absl::StatusOr<ChangeFileHeader> ReadLink(Fiber& fiber, const ChainStore& store,
                                          const ChainLink& link, const TakeChange& take) {
  const std::string name = link.FileName();
  const auto named = [&](const absl::Status& status) {
    return absl::Status(status.code(), absl::StrCat(name, ": ", status.message()));
  };
  ASSIGN_OR_RETURN(auto file, store.target.Open(fiber, name));
  ASSIGN_OR_RETURN(const auto content, backups::Decrypt(fiber, std::move(file), name, store.key));
  ChangeFileReader reader(*content);
  absl::StatusOr<ChangeFileHeader> header = reader.ReadHeader(fiber);
  if (!header.ok()) return named(header.status());
  if (header->after != link.after || header->until != link.until)
    return absl::DataLossError(name + " has the content of another file");
  const absl::Status status = take ? reader.ReadChanges(fiber, take) : absl::OkStatus();
  RETURN_IF_ERROR(absl::IsDataLoss(status) ? named(status) : status);
  return header;
}

absl::Status ReplayChain(Fiber& fiber, const ChainStore& store, const std::vector<ChainLink>& chain,
                         Stamp at, const TakeChange& take) {
  const TakeChange filter = [&](Change change) {
    return change.stamp <= at ? take(std::move(change)) : absl::OkStatus();
  };
  uint64_t id = 0;
  for (const ChainLink& link : chain) {
    ASSIGN_OR_RETURN(const ChangeFileHeader header, ReadLink(fiber, store, link, filter));
    if (link.after == 0) id = header.chain;
    if (header.chain != id)
      return absl::DataLossError(link.FileName() + " belongs to another backup");
  }
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
