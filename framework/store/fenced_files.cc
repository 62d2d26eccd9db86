#include "framework/store/fenced_files.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <map>
#include <mutex>
#include <shared_mutex>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

struct WriteFence final {
  template <typename Change>
  IOStatus Pass(const Change& change) {
    const std::shared_lock lock(mutex);
    return is_closed ? IOStatus::IOError("the database was replaced by a rewritten one") : change();
  }

  std::shared_mutex mutex;
  bool is_closed = false;
};

class FencedWritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  FencedWritableFile(std::unique_ptr<rocksdb::FSWritableFile> file, WriteFence& fence)
      : FSWritableFileOwnerWrapper(std::move(file)), fence_(fence) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* debug) override {
    return fence_.Pass([&] { return target()->Append(data, options, debug); });
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& sums, IODebugContext* debug) override {
    return fence_.Pass([&] { return target()->Append(data, options, sums, debug); });
  }
  IOStatus Truncate(uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    return fence_.Pass([&] { return target()->Truncate(size, options, debug); });
  }

 private:
  WriteFence& fence_;
};

// RocksDB makes some calls on the Env, which EnvWrapper would pass around the file system.
class FencedEnv final : public rocksdb::EnvWrapper {
 public:
  FencedEnv(rocksdb::Env& base, std::shared_ptr<rocksdb::FileSystem> files) : EnvWrapper(&base) {
    file_system_ = std::move(files);
    system_clock_ = base.GetSystemClock();
  }
  const char* Name() const override { return "FencedEnv"; }

  rocksdb::Status DeleteFile(const std::string& name) override {
    return file_system_->DeleteFile(name, {}, nullptr);
  }
  rocksdb::Status RenameFile(const std::string& from, const std::string& to) override {
    return file_system_->RenameFile(from, to, {}, nullptr);
  }
  rocksdb::Status LockFile(const std::string&, rocksdb::FileLock** lock) override {
    *lock = &no_lock_;
    return rocksdb::Status::OK();
  }
  rocksdb::Status UnlockFile(rocksdb::FileLock*) override { return rocksdb::Status::OK(); }

 private:
  rocksdb::FileLock no_lock_;
};

}  // namespace

class FencedFiles::Files final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "FencedFiles"; }

  absl::Status Fence(const std::string& directory) {
    const std::unique_lock lock(fence_.mutex);
    std::vector<std::string> names;
    RETURN_IF_ERROR(FromRocks(target()->GetChildren(directory, {}, &names, nullptr)));
    std::map<std::string, Table> tables;
    for (const std::string& name : names) {
      if (!name.ends_with(".sst")) continue;
      const std::string path = absl::StrCat(directory, "/", name);
      Table& table = tables[name];
      RETURN_IF_ERROR(FromRocks(target()->GetFileSize(path, {}, &table.size, nullptr)));
      RETURN_IF_ERROR(FromRocks(target()->NewRandomAccessFile(path, {}, &table.file, nullptr)));
    }
    tables_ = std::move(tables);
    fence_.is_closed = true;
    return absl::OkStatus();
  }

  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    const std::shared_lock lock(fence_.mutex);
    const Table* const table = Kept(name);
    if (table == nullptr) return target()->NewRandomAccessFile(name, options, file, debug);
    *file = std::make_unique<rocksdb::FSRandomAccessFileWrapper>(table->file.get());
    return IOStatus::OK();
  }
  IOStatus GetFileSize(const std::string& name, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    const std::shared_lock lock(fence_.mutex);
    const Table* const table = Kept(name);
    if (table == nullptr) return target()->GetFileSize(name, options, size, debug);
    *size = table->size;
    return IOStatus::OK();
  }
  IOStatus NewWritableFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    IOStatus opened =
        fence_.Pass([&] { return target()->NewWritableFile(name, options, file, debug); });
    if (opened.ok()) *file = std::make_unique<FencedWritableFile>(std::move(*file), fence_);
    return opened;
  }
  IOStatus DeleteFile(const std::string& name, const IOOptions& options,
                      IODebugContext* debug) override {
    return fence_.Pass([&] { return target()->DeleteFile(name, options, debug); });
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return fence_.Pass([&] { return target()->RenameFile(from, to, options, debug); });
  }

 private:
  struct Table final {
    uint64_t size = 0;
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  };

  const Table* Kept(const std::string& path) const {
    const auto found = tables_.find(path.substr(path.rfind('/') + 1));
    return found == tables_.end() ? nullptr : &found->second;
  }

  WriteFence fence_;
  std::map<std::string, Table> tables_;  // guarded by the fence's mutex
};

FencedFiles::FencedFiles(rocksdb::Env& base)
    : files_(std::make_shared<Files>(base.GetFileSystem())),
      env_(std::make_unique<FencedEnv>(base, files_)) {}
FencedFiles::~FencedFiles() = default;

absl::Status FencedFiles::Fence(const std::string& directory) { return files_->Fence(directory); }

}  // namespace lockstep::store
