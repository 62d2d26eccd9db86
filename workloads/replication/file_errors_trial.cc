// The layers between RocksDB and its files, against the bare file system. Each call must have the
// same effect under its redirected path, and every kind of full disk must look like one.
#include <rocksdb/file_system.h>  // lint: allow(home) this tests the layers below RocksDB

#include <array>
#include <cerrno>
#include <optional>

#include "framework/base/errno_status.h"
#include "framework/store/fenced_files.h"
#include "framework/store/metadata_files.h"
#include "framework/store/plain_files.h"
#include "framework/store/redirected_files.h"
#include "framework/store/rocks_env.h"
#include "framework/store/unchanged_files.h"
#include "sim/rocks_env.h"
#include "sim/rocks_files.h"
#include "workloads/replication/failing_files.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using rocksdb::DataVerificationInfo;
using rocksdb::FileSystem;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using WritableRef = std::unique_ptr<rocksdb::FSWritableFile>;

constexpr uint64_t kFileErrorSteps = 400;
constexpr std::array kFileErrnos = {ENOSPC, EDQUOT,     EFBIG,  EIO,   EROFS,
                                    EINVAL, EOPNOTSUPP, ENOSYS, EPERM, EXDEV};

bool MeansFull(int error) { return error == ENOSPC || error == EDQUOT || error == EFBIG; }
bool MeansUnsupported(int error) {
  return error == EINVAL || error == EOPNOTSUPP || error == ENOSYS || error == EPERM;
}

struct PathArguments final {
  FileSystem& files;
  std::string path;
  std::string other;
};
using PathCall = std::function<IOStatus(const PathArguments&)>;

template <typename Options, typename Result>
PathCall PathCallOf(IOStatus (FileSystem::*call)(const std::string&, const Options&, Result*,
                                                 IODebugContext*)) {
  return [call](const PathArguments& with) {
    Result result{};
    IOStatus status = (with.files.*call)(with.path, {}, &result, nullptr);
    if constexpr (std::is_same_v<Result, rocksdb::FileLock*>) {
      if (status.ok()) return with.files.UnlockFile(result, {}, nullptr);
    }
    return status;
  };
}
PathCall PathCallOf(IOStatus (FileSystem::*call)(const std::string&, const IOOptions&,
                                                 IODebugContext*)) {
  return [call](const PathArguments& with) { return (with.files.*call)(with.path, {}, nullptr); };
}

struct PathMethod final {
  PathCall call;
  bool needs_space = false;
  size_t paths = 1;
};

std::vector<PathMethod> PathMethods() {
  const auto rename = [](const PathArguments& with) {
    return with.files.RenameFile(with.path, with.other, {}, nullptr);
  };
  const auto link = [](const PathArguments& with) {
    return with.files.LinkFile(with.path, with.other, {}, nullptr);
  };
  const auto truncate = [](const PathArguments& with) {
    return with.files.Truncate(with.path, 0, {}, nullptr);
  };
  const auto reuse = [](const PathArguments& with) {
    WritableRef file;
    return with.files.ReuseWritableFile(with.path, with.other, {}, &file, nullptr);
  };
  return {{rename, true, 2},
          {reuse, true, 2},
          {link, false, 2},
          {truncate},
          {PathCallOf(&FileSystem::NewWritableFile), true},
          {PathCallOf(&FileSystem::ReopenWritableFile), true},
          {PathCallOf(&FileSystem::CreateDir), true},
          {PathCallOf(&FileSystem::CreateDirIfMissing), true},
          {PathCallOf(&FileSystem::LockFile), true},
          {PathCallOf(&FileSystem::NewSequentialFile)},
          {PathCallOf(&FileSystem::NewRandomAccessFile)},
          {PathCallOf(&FileSystem::NewRandomRWFile)},
          {PathCallOf(&FileSystem::NewDirectory)},
          {PathCallOf(&FileSystem::FileExists)},
          {PathCallOf(&FileSystem::GetChildren)},
          {PathCallOf(&FileSystem::GetChildrenFileAttributes)},
          {PathCallOf(&FileSystem::DeleteFile)},
          {PathCallOf(&FileSystem::DeleteDir)},
          {PathCallOf(&FileSystem::GetFileSize)},
          {PathCallOf(&FileSystem::GetFileModificationTime)},
          {PathCallOf(&FileSystem::NumFileLinks)},
          {PathCallOf(&FileSystem::GetFreeSpace)},
          {PathCallOf(&FileSystem::IsDirectory)}};
}

std::string TreeOf(const sim::Inode& directory) {
  std::string tree = directory.is_directory ? "/" : "";
  for (const auto& [name, entry] : directory.entries)
    absl::StrAppend(&tree, name, "(", TreeOf(*entry), ")");
  return tree;
}

// Each call of its files ends with `error`, unless that is 0.
class ErringFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "ErringFiles"; }
  IOStatus NewWritableFile(const std::string&, const rocksdb::FileOptions&, WritableRef* file,
                           IODebugContext*) override {
    *file = std::make_unique<File>(*this);
    return IOStatus::OK();
  }

  int error = 0;
  std::optional<uint64_t> truncated_to;

 private:
  class File final : public rocksdb::FSWritableFile {
   public:
    explicit File(ErringFiles& files) : files_(files) {}
    using FSWritableFile::Append;
    IOStatus Append(const Slice&, const IOOptions&, IODebugContext*) override { return End(); }
    IOStatus PositionedAppend(const Slice&, uint64_t, const IOOptions&, IODebugContext*) override {
      return End();
    }
    IOStatus PositionedAppend(const Slice&, uint64_t, const IOOptions&, const DataVerificationInfo&,
                              IODebugContext*) override {
      return End();
    }
    IOStatus Truncate(uint64_t size, const IOOptions&, IODebugContext*) override {
      files_.truncated_to = size;
      return End();
    }
    IOStatus Close(const IOOptions&, IODebugContext*) override { return End(); }
    IOStatus Flush(const IOOptions&, IODebugContext*) override { return End(); }
    IOStatus Sync(const IOOptions&, IODebugContext*) override { return End(); }
    IOStatus RangeSync(uint64_t, uint64_t, const IOOptions&, IODebugContext*) override {
      return End();
    }
    IOStatus Allocate(uint64_t, uint64_t, const IOOptions&, IODebugContext*) override {
      return End();
    }
    uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return 0; }

   private:
    IOStatus End() const {
      return files_.error == 0 ? IOStatus::OK() : sim::RocksError("write", "file", files_.error);
    }

    ErringFiles& files_;
  };
};

// 0 and 1 append a byte, 2 and 3 sync.
IOStatus AppendOrSync(rocksdb::FSWritableFile& file, uint64_t call) {
  if (call == 0) return file.Append("x", {}, nullptr);
  if (call == 1) return file.Append("x", {}, DataVerificationInfo(), nullptr);
  return call == 2 ? file.Sync({}, nullptr) : file.Fsync({}, nullptr);
}

class FileErrorsTrial final {
 public:
  FileErrorsTrial(Trial& trial, sim::SimNode& node)
      : trial_(trial), disk_(node.disk()), env_(sim::MakeRocksEnv(node, ShardId(0), "")) {
    for (const char* name : {"bare", "layered"}) CHECK_OK(disk_.CreateDirectory(name));
  }

  void Step() {
    CallByPath();
    if (trial_.OneIn(4)) FailOpenFile();
    if (trial_.OneIn(16)) ReplaceManifests();
    if (trial_.OneIn(16)) Fence();
    if (trial_.OneIn(16)) ChangeReadOnlyFiles();
    if (trial_.OneIn(32)) DoubtManifest();
  }

 private:
  void ExpectError(const IOStatus& status, int error) {
    trial_.Expect(!status.ok() && status.IsNoSpace() == MeansFull(error) &&
                      status.GetRetryable() == MeansFull(error),
                  "errno ", error, " becomes ", status.ToString());
  }

  void CallByPath() {
    constexpr std::array kPaths = {"/a", "/b", "/c", "/a/x"};
    const std::string path = trial_.OneOf(kPaths);
    // No directory moves into itself.
    const std::string other = trial_.OneIn(2) ? "/b" : "/c";
    const PathMethod& method = trial_.OneOf(methods_);
    const int error = trial_.OneIn(3) ? trial_.OneOf(kFileErrnos) : 0;
    size_t resolved = 0;
    const auto redirected = store::WithFiles(
        *env_, store::RedirectFiles(env_->GetFileSystem(), [&](const std::string& name) {
          ++resolved;
          return "/layered" + name;
        }));
    const auto plain = store::WithPlainErrors(*redirected);
    const bool is_plain = !trial_.OneIn(3);
    disk_.set_refusal(error);
    const IOStatus bare = method.call({*env_->GetFileSystem(), "/bare" + path, "/bare" + other});
    const IOStatus layered =
        method.call({*(is_plain ? plain : redirected)->GetFileSystem(), path, other});
    disk_.set_refusal(0);
    trial_.Expect(resolved >= method.paths, "a path is not redirected");
    trial_.Expect(bare.ok() == layered.ok(), bare.ToString(), " becomes ", layered.ToString());
    std::vector<std::string> names;
    trial_.Expect(plain->GetFileSystem()->GetChildren(path, {}, &names, nullptr).IsNotFound() ==
                      (disk_.Find("bare" + path) == nullptr),
                  "a name counts as missing although it exists, or the reverse");
    if (is_plain && method.needs_space && error != 0 && store::ErrnoOf(bare) == error)
      ExpectError(layered, error);
    trial_.Expect(TreeOf(*disk_.Find("bare")) == TreeOf(*disk_.Find("layered")),
                  "a call has another effect through the layers");
    trial_.Expect(absl::IsResourceExhausted(base::ErrnoStatus(error, "", "")) == MeansFull(error),
                  "errno ", error, " has the wrong code");
    trial_.Expect(base::IsNoSpace(error) == MeansFull(error), "errno ", error, " is misjudged");
  }

  void FailOpenFile() {
    const auto erring = std::make_shared<ErringFiles>(env_->GetFileSystem());
    const auto below = store::WithFiles(*env_, erring);
    const auto plain = store::WithPlainErrors(*below);
    const bool is_manifest = trial_.OneIn(2);
    WritableRef file;
    CHECK(plain->GetFileSystem()
              ->NewWritableFile(is_manifest ? "/MANIFEST-1" : "/1.sst", {}, &file, nullptr)
              .ok());
    uint64_t size = 0;
    uint64_t synced = 0;
    for (uint64_t count = trial_.Below(8); count > 0; --count) {
      const uint64_t call = trial_.Below(4);
      trial_.Expect(AppendOrSync(*file, call).ok() && !erring->truncated_to, "a write fails");
      size += call < 2 ? 1 : 0;
      if (call >= 2) synced = size;
    }
    const int error = erring->error = trial_.OneOf(kFileErrnos);
    ExpectError(AppendOrSync(*file, trial_.Below(4)), error);
    trial_.Expect(is_manifest ? erring->truncated_to == synced : !erring->truncated_to,
                  "only a failed manifest must be cut, and to its synced size");
    trial_.Expect(file->RangeSync(0, 1, {}, nullptr).ok() == MeansUnsupported(error),
                  "RangeSync mistakes errno ", error);
    for (const IOStatus& status :
         {file->PositionedAppend("x", 0, {}, nullptr),
          file->PositionedAppend("x", 0, {}, DataVerificationInfo(), nullptr),
          file->Allocate(0, 1, {}, nullptr), file->Truncate(0, {}, nullptr),
          file->Flush({}, nullptr), file->Close({}, nullptr)})
      ExpectError(status, error);
  }

  void EmptyStoreDirectory() {
    CHECK_OK(disk_.RemoveDirectory("db"));
    CHECK_OK(disk_.CreateDirectory("db"));
  }

  // RocksDB deletes the old manifest even if it has failed to write the new one.
  void ReplaceManifests() {
    EmptyStoreDirectory();
    const auto guarded = store::WithGuardedMetadata(*env_, env_->GetFileSystem());
    FileSystem& files = *guarded->GetFileSystem();
    const auto manifest = [](int number) { return absl::StrCat("/db/MANIFEST-", number); };
    for (int next = 1, current = 0; next < 8; ++next) {
      CHECK(rocksdb::WriteStringToFile(&files, "", manifest(next)).ok());
      if (current == 0 || trial_.OneIn(2)) {
        CHECK(rocksdb::WriteStringToFile(&files, "", "/db/new").ok());
        CHECK(files.RenameFile("/db/new", "/db/CURRENT", {}, nullptr).ok());
        current = next;
      } else {
        guarded->DeleteFile(manifest(next)).PermitUncheckedError();
      }
      guarded->DeleteFile(manifest(next - 1)).PermitUncheckedError();
      trial_.Expect(disk_.Find(manifest(current)) != nullptr, "the current manifest is deleted");
      trial_.Expect(disk_.Find("db")->entries.size() == 2, "an old manifest stays");
    }
    std::string log;
    trial_.Expect(rocksdb::ReadFileToString(&files, "/db/1.log", &log).ok() && log.empty(),
                  "an unreadable log of RocksDB does not count as empty");
  }

  // RocksDB deletes the tables of an edit whose sync has failed, which the next open may still see.
  void DoubtManifest() {
    EmptyStoreDirectory();
    FailingFiles failing(*env_);
    const auto guarded = store::WithGuardedMetadata(*env_, failing.env().GetFileSystem());
    FileSystem& files = *guarded->GetFileSystem();
    std::unique_ptr<rocksdb::FSDirectory> directory;
    CHECK(files.NewDirectory("/db", {}, &directory, nullptr).ok());
    const auto sync_name = [&](const std::string& renamed) {
      return directory->FsyncWithDirOptions({}, nullptr, rocksdb::DirFsyncOptions(renamed)).ok();
    };
    const auto switch_to = [&](const std::string& manifest) {
      return rocksdb::WriteStringToFile(&files, "edit", manifest, /*should_sync=*/true).ok() &&
             sync_name("/db/CURRENT");
    };
    const std::string table = "/db/1.sst";
    CHECK(rocksdb::WriteStringToFile(&files, "rows", table).ok());
    failing.Arm(FileFault{.call = trial_.OneIn(2) ? FileCall::kSync : FileCall::kSyncDirectory,
                          .error = trial_.OneOf(kFileErrnos)});
    CHECK(!switch_to("/db/MANIFEST-2"));
    CHECK(files.DeleteFile(table, {}, nullptr).ok());
    CHECK(sync_name("/db/IDENTITY"));
    trial_.Expect(disk_.Find(table) != nullptr, "a table that a manifest may name is deleted");
    CHECK(switch_to("/db/MANIFEST-3"));
    trial_.Expect(disk_.Find(table) == nullptr, "a table stays that no manifest names any more");
  }

  void Fence() {
    EmptyStoreDirectory();
    store::FencedFiles fenced(*env_);
    FileSystem& files = *fenced.env()->GetFileSystem();
    trial_.Expect(!fenced.Fence("/missing").ok(), "a missing directory is fenced");
    WritableRef file;
    CHECK(files.NewWritableFile("/db/1.sst", {}, &file, nullptr).ok());
    trial_.Expect(AppendOrSync(*file, trial_.Below(2)).ok(), "a write fails before the fence");
    trial_.ExpectOk(fenced.Fence("/db"), "fencing");
    for (const IOStatus& status :
         {AppendOrSync(*file, trial_.Below(2)), file->Truncate(0, {}, nullptr),
          rocksdb::WriteStringToFile(&files, "", "/db/2.sst")})
      trial_.Expect(!status.ok(), "a write passes the fence");
    trial_.Expect(!fenced.env()->RenameFile("/db/1.sst", "/db/2.sst").ok() &&
                      !fenced.env()->DeleteFile("/db/1.sst").ok(),
                  "a name changes behind the fence");
    EmptyStoreDirectory();
    uint64_t size = 0;
    std::unique_ptr<rocksdb::FSRandomAccessFile> table;
    trial_.Expect(files.GetFileSize("/db/1.sst", {}, &size, nullptr).ok() && size == 1 &&
                      files.NewRandomAccessFile("/db/1.sst", {}, &table, nullptr).ok(),
                  "a fenced table is gone");
  }

  // RocksDB makes each of these calls on the Env or on its file system.
  void ChangeReadOnlyFiles() {
    EmptyStoreDirectory();
    const std::string table = "/db/1.sst";
    CHECK(rocksdb::WriteStringToFile(env_.get(), "rows", table).ok());
    const auto unchanged = store::WithUnchangedFiles(*env_);
    FileSystem& files = *unchanged->GetFileSystem();
    for (const bool is_done :
         {unchanged->Truncate(table, 0).ok(), files.Truncate(table, 0, {}, nullptr).ok(),
          unchanged->RenameFile(table, "/db/2.sst").ok(),
          files.RenameFile(table, "/db/2.sst", {}, nullptr).ok(), unchanged->DeleteFile(table).ok(),
          files.DeleteFile(table, {}, nullptr).ok()})
      trial_.Expect(!is_done, "a read-only database changes a file");
    std::string rows;
    trial_.Expect(rocksdb::ReadFileToString(&files, table, &rows).ok() && rows == "rows",
                  "a read-only database has lost a table");
  }

  Trial& trial_;
  sim::SimDiskCore& disk_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::vector<PathMethod> methods_ = PathMethods();
};

}  // namespace

void TryFileErrors(Trial& trial) {
  Host host(trial);
  host.RunProcess([&](Fiber&, runtime::Environment&) {
    FileErrorsTrial files(trial, host.node());
    while (trial.NextStep(kFileErrorSteps)) files.Step();
  });
  TryStoreParts(trial);
}

}  // namespace lockstep::replication
