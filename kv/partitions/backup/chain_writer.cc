#include "kv/partitions/backup/chain_writer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::ranges {
namespace {

constexpr char kStartAnew[] = ": start a new backup in an empty directory";
constexpr Duration kScanHoldTtl = Seconds(600);

// The chain's hold while its first file is written. It is short, so that a killed run does not keep
// the history for days.
class FirstScanHold final {
 public:
  FirstScanHold(Client& client, std::string name) : client_(client), name_(std::move(name)) {}

  // Returns the stamp to scan at. A sweep that has not seen the hold drew its horizon before this
  // stamp, so none passes it.
  absl::StatusOr<Stamp> Take(Fiber& fiber) {
    ASSIGN_OR_RETURN(expires_, Set(fiber));
    ASSIGN_OR_RETURN(const Transaction now, client_.Begin(fiber));
    return stamp_ = now.read_stamp();
  }

  absl::Status RenewIfDue(Fiber& fiber) {
    if (fiber.now() - renewed_ < kScanHoldTtl / 10) return absl::OkStatus();
    ASSIGN_OR_RETURN(const Stamp expires, Set(fiber));
    RETURN_IF_ERROR(CheckNotExpired(fiber));
    expires_ = expires;
    return absl::OkStatus();
  }

  // Call it after the hold has got its full TTL.
  absl::Status Keep(Fiber& fiber) {
    RETURN_IF_ERROR(CheckNotExpired(fiber));
    is_kept_ = true;
    return absl::OkStatus();
  }

  // After Keep, the file may exist even if storing it has failed.
  void ReleaseUnlessKept(Fiber& fiber) {
    if (!is_kept_) client_.ReleaseHold(fiber, name_).IgnoreError();
  }

 private:
  static absl::Status Lost() {
    return absl::UnavailableError(
        "the backup's hold was released, or expired during a pause of 10 minutes or a jump of the "
        "cluster's clock: run the backup again");
  }

  // Returns when the hold expires.
  absl::StatusOr<Stamp> Set(Fiber& fiber) {
    renewed_ = fiber.now();
    ASSIGN_OR_RETURN(const Holds holds, client_.SetHold(fiber, name_, stamp_, kScanHoldTtl));
    const auto own = std::ranges::find(holds.all, name_, &Hold::name);
    if (own == holds.all.end()) return Lost();
    return own->expires;
  }

  absl::Status CheckNotExpired(Fiber& fiber) {
    ASSIGN_OR_RETURN(const Transaction now, client_.Begin(fiber));
    return now.read_stamp() <= expires_ ? absl::OkStatus() : Lost();
  }

  Client& client_;
  const std::string name_;
  Stamp stamp_ = 0;  // 0: the present
  Stamp expires_ = 0;
  MonoTime renewed_;
  bool is_kept_ = false;
};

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
  // The first file gets its stamp from FirstScanHold.
  if (!last_) return ChangeFileHeader{random_.Draw("ranges.chain"), holds.cluster_id, 0, 0};
  ASSIGN_OR_RETURN(const Transaction now, client_.Begin(fiber));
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
  // The full TTL comes before the end of the file, so that no file lacks it.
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
  ASSIGN_OR_RETURN(ChangeFileHeader header, NextHeader(fiber));
  std::optional<FirstScanHold> first;
  if (header.after == 0) {
    ASSIGN_OR_RETURN(header.until, first.emplace(client_, HoldNameOf(header)).Take(fiber));
  }
  AddedLink added{{header.after, header.until}, 0, HoldNameOf(header)};
  const auto produce = [&](Fiber& own, const replica::BackupOutput& output) {
    ChangeFileWriter file;
    const auto write = [&](const std::vector<Change>& page) {
      if (first) RETURN_IF_ERROR(first->RenewIfDue(own));
      added.changes += page.size();
      return output(own, file.Add(page));
    };
    RETURN_IF_ERROR(output(own, file.Begin(header)));
    RETURN_IF_ERROR(header.after == 0 ? CopyRows(own, header, write)
                                      : CopyChanges(own, header, write));
    if (first) RETURN_IF_ERROR(first->Keep(own));
    return output(own, file.End());
  };
  const absl::Status stored =
      backups::Store(fiber, store_.target, added.link.FileName(), store_.key, random_, produce);
  if (first) first->ReleaseUnlessKept(fiber);
  RETURN_IF_ERROR(stored);
  last_ = header;
  RETURN_IF_ERROR(HoldFrom(fiber, header));
  return added;
}

}  // namespace lockstep::ranges
