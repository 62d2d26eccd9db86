#include "kv/partitions/backup/chain_writer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::ranges {
namespace {

constexpr char kStartAnew[] = ": start a new backup in an empty directory";

}  // namespace

absl::Status ChainWriter::FindLast(Fiber& fiber) {
  const auto chain = FindChain(fiber, store_, 0);
  if (absl::IsNotFound(chain.status())) return absl::OkStatus();
  RETURN_IF_ERROR(chain.status());
  ASSIGN_OR_RETURN(last_, ReadLink(fiber, store_, chain->back(), nullptr));
  // What killed runs have left. A failure only wastes space.
  const auto is_overtaken = [&](const std::string& name) {
    const std::optional<ChainLink> link = ChainLink::OfFileName(name);
    return link && link->until < last_->until;
  };
  store_.target.AbortUploads(fiber, is_overtaken).IgnoreError();
  return absl::OkStatus();
}

absl::StatusOr<ChangeFileHeader> ChainWriter::NextHeader(Fiber& fiber) {
  if (!last_) RETURN_IF_ERROR(FindLast(fiber));
  ASSIGN_OR_RETURN(const Holds holds, client_.ListHolds(fiber));
  ASSIGN_OR_RETURN(const Transaction now, client_.Begin(fiber));
  if (!last_)
    return ChangeFileHeader{random_.Draw("ranges.chain"), holds.cluster_id, 0, now.read_stamp()};
  if (holds.cluster_id != last_->cluster) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the backup is of another cluster, or the cluster was restored since", kStartAnew));
  }
  // A cluster that was set up again with the same flags has the same id, but not the hold.
  if (std::ranges::count(holds.all, HoldNameOf(*last_), &Hold::name) == 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("the hold ", HoldNameOf(*last_),
                     " has expired or was released, or this is another cluster", kStartAnew));
  }
  return ChangeFileHeader{last_->chain, last_->cluster, last_->until, now.read_stamp()};
}

absl::Status ChainWriter::HoldFrom(Fiber& fiber, const ChangeFileHeader& header) {
  return client_.SetHold(fiber, HoldNameOf(header), header.until, hold_ttl_).status();
}

absl::Status ChainWriter::CopyRows(Fiber& fiber, const ChangeFileHeader& header, WritePage write) {
  for (std::optional<Span> rest = Span(); rest;) {
    ASSIGN_OR_RETURN(Client::Page page, client_.ReadPage(fiber, *rest, {}, header.until));
    std::vector<Change> puts;
    puts.reserve(page.found.rows.size());
    for (Row& row : page.found.rows)
      puts.push_back({std::move(row.key), std::move(row.value), row.stamp});
    RETURN_IF_ERROR(write(puts));
    rest = std::move(page.rest);
  }
  // The scan has held the history so far. So a failed scan leaves no hold, and no file lacks one.
  return HoldFrom(fiber, header);
}

absl::Status ChainWriter::CopyChanges(Fiber& fiber, const ChangeFileHeader& header,
                                      WritePage write) {
  for (ChangeCursor cursor{{}, header.after}; cursor.after < header.until;) {
    const auto changes = client_.ReadChanges(fiber, cursor, {.until = header.until});
    if (absl::IsOutOfRange(changes.status())) {
      return absl::OutOfRangeError(absl::StrCat("the changes since ", TimeOfStamp(header.after),
                                                " have left the history, as happens in a restore, "
                                                "near the quota or when several disks are full",
                                                kStartAnew));
    }
    RETURN_IF_ERROR(changes.status());
    RETURN_IF_ERROR(write(*changes));
  }
  return absl::OkStatus();
}

absl::StatusOr<AddedLink> ChainWriter::Extend(Fiber& fiber) {
  ASSIGN_OR_RETURN(const ChangeFileHeader header, NextHeader(fiber));
  AddedLink added{{header.after, header.until}, 0, HoldNameOf(header)};
  const auto produce = [&](Fiber& own, const replica::BackupOutput& output) {
    ChangeFileWriter file;
    const auto write = [&](const std::vector<Change>& page) {
      added.changes += page.size();
      return output(own, file.Add(page));
    };
    RETURN_IF_ERROR(output(own, file.Begin(header)));
    RETURN_IF_ERROR(header.after == 0 ? CopyRows(own, header, write)
                                      : CopyChanges(own, header, write));
    return output(own, file.End());
  };
  RETURN_IF_ERROR(
      backups::Store(fiber, store_.target, added.link.FileName(), store_.key, random_, produce));
  last_ = header;
  RETURN_IF_ERROR(HoldFrom(fiber, header));
  return added;
}

}  // namespace lockstep::ranges
