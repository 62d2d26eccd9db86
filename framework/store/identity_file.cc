#include "framework/store/identity_file.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <string>
#include <utility>

#include "framework/store/rocks_env.h"

namespace lockstep::store {
namespace {

class IdentityFile final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  using FSSequentialFileOwnerWrapper::FSSequentialFileOwnerWrapper;

  rocksdb::IOStatus Read(size_t n, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    return target()->Read(n, options, result, scratch, debug).ok() ? rocksdb::IOStatus::OK()
                                                                   : rocksdb::IOStatus::NotFound();
  }
};

class FilesWithOptionalIdentity final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "FilesWithOptionalIdentity"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = target()->NewSequentialFile(name, options, file, debug);
    if (!name.ends_with("/IDENTITY")) return opened;
    if (!opened.ok()) return rocksdb::IOStatus::NotFound();
    *file = std::make_unique<IdentityFile>(std::move(*file));
    return opened;
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> WithOptionalIdentity(rocksdb::Env& base,
                                                   std::shared_ptr<rocksdb::FileSystem> files) {
  return WithFiles(base, std::make_shared<FilesWithOptionalIdentity>(std::move(files)));
}

}  // namespace lockstep::store
