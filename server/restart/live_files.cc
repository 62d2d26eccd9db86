#include "server/restart/live_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/node/directory/identity.h"
#include "server/backups/offloaded.h"
#include "server/restart/host_rehearsal.h"
#include "server/restart/stored_data.h"

namespace lockstep::server {
namespace {

constexpr Duration kLiveFilesTimeout = Seconds(1);
// For a segment that was missing or a copy, so that CheckReplacedSegments reads it.
constexpr uint64_t kNoInode = 0;
constexpr uint64_t kNewTableBytesMax = uint64_t{16} << 20;
constexpr int kWrittenFileLooks = 4;
constexpr Duration kWrittenFilePause = Milliseconds(50);

std::string PathInShard(const std::string& data_dir, ShardId shard, const std::string& name) {
  return absl::StrCat(data_dir, "/", replica::ShardPath(shard), "/", name);
}

// Empty if it cannot be listed.
FileStamps ListWithTimesBlocking(const std::string& directory) {
  FileStamps listing;
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    std::error_code ignored;
    listing[it->path().filename()] = {it->file_size(ignored),
                                      it->last_write_time(ignored).time_since_epoch().count()};
  }
  return error ? FileStamps() : listing;
}

// The store never changes a table that it has finished, so another program has. New tables are
// read as far as that is cheap. The scrubber finds the rest, and damage that leaves no trace here.
std::vector<std::string> TablesToVerify(const FileStamps& before, const FileStamps& now) {
  std::vector<std::string> names;
  uint64_t room = kNewTableBytesMax;
  for (const auto& [name, stamp] : now) {
    const auto known = before.find(name);
    if (!name.ends_with(".sst") || (known != before.end() && known->second == stamp)) continue;
    const bool is_new = known == before.end() || known->second.bytes < stamp.bytes;
    if (is_new && stamp.bytes > room) continue;
    if (is_new) room -= stamp.bytes;
    names.push_back(name);
  }
  return names;
}

absl::Status VerifyTables(Fiber& fiber, machine::OrderedStore& store,
                          const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    // The store sorts its tables by "/NAME". For one that it does not list, it reads the next.
    std::string before = "/" + name.substr(0, name.size() - 1);
    RETURN_IF_ERROR(store.VerifyNextFile(fiber, &before).status());
  }
  return absl::OkStatus();
}

absl::Status CheckSegmentBlocking(const std::string& log, const replica::SegmentExtent& segment) {
  const std::string path = replica::PathIn(log, replica::SegmentName(segment.sequence));
  std::error_code error;
  const uint64_t bytes = std::filesystem::file_size(path, error);
  if (!error && bytes >= segment.used_bytes) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("its log needs the segment ", path, ": ",
                                          error ? error.message() : "the file was truncated"));
}

bool IsManifestName(std::string_view name) {
  constexpr std::string_view kPrefix = "MANIFEST-";
  return name.starts_with(kPrefix) &&
         name.find_first_not_of("0123456789", kPrefix.size()) == std::string_view::npos;
}

// True if that cannot be told.
bool IsWritingBlocking(const disk::OpenDirectory* directory,
                       absl::FunctionRef<bool(std::string_view)> is_wanted) {
  const auto names = directory != nullptr ? directory->FilesBeingWritten() : std::nullopt;
  return !names || std::ranges::any_of(*names, is_wanted);
}

absl::Status NotWritten(const std::string& path) {
  return absl::DataLossError(absl::StrCat(path, " is not the file that it writes to, but a copy"));
}

// By sequence. A start also reads the segments that the log has dropped and not yet deleted.
std::map<uint64_t, uint64_t> InodesBlocking(const std::string& log) {
  std::map<uint64_t, uint64_t> inodes;
  std::error_code error;
  for (std::filesystem::directory_iterator it(log, error), end; !error && it != end;
       it.increment(error)) {
    const auto sequence = replica::SequenceOf(it->path().filename().string());
    struct stat file = {};
    if (sequence && stat(it->path().c_str(), &file) == 0) inodes[*sequence] = file.st_ino;
  }
  return inodes;
}

}  // namespace

LiveFiles::LiveFiles(const std::string& data_dir, replica::ShardDirectory& shards,
                     replica::NodeOptions& options)
    : directory_(shards), shards_(shards.shard_count()) {
  for (ShardId id(0); id.value() < shards_.size(); ++id)
    shards_[id.value()].log = disk::OpenDirectory::Open(AT_FDCWD, PathInShard(data_dir, id, "log"));
  // A node that sets a damaged store aside opens another directory.
  options.open_store = [this, data_dir, name = options.store_name, open = options.open_store](
                           Fiber& fiber, runtime::Environment& environment,
                           const std::string& directory) {
    auto opened = open(fiber, environment, directory);
    if (!opened.ok() || directory != replica::ShardPath(environment.shard)) return opened;
    shards_[environment.shard.value()].store = Offloaded(fiber, environment.offload, [&] {
      return disk::OpenDirectory::Open(AT_FDCWD, PathInShard(data_dir, environment.shard, name));
    });
    return opened;
  };
}

std::optional<LiveFiles::InUse> LiveFiles::AskShard(Fiber& fiber, runtime::Environment& environment,
                                                    ShardId shard) {
  struct Answer final {
    InUse in_use;
    fiber::Event has_arrived;
  };
  const auto answer = std::make_shared<Answer>();
  environment.mailbox.Post(shard, [this, shard, answer] {
    replica::Shard* const running = directory_.slot(shard).shard;
    if (running == nullptr) return;
    answer->in_use = {shards_[shard.value()].store, running->log().segments(),
                      running->log().open_segment()};
    running->environment().mailbox.Post(ShardId(0), [answer] { answer->has_arrived.Set(); });
  });
  if (!answer->has_arrived.Wait(fiber, fiber.now() + kLiveFilesTimeout)) return std::nullopt;
  return answer->in_use;
}

std::optional<diagnostics::Obstacle> LiveFiles::Check(Fiber& fiber,
                                                      runtime::Environment& environment,
                                                      const ServePlan& plan,
                                                      const replica::MemberList& list) {
  for (ShardId shard(0); shard.value() < shards_.size(); ++shard) {
    const std::optional<InUse> in_use = AskShard(fiber, environment, shard);
    if (!in_use) continue;
    const absl::Status placed = Offloaded(
        fiber, environment.offload, [&] { return CheckDirectoriesBlocking(plan, shard, *in_use); });
    if (!placed.ok()) return diagnostics::Obstacle{std::string(placed.message()), kDirectoryAdvice};
    absl::Status whole = CheckSegments(fiber, environment, plan, shard, *in_use);
    if (whole.ok() && in_use->store != nullptr)
      whole = CheckTables(fiber, environment.offload, plan, shard);
    if (whole.ok()) whole = CheckWrittenFiles(fiber, environment, plan, shard);
    if (whole.ok()) {
      whole = CheckReplacedSegments(fiber, environment.offload, plan, shard,
                                    HasOtherVoterIn(list, environment.node));
    }
    if (!whole.ok()) return LostData(whole, list, environment.node);
  }
  return std::nullopt;
}

// A copy in the place of one passes every other check, and lacks what was written since.
absl::Status LiveFiles::CheckDirectoriesBlocking(const ServePlan& plan, ShardId shard,
                                                 const InUse& in_use) {
  const auto check = [](const char* what, const Pin& pin, const std::string& path) {
    if (pin == nullptr || pin->IsAt(path)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat(path, " no longer leads to the ", what,
                     " that it uses, which was moved, deleted or covered by a mount"));
  };
  const std::string log = PathInShard(plan.data_dir, shard, "log");
  Pin& pin = shards_[shard.value()].log;
  // A new member creates the directory while it starts.
  if (pin == nullptr) pin = disk::OpenDirectory::Open(AT_FDCWD, log);
  RETURN_IF_ERROR(check(plan.wal_dir.empty() ? "log" : "log in --wal-dir", pin, log));
  return check("store", in_use.store,
               PathInShard(plan.data_dir, shard, plan.config.node.store_name));
}

absl::Status LiveFiles::CheckSegments(Fiber& fiber, runtime::Environment& environment,
                                      const ServePlan& plan, ShardId shard, const InUse& in_use) {
  std::map<uint64_t, absl::Status> lost;
  environment.offload.Run(fiber, runtime::Lane::kGeneral, [&] {
    const std::string log = PathInShard(plan.data_dir, shard, "log");
    for (const replica::SegmentExtent& segment : in_use.segments) {
      if (absl::Status found = CheckSegmentBlocking(log, segment); !found.ok())
        lost[segment.sequence] = std::move(found);
    }
  });
  if (lost.empty()) return absl::OkStatus();
  for (const auto& [sequence, status] : lost)
    shards_[shard.value()].segment_inodes[sequence] = kNoInode;
  // The log forgets a segment before it deletes the file.
  const InUse later = AskShard(fiber, environment, shard).value_or(InUse());
  for (const replica::SegmentExtent& segment : later.segments) {
    if (lost.contains(segment.sequence)) return lost.at(segment.sequence);
  }
  return absl::OkStatus();
}

// A copy in the place of the newest segment or the manifest gets none of the writes.
absl::Status LiveFiles::CheckWrittenFiles(Fiber& fiber, runtime::Environment& environment,
                                          const ServePlan& plan, ShardId shard) {
  absl::Status found;
  // The node may be changing to another file.
  for (int look = 0; look < kWrittenFileLooks; ++look) {
    if (look > 0) fiber.SleepFor(kWrittenFilePause);
    const std::optional<InUse> in_use = AskShard(fiber, environment, shard);
    if (!in_use) return absl::OkStatus();
    found = Offloaded(fiber, environment.offload, [&] {
      if (!IsWritingBlocking(in_use->store.get(), IsManifestName))
        return NotWritten(
            PathInShard(plan.data_dir, shard, plan.config.node.store_name + "/MANIFEST-*"));
      const std::string newest = replica::SegmentName(in_use->open_segment);
      const auto is_newest = [&](std::string_view name) { return name == newest; };
      if (IsWritingBlocking(shards_[shard.value()].log.get(), is_newest)) return absl::OkStatus();
      shards_[shard.value()].segment_inodes[in_use->open_segment] = kNoInode;
      return NotWritten(PathInShard(plan.data_dir, shard, "log/" + newest));
    });
    if (found.ok()) break;
  }
  return found;
}

// The copy of a segment stays incomplete after the log has gone on to the next one.
absl::Status LiveFiles::CheckReplacedSegments(Fiber& fiber, runtime::Offload& offload,
                                              const ServePlan& plan, ShardId shard,
                                              bool has_peers) {
  std::map<uint64_t, uint64_t>& known = shards_[shard.value()].segment_inodes;
  std::map<uint64_t, uint64_t> inodes = Offloaded(
      fiber, offload, [&] { return InodesBlocking(PathInShard(plan.data_dir, shard, "log")); });
  const auto is_replaced = [&](const auto& one) {
    return known.contains(one.first) && known.at(one.first) != one.second;
  };
  if (std::ranges::any_of(inodes, is_replaced)) {
    absl::StatusOr<StoredData> data = StoredData::Unlock(fiber, plan, offload);
    if (!data.ok()) return absl::OkStatus();  // HostRehearsal judges the keys
    const absl::Status read = data->ReadLog(fiber, shard, has_peers).status();
    if (!read.ok()) return absl::IsAborted(read) ? absl::OkStatus() : read;
  }
  known = std::move(inodes);
  return absl::OkStatus();
}

absl::Status LiveFiles::CheckTables(Fiber& fiber, runtime::Offload& offload, const ServePlan& plan,
                                    ShardId shard) {
  const std::string store = PathInShard(plan.data_dir, shard, plan.config.node.store_name);
  FileStamps listing = Offloaded(fiber, offload, [&] { return ListWithTimesBlocking(store); });
  // An idle node does not replay its manifest again and again.
  FileStamps& opened_files = shards_[shard.value()].opened_files;
  if (!listing.empty() && listing == opened_files) return absl::OkStatus();
  if (listing.empty())
    return absl::DataLossError(absl::StrCat("its store ", store, " has no files"));
  absl::StatusOr<StoredData> data = StoredData::Unlock(fiber, plan, offload);
  if (!data.ok()) return absl::OkStatus();  // HostRehearsal judges the keys
  const std::vector<std::string> tables = TablesToVerify(opened_files, listing);
  const absl::Status opened = data->ReadStore(
      fiber, shard, [&](machine::OrderedStore& rows) { return VerifyTables(fiber, rows, tables); });
  if (opened.ok()) opened_files = std::move(listing);
  return absl::IsAborted(opened) ? absl::OkStatus() : opened;
}

}  // namespace lockstep::server
