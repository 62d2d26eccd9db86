#include "framework/store/redirected_files.h"

#include <rocksdb/file_system.h>

#include <utility>
#include <vector>

namespace lockstep::store {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

class RedirectedFiles final : public rocksdb::FileSystemWrapper {
 public:
  RedirectedFiles(const std::shared_ptr<FileSystem>& base, PathResolver resolve)
      : FileSystemWrapper(base), resolve_(std::move(resolve)) {}
  const char* Name() const override { return "RedirectedFiles"; }

  IOStatus NewSequentialFile(const std::string& name, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* result,
                             IODebugContext* debug) override {
    return target()->NewSequentialFile(resolve_(name), options, result, debug);
  }
  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext* debug) override {
    return target()->NewRandomAccessFile(resolve_(name), options, result, debug);
  }
  IOStatus NewWritableFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext* debug) override {
    return target()->NewWritableFile(resolve_(name), options, result, debug);
  }
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* result,
                              IODebugContext* debug) override {
    return target()->ReopenWritableFile(resolve_(name), options, result, debug);
  }
  IOStatus ReuseWritableFile(const std::string& name, const std::string& other,
                             const FileOptions& options,
                             std::unique_ptr<rocksdb::FSWritableFile>* result,
                             IODebugContext* debug) override {
    return target()->ReuseWritableFile(resolve_(name), resolve_(other), options, result, debug);
  }
  IOStatus NewRandomRWFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSRandomRWFile>* result,
                           IODebugContext* debug) override {
    return target()->NewRandomRWFile(resolve_(name), options, result, debug);
  }
  IOStatus NewDirectory(const std::string& name, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* result,
                        IODebugContext* debug) override {
    return target()->NewDirectory(resolve_(name), options, result, debug);
  }
  IOStatus FileExists(const std::string& name, const IOOptions& options,
                      IODebugContext* debug) override {
    return target()->FileExists(resolve_(name), options, debug);
  }
  IOStatus GetChildren(const std::string& name, const IOOptions& options,
                       std::vector<std::string>* result, IODebugContext* debug) override {
    return target()->GetChildren(resolve_(name), options, result, debug);
  }
  IOStatus GetChildrenFileAttributes(const std::string& name, const IOOptions& options,
                                     std::vector<rocksdb::FileAttributes>* result,
                                     IODebugContext* debug) override {
    return target()->GetChildrenFileAttributes(resolve_(name), options, result, debug);
  }
  IOStatus DeleteFile(const std::string& name, const IOOptions& options,
                      IODebugContext* debug) override {
    return target()->DeleteFile(resolve_(name), options, debug);
  }
  IOStatus Truncate(const std::string& name, size_t size, const IOOptions& options,
                    IODebugContext* debug) override {
    return target()->Truncate(resolve_(name), size, options, debug);
  }
  IOStatus CreateDir(const std::string& name, const IOOptions& options,
                     IODebugContext* debug) override {
    return target()->CreateDir(resolve_(name), options, debug);
  }
  IOStatus DeleteDir(const std::string& name, const IOOptions& options,
                     IODebugContext* debug) override {
    return target()->DeleteDir(resolve_(name), options, debug);
  }
  IOStatus GetFileSize(const std::string& name, const IOOptions& options, uint64_t* result,
                       IODebugContext* debug) override {
    return target()->GetFileSize(resolve_(name), options, result, debug);
  }
  IOStatus GetFileModificationTime(const std::string& name, const IOOptions& options,
                                   uint64_t* result, IODebugContext* debug) override {
    return target()->GetFileModificationTime(resolve_(name), options, result, debug);
  }
  IOStatus NumFileLinks(const std::string& name, const IOOptions& options, uint64_t* result,
                        IODebugContext* debug) override {
    return target()->NumFileLinks(resolve_(name), options, result, debug);
  }
  IOStatus GetFreeSpace(const std::string& name, const IOOptions& options, uint64_t* result,
                        IODebugContext* debug) override {
    return target()->GetFreeSpace(resolve_(name), options, result, debug);
  }
  IOStatus IsDirectory(const std::string& name, const IOOptions& options, bool* result,
                       IODebugContext* debug) override {
    return target()->IsDirectory(resolve_(name), options, result, debug);
  }
  IOStatus RenameFile(const std::string& name, const std::string& other, const IOOptions& options,
                      IODebugContext* debug) override {
    return target()->RenameFile(resolve_(name), resolve_(other), options, debug);
  }
  IOStatus LinkFile(const std::string& name, const std::string& other, const IOOptions& options,
                    IODebugContext* debug) override {
    return target()->LinkFile(resolve_(name), resolve_(other), options, debug);
  }
  IOStatus CreateDirIfMissing(const std::string& name, const IOOptions& options,
                              IODebugContext* debug) override {
    return target()->CreateDirIfMissing(resolve_(name), options, debug);
  }
  IOStatus LockFile(const std::string& name, const IOOptions& options, rocksdb::FileLock** result,
                    IODebugContext* debug) override {
    return target()->LockFile(resolve_(name), options, result, debug);
  }

 private:
  const PathResolver resolve_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> RedirectFiles(const std::shared_ptr<rocksdb::FileSystem>& base,
                                                   PathResolver resolve) {
  return std::make_shared<RedirectedFiles>(base, std::move(resolve));
}

}  // namespace lockstep::store
