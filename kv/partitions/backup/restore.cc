#include "kv/partitions/backup/restore.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/checksum.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/proto/limit_checks.h"

namespace lockstep::ranges {
namespace {

// A batch fits a transaction even with the largest value, and with each key in its own partition.
constexpr limits::Tunable<size_t> kRestoreWritesMax{"ranges.restore_batch_writes", kPartsMax - 1, 4,
                                                    32};
constexpr size_t kRestoreBytesMax = (kTransactionBytesMax - kValueBytesMax) / 2;

struct RestoreProgress final {
  Stamp at = 0;
  std::string files{};  // a hash of their names
  int64_t changes = 0;

  std::string Encode() const { return absl::StrCat(at, " ", files, " ", changes); }
};

// Nothing: the keyspace is empty.
absl::StatusOr<std::optional<RestoreProgress>> FindProgress(Fiber& fiber, Client& client) {
  ASSIGN_OR_RETURN(Transaction transaction, client.Begin(fiber));
  ASSIGN_OR_RETURN(const std::optional<Row> row,
                   client.Get(fiber, transaction, kRestoreProgressKey));
  if (row) {
    const std::vector<std::string> words = absl::StrSplit(row->value, ' ');
    if (words.size() == 3 && ParseNumber(words[0]) && ParseNumber(words[2]))
      return std::optional(
          RestoreProgress{*ParseNumber(words[0]), words[1], *ParseNumber(words[2])});
  }
  ASSIGN_OR_RETURN(const std::vector<Row> rows,
                   client.GetRange(fiber, transaction, {}, {.limit = 1}));
  if (rows.empty()) return std::nullopt;
  return absl::FailedPreconditionError("the partitions are not empty: they have the key " +
                                       Shown(rows[0].key) +
                                       ". Restore into a new cluster, or delete all keys first");
}

absl::Status VerifyForRestore(Fiber& fiber, const ChainStore& store,
                              const std::vector<ChainLink>& chain, Stamp at) {
  bool is_partial = false;
  RETURN_IF_ERROR(ReplayChain(fiber, store, chain, at, [&](const Change& change) {
    if (change.key == kRestoreProgressKey) is_partial = change.value.has_value();
    return absl::OkStatus();
  }));
  if (!is_partial) return absl::OkStatus();
  return absl::FailedPreconditionError("the source was itself being restored at " +
                                       TimeOfStamp(at) + ": choose another time with --at");
}

// In the cluster that the chain is from, the feed shows the restore as ordinary changes. In
// another, it would not undo what the source's consumers have seen.
absl::Status AnnounceRestore(Fiber& fiber, Client& client, const ChainStore& store,
                             const ChainLink& link) {
  ASSIGN_OR_RETURN(const ChangeFileHeader header, ReadLink(fiber, store, link, nullptr));
  const absl::StatusOr<Holds> holds = client.ListHolds(fiber);
  if (holds.ok() && std::ranges::count(holds->all, HoldNameOf(header), &Hold::name) > 0)
    return absl::OkStatus();
  const absl::Status noted = holds.ok() ? client.NoteRestore(fiber) : holds.status();
  return absl::IsUnimplemented(noted) ? absl::OkStatus() : noted;
}

class RestoreBatches final {
 public:
  // `done` has no changes unless it is stored.
  RestoreBatches(Client& client, RestoreProgress done) : client_(client), done_(std::move(done)) {}

  absl::Status Add(Fiber& fiber, Change change) {
    if (++seen_ <= done_.changes || change.key == kRestoreProgressKey) return absl::OkStatus();
    const Write::Op op = change.value ? Write::Op::kPut : Write::Op::kDelete;
    writes_.push_back({op, std::move(change.key), std::move(change.value).value_or("")});
    bytes_ += writes_.back().key.size() + writes_.back().value.size();
    if (writes_.size() < kRestoreWritesMax() && bytes_ < kRestoreBytesMax) return absl::OkStatus();
    return Commit(fiber, /*is_last=*/false);
  }

  absl::Status Commit(Fiber& fiber, bool is_last) {
    const RestoreProgress next{done_.at, done_.files, seen_};
    const auto committed = client_.Run(fiber, [&](Transaction& transaction) -> absl::Status {
      ASSIGN_OR_RETURN(const std::optional<Row> row,
                       client_.Get(fiber, transaction, kRestoreProgressKey));
      if (row ? row->value != done_.Encode() : done_.changes != 0)
        return absl::FailedPreconditionError("another restore is running");
      // Clients may have written while the files were verified.
      if (!row) RETURN_IF_ERROR(FindProgress(fiber, client_).status());
      for (const Write& write : writes_) transaction.Append(write);
      is_last ? transaction.Delete(kRestoreProgressKey)
              : transaction.Put(kRestoreProgressKey, next.Encode());
      return absl::OkStatus();
    });
    if (!committed.ok()) {
      return {committed.status().code(), absl::StrCat("stopped after ", done_.changes,
                                                      " changes (repeat the command to continue): ",
                                                      WithoutAssurance(committed.status()))};
    }
    done_ = next;
    writes_.clear();
    bytes_ = 0;
    return absl::OkStatus();
  }

 private:
  Client& client_;
  RestoreProgress done_;
  int64_t seen_ = 0;
  std::vector<Write> writes_;
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<Stamp> RestoreChain(Fiber& fiber, Client& client, const ChainStore& store,
                                   Stamp at) {
  ASSIGN_OR_RETURN(const std::optional<RestoreProgress> stored, FindProgress(fiber, client));
  if (at == 0 && stored) at = stored->at;
  ASSIGN_OR_RETURN(const std::vector<ChainLink> chain, FindChain(fiber, store, at));
  if (at == 0) at = chain.back().until;
  uint64_t files = 0;
  for (const ChainLink& link : chain) files = base::Checksum64(link.FileName(), files);
  const RestoreProgress start{at, absl::StrCat(absl::Hex(files))};
  if (stored && (stored->at != at || stored->files != start.files)) {
    return absl::FailedPreconditionError(
        "the partitions have an unfinished restore of another backup or time (" +
        TimeOfStamp(stored->at) + "): repeat that command, or delete all keys first");
  }
  RETURN_IF_ERROR(VerifyForRestore(fiber, store, chain, at));
  if (!stored) RETURN_IF_ERROR(AnnounceRestore(fiber, client, store, chain.back()));
  marks::Sometimes(stored.has_value(), {"backup.restore_resumed"});
  RestoreBatches batches(client, stored.value_or(start));
  RETURN_IF_ERROR(ReplayChain(fiber, store, chain, at, [&](Change change) {
    return batches.Add(fiber, std::move(change));
  }));
  RETURN_IF_ERROR(batches.Commit(fiber, /*is_last=*/true));
  return at;
}

}  // namespace lockstep::ranges
