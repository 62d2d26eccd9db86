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

}  // namespace

std::unique_ptr<rocksdb::Env> WithUnchangedFiles(rocksdb::Env& base) {
  return WithFiles(base, std::make_shared<UnchangedFiles>(base.GetFileSystem()));
}

}  // namespace lockstep::store
