#include "workloads/replication/failing_files.h"

#include <rocksdb/env.h>          // lint: allow(home) this is a layer below RocksDB
#include <rocksdb/file_system.h>  // lint: allow(home) the same

#include <utility>

#include "framework/base/errno_status.h"
#include "sim/rocks_files.h"

namespace lockstep::replication {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using rocksdb::Status;

// Stands before the calls on one path.
struct Gate final {
  template <typename Call>
  IOStatus Pass(FileCall kind, const Call& call) const {
    const int error = files.ErrorOf(kind, path);
    return error == 0 ? call() : sim::RocksError("using", path, error);
  }

  FailingFiles& files;
  std::string path;
};

class GatedSequentialFile final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  GatedSequentialFile(std::unique_ptr<rocksdb::FSSequentialFile> file, Gate gate)
      : FSSequentialFileOwnerWrapper(std::move(file)), gate_(std::move(gate)) {}

  IOStatus Read(size_t bytes, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) override {
    *result = Slice(scratch, 0);
    return gate_.Pass(FileCall::kRead,
                      [&] { return target()->Read(bytes, options, result, scratch, debug); });
  }

 private:
  const Gate gate_;
};

// Not a wrapper, which would pass MultiRead around the gate.
class GatedRandomAccessFile final : public rocksdb::FSRandomAccessFile {
 public:
  GatedRandomAccessFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, Gate gate)
      : file_(std::move(file)), gate_(std::move(gate)) {}

  IOStatus Read(uint64_t offset, size_t bytes, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* debug) const override {
    *result = Slice(scratch, 0);
    return gate_.Pass(FileCall::kRead,
                      [&] { return file_->Read(offset, bytes, options, result, scratch, debug); });
  }

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  const Gate gate_;
};

class GatedWritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  GatedWritableFile(std::unique_ptr<rocksdb::FSWritableFile> file, Gate gate)
      : FSWritableFileOwnerWrapper(std::move(file)), gate_(std::move(gate)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return gate_.Pass(FileCall::kAppend, [&] { return target()->Append(data, options, debug); });
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return gate_.Pass(FileCall::kSync, [&] { return target()->Sync(options, debug); });
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Sync(options, debug);
  }

 private:
  const Gate gate_;
};

class GatedDirectory final : public rocksdb::FSDirectory {
 public:
  GatedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, Gate gate)
      : directory_(std::move(directory)), gate_(std::move(gate)) {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return gate_.Pass(FileCall::kSyncDirectory, [&] { return directory_->Fsync(options, debug); });
  }

 private:
  const std::unique_ptr<rocksdb::FSDirectory> directory_;
  const Gate gate_;
};

class GatedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  GatedFileSystem(rocksdb::Env& base, FailingFiles& files)
      : FileSystemWrapper(base.GetFileSystem()), files_(files) {}
  const char* Name() const override { return "GatedFileSystem"; }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    return Open<GatedSequentialFile>(FileCall::kOpen, path, file, [&] {
      return target()->NewSequentialFile(path, options, file, debug);
    });
  }
  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    return Open<GatedRandomAccessFile>(FileCall::kOpen, path, file, [&] {
      return target()->NewRandomAccessFile(path, options, file, debug);
    });
  }
  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    return Open<GatedWritableFile>(FileCall::kCreate, path, file, [&] {
      return target()->NewWritableFile(path, options, file, debug);
    });
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory,
                        IODebugContext* debug) override {
    return Open<GatedDirectory>(FileCall::kOpenDirectory, path, directory, [&] {
      return target()->NewDirectory(path, options, directory, debug);
    });
  }

  IOStatus GetFileSize(const std::string& path, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    *size = 0;  // as RocksDB's own file system leaves it after a failure
    return At(path).Pass(FileCall::kStat,
                         [&] { return target()->GetFileSize(path, options, size, debug); });
  }
  IOStatus GetChildren(const std::string& path, const IOOptions& options,
                       std::vector<std::string>* names, IODebugContext* debug) override {
    names->clear();
    return At(path).Pass(FileCall::kList,
                         [&] { return target()->GetChildren(path, options, names, debug); });
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    return At(path).Pass(FileCall::kDelete,
                         [&] { return target()->DeleteFile(path, options, debug); });
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return At(to).Pass(FileCall::kRename,
                       [&] { return target()->RenameFile(from, to, options, debug); });
  }
  IOStatus CreateDirIfMissing(const std::string& path, const IOOptions& options,
                              IODebugContext* debug) override {
    return At(path).Pass(FileCall::kCreate,
                         [&] { return target()->CreateDirIfMissing(path, options, debug); });
  }

 private:
  Gate At(const std::string& path) const { return {files_, path}; }

  template <typename Gated, typename File, typename Call>
  IOStatus Open(FileCall kind, const std::string& path, std::unique_ptr<File>* file,
                const Call& open) const {
    IOStatus opened = At(path).Pass(kind, open);
    if (opened.ok()) *file = std::make_unique<Gated>(std::move(*file), At(path));
    return opened;
  }

  FailingFiles& files_;
};

// RocksDB makes some calls on the Env, which EnvWrapper would pass around the file system.
class GatedEnv final : public rocksdb::EnvWrapper {
 public:
  GatedEnv(rocksdb::Env& base, FailingFiles& files) : EnvWrapper(&base) {
    file_system_ = std::make_shared<GatedFileSystem>(base, files);
    system_clock_ = base.GetSystemClock();
  }
  const char* Name() const override { return "GatedEnv"; }

  Status GetFileSize(const std::string& path, uint64_t* size) override {
    return file_system_->GetFileSize(path, {}, size, nullptr);
  }
  Status GetChildren(const std::string& path, std::vector<std::string>* names) override {
    return file_system_->GetChildren(path, {}, names, nullptr);
  }
  Status DeleteFile(const std::string& path) override {
    return file_system_->DeleteFile(path, {}, nullptr);
  }
  Status RenameFile(const std::string& from, const std::string& to) override {
    return file_system_->RenameFile(from, to, {}, nullptr);
  }
  Status CreateDirIfMissing(const std::string& path) override {
    return file_system_->CreateDirIfMissing(path, {}, nullptr);
  }
};

}  // namespace

FailingFiles::FailingFiles(rocksdb::Env& base) : env_(std::make_unique<GatedEnv>(base, *this)) {}

FailingFiles::~FailingFiles() = default;

void FailingFiles::Arm(std::optional<FileFault> fault) {
  is_armed_ = true;
  fault_ = std::move(fault);
}

int FailingFiles::ErrorOf(FileCall call, const std::string& path) {
  if (!is_armed_ || (fault_ && !path.contains(fault_->path_part))) return 0;
  const uint64_t earlier_calls = counts_[call]++;
  if (!fault_ || !Hits(call, earlier_calls)) return 0;
  failed_paths_.push_back(path);
  return fault_->error;
}

bool FailingFiles::Hits(FileCall call, uint64_t earlier_calls) const {
  if (failed_paths_.empty()) return call == fault_->call && earlier_calls == fault_->spared;
  if (fault_->spread == FileFault::Spread::kAllCalls)
    return NeedsSpace(call) || !base::IsNoSpace(fault_->error);
  return fault_->spread == FileFault::Spread::kSameCalls && call == fault_->call;
}

}  // namespace lockstep::replication
