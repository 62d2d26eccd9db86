#include "framework/store/rocks_files.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/store/manifest_check.h"
#include "framework/store/mutants.h"
#include "framework/store/plain_files.h"

namespace lockstep::store {
namespace {

constexpr int kVerifyAttempts = 5;
constexpr int kUnreadablePasses = 3;
constexpr int kUnreadableCalls = 6;
constexpr size_t kOtherFilesTried = 10;

// Blocks. Reads the whole file, and not from the cache of the operating system if that can be had.
rocksdb::Status VerifyFile(rocksdb::DB& db, const std::string& path) {
  // Planted bug M160: the file is not read.
  if (mutant::Enabled(mutant::kM160ScrubberSkipsChecksums)) return rocksdb::Status::OK();
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  rocksdb::Options options = db.GetOptions();
  options.use_direct_reads = true;  // (WithPlainErrors: as far as there are any)
  rocksdb::SstFileReader file(options);
  const rocksdb::Status opened = file.Open(path);
  return opened.ok() ? file.VerifyChecksum(read) : opened;
}

// Blocks. Not from the cache of the operating system, if that can be had.
bool GivesFirstByte(rocksdb::FileSystem& files, const std::string& path) {
  rocksdb::FileOptions options;
  options.use_direct_reads = true;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  char byte = 0;
  rocksdb::Slice read;
  return files.NewRandomAccessFile(path, options, &file, nullptr).ok() &&
         file->Read(0, 1, options.io_options, &read, &byte, nullptr).ok() && !read.empty();
}

// Blocks. A sealed manifest is read through the cache of the operating system, which hides damage.
void DropCachedManifests(rocksdb::FileSystem& files, const std::string& directory) {
  std::vector<std::string> names;
  if (!files.GetChildren(directory, {}, &names, nullptr).ok()) return;
  for (const std::string& name : names) {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    if (name.starts_with("MANIFEST-") &&
        files.NewRandomAccessFile(absl::StrCat(directory, "/", name), {}, &file, nullptr).ok())
      file->InvalidateCache(0, 0).PermitUncheckedError();
  }
}

// Whether the medium says that it has lost what was asked for. Whatever else keeps a file from
// being read (no descriptor, no memory, no permission, a server that is gone, a call that the
// system does not know) says nothing about its bytes.
bool IsLost(const rocksdb::Status& status) {
  const int error = ErrnoOf(status);
  return error == EIO || error == EBADMSG || error == EUCLEAN || error == EILSEQ;
}

}  // namespace

// A listing copies the keys of all files under RocksDB's mutex, which is too much for every step of
// a pass.
void RocksFiles::ListTables() {
  uint64_t version = 0;
  CHECK(reader_.db().GetAggregatedIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber,
                                              &version));
  if (std::exchange(listed_version_, version) == version) return;
  std::vector<rocksdb::LiveFileMetaData> files;
  reader_.db().GetLiveFilesMetaData(&files);
  tables_.clear();
  for (const rocksdb::LiveFileMetaData& file : files) tables_[file.name] = file.size;
}

absl::StatusOr<uint64_t> RocksFiles::VerifyNext(Fiber& fiber, std::string* after) {
  ListTables();
  const auto next = tables_.upper_bound(*after);
  *after = next == tables_.end() ? "" : next->first;
  if (after->empty()) return CheckTheManifest(fiber);
  const uint64_t bytes = next->second;
  const absl::Status status = CheckTable(fiber, *after, kUnreadablePasses);
  if (absl::IsDataLoss(status)) return status;
  // A device that does not answer now may do so in the next pass.
  return bytes;
}

absl::Status RocksFiles::CheckTable(Fiber& fiber, const std::string& name, int attempts_max) {
  const std::string path = options_.path + name;
  rocksdb::Status status;
  bool gives_rest = false;
  const auto verify = [&] {
    // What happens once, by mistake, is no damage.
    for (int attempt = 0; attempt < kVerifyAttempts; ++attempt) {
      status = VerifyFile(reader_.db(), path);
      if (status.ok() || status.IsNotFound() || status.IsPathNotFound()) return;
    }
    // A device that gives back nothing at all is gone, and may come back with everything.
    gives_rest = status.IsCorruption() || ReadsAnotherFile(name);
  };
  Run(fiber, verify);
  // A compaction may have removed it meanwhile.
  const bool is_gone =
      !status.ok() && reader_.db().GetFileSystem()->FileExists(path, {}, nullptr).IsNotFound();
  if (status.ok() || is_gone) {
    unreadable_.erase(name);
    return absl::OkStatus();
  }
  if (!status.IsCorruption()) {
    // Planted bug M270: any failure will do.
    const bool counts =
        (IsLost(status) && gives_rest) || mutant::Enabled(mutant::kM270DirectReadsDemanded);
    if (!counts || ++unreadable_[name] < attempts_max) return FromRocks(status);
  }
  const absl::Status damage = absl::DataLossError(
      absl::StrCat("the file ", path, " is damaged: ", FromRocks(status).message()));
  reader_.Note(damage);
  return damage;
}

// Several are tried, because the medium may have lost more than one place.
bool RocksFiles::ReadsAnotherFile(const std::string& table) const {
  rocksdb::FileSystem& files = *reader_.db().GetFileSystem();
  std::vector<std::string> names;
  if (!files.GetChildren(options_.path, {}, &names, nullptr).ok()) return false;
  std::erase_if(names, [&](const std::string& name) { return "/" + name == table; });
  // CURRENT and the manifest come before the tables.
  std::ranges::sort(names, std::greater());
  names.resize(std::min(names.size(), kOtherFilesTried));
  return std::ranges::any_of(names, [&](const std::string& name) {
    return GivesFirstByte(files, absl::StrCat(options_.path, "/", name));
  });
}

absl::StatusOr<uint64_t> RocksFiles::CheckTheManifest(Fiber& fiber) {
  // Planted bug M160: the file is not read.
  if (mutant::Enabled(mutant::kM160ScrubberSkipsChecksums)) return uint64_t{0};
  // Nobody could give an embedded store back what it still has in memory: it goes on.
  if (options_.embedded) return uint64_t{0};
  absl::StatusOr<uint64_t> checked;
  Run(fiber, [&] {
    rocksdb::DB& db = reader_.db();
    const bool is_sealed = options_.seal.cipher != nullptr;
    if (is_sealed) DropCachedManifests(*options_.env->GetFileSystem(), options_.path);
    // Only OpenToRead clears that option, and it leaves a torn end in place.
    checked = db.GetDBOptions().create_if_missing
                  ? CheckOpenManifest(db, is_sealed)
                  : CheckManifest(*db.GetEnv(), options_.path, is_sealed);
  });
  // A device that does not answer now may do so in the next pass.
  if (!checked.ok() && !absl::IsDataLoss(checked.status())) return uint64_t{0};
  reader_.Note(checked.status());
  return checked;
}

void RocksFiles::Run(Fiber& fiber, absl::FunctionRef<void()> work) {
  if (reader_.offload() != nullptr) {
    reader_.offload()->Run(fiber, runtime::Lane::kGeneral, work);
  } else {
    work();
  }
}

absl::Status RocksFiles::ReadAgain(Fiber& fiber) {
  const absl::Status failure = reader_.failure();
  if (failure.ok() || absl::IsDataLoss(failure)) return failure;
  std::vector<rocksdb::LiveFileMetaData> files;
  reader_.db().GetLiveFilesMetaData(&files);
  // The failure mostly names its file.
  const auto is_named = [&](const rocksdb::LiveFileMetaData& file) {
    return absl::StrContains(failure.message(), file.name);
  };
  const bool knows = std::any_of(files.begin(), files.end(), is_named);
  absl::Status found;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (knows && !is_named(file)) continue;
    const absl::Status status = CheckTable(fiber, file.name, kUnreadableCalls);
    if (absl::IsDataLoss(status)) return status;
    if (!status.ok()) found = status;
  }
  if (found.ok()) reader_.Forget();
  return found;
}

}  // namespace lockstep::store
