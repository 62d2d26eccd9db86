#include "server/directory/log_place.h"

#include <fcntl.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/plain_file.h"
#include "disk/text_file.h"
#include "framework/base/ids.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/start_records.h"

namespace lockstep::server {
namespace {

namespace files = std::filesystem;

// In a log directory outside of the data directory: the path of that data directory.
constexpr char kLogOwnerName[] = "OWNER";

// Follows links. What cannot be looked at counts as not there; whoever opens it says why.
bool IsDirectory(const files::path& path) {
  std::error_code error;
  return files::is_directory(path, error);
}

bool HasLog(const files::path& directory) {
  std::error_code error;
  for (files::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    if (replica::SequenceOf(it->path().filename().string())) return true;
  }
  return false;
}

// Whole, without links, whether or not it is there.
files::path Resolve(const std::string& path) {
  std::error_code error;
  const files::path whole = files::absolute(path, error);
  files::path resolved = files::weakly_canonical(whole, error);
  return error ? whole : resolved;
}

// Empty if none is recorded.
files::path OwnerOf(const files::path& log) {
  return disk::ReadTextFileBlocking((log / kLogOwnerName).string()).value_or("");
}

// One shard's log: where it is, and where it is to be.
class LogPlace final {
 public:
  LogPlace(const files::path& data_dir, const files::path& wal_dir, ShardId shard)
      : data_dir_(data_dir), shard_(data_dir / replica::ShardPath(shard)), log_(shard_ / "log") {
    std::error_code error;
    is_linked_ = files::is_symlink(files::symlink_status(log_, error));
    // (A link that somebody has made by hand may be relative.)
    found_ = is_linked_ ? Resolve((shard_ / files::read_symlink(log_, error)).string()) : log_;
    wanted_ = wal_dir.empty() ? found_ : wal_dir / replica::ShardPath(shard);
    if (wanted_ == found_ || !HasLog(found_) || HasLog(wanted_)) return;
    advice_ = absl::StrCat("the log stays in ", found_.string(),
                           ": to move it, stop the node, and mv -T ", found_.string(), " ",
                           wanted_.string());
    wanted_ = found_;
  }

  // Outside of the data directory.
  bool is_elsewhere() const { return wanted_ != log_; }
  std::string wanted() const { return wanted_.string(); }
  const std::string& advice() const { return advice_; }

  absl::Status Check() const {
    std::error_code error;
    const bool is_new = !files::exists(shard_ / replica::kIdentityName, error);
    if (!is_new && BelongsToAnother(wanted_)) {
      return Refusal(absl::StrCat(
          "is in ", wanted_.string(), ", which belongs to the node in ", OwnerOf(wanted_).string(),
          ": give a copy of a data directory a copy of the log, and name that in --wal-dir; if "
          "the copy replaces the original, rename or remove the original"));
    }
    if (wanted_ == found_) {
      // (A node that has been up has made the directory before it wrote that file.)
      const bool has_begun = is_linked_ || files::exists(shard_ / replica::kStartsName, error);
      if (!has_begun || IsDirectory(found_)) return absl::OkStatus();
      return Refusal(
          absl::StrCat("was in ", found_.string(),
                       ", which is not there: mount its disk, or name the directory that it was "
                       "moved to in --wal-dir; if it is lost, replace this member, or restore a "
                       "backup"));
    }
    const bool was_moved = HasLog(wanted_);
    if (HasLog(found_) && !BelongsToAnother(found_)) {
      return Refusal(absl::StrCat("is in ", found_.string(), ", and there is one in ",
                                  wanted_.string(),
                                  ", too: remove what is not this node's, or old"));
    }
    if (is_new && was_moved) {
      return absl::FailedPreconditionError(absl::StrCat(
          "--wal-dir: ", wanted_.string(), " has the log of a node with another --data-dir than ",
          data_dir_.string(), ": name that one, or another --wal-dir"));
    }
    if (is_new || was_moved) return absl::OkStatus();
    return Refusal(absl::StrCat("is neither in ", found_.string(), " nor in ", wanted_.string(),
                                ": mount its disk, or name the directory that it was moved to in "
                                "--wal-dir"));
  }

  // Has the data directory say where the log is, durably.
  absl::Status Link() const {
    if (wanted_ == found_) return absl::OkStatus();
    int failure = disk::CreateDirectories(AT_FDCWD, shard_.string());
    if (failure == 0) failure = disk::SyncDirectoryAt(AT_FDCWD, data_dir_.string());
    std::error_code error(failure, std::generic_category());
    // A link of before, or an empty directory.
    if (!error) files::remove(log_, error);
    if (!error) files::create_directory_symlink(wanted_, log_, error);
    failure = error ? error.value() : disk::SyncDirectoryAt(AT_FDCWD, shard_.string());
    return failure == 0 ? absl::OkStatus() : disk::ErrnoStatus(failure, "link", log_.string());
  }

  // A full disk must not keep a node from starting. The next start writes the file.
  void RecordOwner() const {
    if (!is_elsewhere() || OwnerOf(wanted_) == data_dir_) return;
    const auto file = disk::OutputFile::CreateBlocking((wanted_ / kLogOwnerName).string());
    if (file.ok() && (*file)->AppendBlocking(data_dir_.string()).ok())
      (*file)->CommitBlocking().IgnoreError();
  }

 private:
  // A copy of a data directory still links to the original's log, and would write to it.
  bool BelongsToAnother(const files::path& log) const {
    const files::path owner = OwnerOf(log);
    std::error_code error;
    return !owner.empty() && !files::equivalent(owner, data_dir_, error) &&
           files::equivalent(owner / shard_.filename() / "log", log, error);
  }

  absl::Status Refusal(absl::string_view where) const {
    return absl::FailedPreconditionError(
        absl::StrCat("the log of the node in ", data_dir_.string(), " ", where));
  }

  files::path data_dir_;
  files::path shard_;
  files::path log_;  // where whoever reads the data looks for it
  bool is_linked_ = false;
  files::path found_;   // where that leads
  files::path wanted_;  // where it is to be
  std::string advice_;  // if that is not where somebody wants it
};

absl::StatusOr<std::vector<LogPlace>> CheckedPlaces(const std::string& data_dir,
                                                    const std::string& wal_dir, uint32_t shards) {
  const files::path data = Resolve(data_dir);
  const files::path wal = wal_dir.empty() ? files::path() : Resolve(wal_dir);
  if (wal == data) {
    return absl::InvalidArgumentError(absl::StrCat("--wal-dir is the data directory, ",
                                                   data.string(),
                                                   ", which has the log anyhow: leave it "
                                                   "out"));
  }
  std::vector<LogPlace> places;
  places.reserve(shards);
  for (uint32_t shard = 0; shard < shards; ++shard) places.emplace_back(data, wal, ShardId(shard));
  for (const LogPlace& place : places) RETURN_IF_ERROR(place.Check());
  return places;
}

}  // namespace

absl::Status CheckLogPlacesBlocking(const std::string& data_dir, const std::string& wal_dir,
                                    uint32_t shards) {
  return CheckedPlaces(data_dir, wal_dir, shards).status();
}

absl::Status CheckLogsBlocking(const std::string& data_dir, uint32_t shards) {
  return CheckLogPlacesBlocking(data_dir, "", shards);
}

absl::StatusOr<PlacedLogs> PlaceLogsBlocking(const std::string& data_dir,
                                             const std::string& wal_dir, uint32_t shards) {
  ASSIGN_OR_RETURN(const std::vector<LogPlace> places, CheckedPlaces(data_dir, wal_dir, shards));
  PlacedLogs logs;
  for (const LogPlace& place : places) {
    if (logs.advice.empty()) logs.advice = place.advice();
    if (!place.is_elsewhere()) continue;
    ASSIGN_OR_RETURN(auto lock, disk::DataDirectory::LockBlocking(place.wanted()));
    logs.locks.push_back(std::move(lock));
  }
  // Once more: another node may have begun its log there before it was locked.
  for (const LogPlace& place : places) RETURN_IF_ERROR(place.Check());
  for (const LogPlace& place : places) RETURN_IF_ERROR(place.Link());
  for (const LogPlace& place : places) place.RecordOwner();
  return logs;
}

}  // namespace lockstep::server
