#include "framework/store/unchanged_files.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <string>

namespace lockstep::store {
namespace {

class UnchangedFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "UnchangedFiles"; }

  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& /*options*/,
                               rocksdb::IODebugContext* /*debug*/) override {
    return Refuse(name);
  }
  rocksdb::IOStatus RenameFile(const std::string& name, const std::string& /*to*/,
                               const rocksdb::IOOptions& /*options*/,
                               rocksdb::IODebugContext* /*debug*/) override {
    return Refuse(name);
  }
  rocksdb::IOStatus Truncate(const std::string& name, size_t /*size*/,
                             const rocksdb::IOOptions& /*options*/,
                             rocksdb::IODebugContext* /*debug*/) override {
    return Refuse(name);
  }

 private:
  static rocksdb::IOStatus Refuse(const std::string& name) {
    return rocksdb::IOStatus::IOError(name, "the store is open only for reading");
  }
};

// RocksDB makes some of those calls on the Env, which would pass them to `base`.
class UnchangedEnv final : public rocksdb::EnvWrapper {
 public:
  explicit UnchangedEnv(rocksdb::Env& base) : EnvWrapper(&base) {
    file_system_ = std::make_shared<UnchangedFiles>(base.GetFileSystem());
    system_clock_ = base.GetSystemClock();
  }
  const char* Name() const override { return "UnchangedEnv"; }

  rocksdb::Status DeleteFile(const std::string& name) override {
    return file_system_->DeleteFile(name, {}, nullptr);
  }
  rocksdb::Status RenameFile(const std::string& name, const std::string& to) override {
    return file_system_->RenameFile(name, to, {}, nullptr);
  }
  rocksdb::Status Truncate(const std::string& name, size_t size) override {
    return file_system_->Truncate(name, size, {}, nullptr);
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> WithUnchangedFiles(rocksdb::Env& base) {
  return std::make_unique<UnchangedEnv>(base);
}

}  // namespace lockstep::store
