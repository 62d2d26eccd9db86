#include "framework/store/metadata_files.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <mutex>  // lint: allow(mutex) RocksDB's threads create and delete files
#include <set>
#include <string>
#include <utility>

#include "framework/store/torn_manifest.h"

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

class EmptyLogFile final : public rocksdb::FSSequentialFile {
  rocksdb::IOStatus Read(size_t, const rocksdb::IOOptions&, rocksdb::Slice* result, char*,
                         rocksdb::IODebugContext*) override {
    *result = {};
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Skip(uint64_t) override { return rocksdb::IOStatus::OK(); }
};

// Empty for other files. RocksDB spells one path in several ways.
std::string ManifestNameIn(const std::string& path) {
  const std::string name = path.substr(path.rfind('/') + 1);
  return name.starts_with("MANIFEST-") ? name : "";
}

using ManifestLock = std::lock_guard<std::mutex>;  // lint: allow(mutex) see above

// If the sync of a manifest or of CURRENT fails, the next open may or may not see the last edit.
// RocksDB 7.8 (CompactFiles) deletes the tables of that edit all the same, although they are the
// only copy of their rows if it is seen. So tables stay until another manifest is durable.
class DoubtfulTables final {
 public:
  explicit DoubtfulTables(std::shared_ptr<rocksdb::FileSystem> files) : files_(std::move(files)) {}

  void BeginDoubt() {
    const ManifestLock lock(mutex_);
    is_in_doubt_ = true;
  }
  void EndDoubt() {
    const ManifestLock lock(mutex_);
    is_in_doubt_ = false;
    for (const std::string& path : std::exchange(spared_, {}))
      files_->DeleteFile(path, {}, nullptr).PermitUncheckedError();
  }
  // Whether the deletion of this table is put off.
  bool Spare(const std::string& path) {
    const ManifestLock lock(mutex_);
    if (is_in_doubt_) spared_.insert(path);
    return is_in_doubt_;
  }

 private:
  const std::shared_ptr<rocksdb::FileSystem> files_;
  std::mutex mutex_;  // lint: allow(mutex) see above
  bool is_in_doubt_ = false;
  std::set<std::string> spared_;
};

class WatchedManifest final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WatchedManifest(std::unique_ptr<rocksdb::FSWritableFile> file,
                  std::shared_ptr<DoubtfulTables> tables)
      : FSWritableFileOwnerWrapper(std::move(file)), tables_(std::move(tables)) {}

  // The stores leave use_fsync off, so RocksDB does not call Fsync.
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus synced = target()->Sync(options, debug);
    if (!synced.ok()) tables_->BeginDoubt();
    return synced;
  }

 private:
  const std::shared_ptr<DoubtfulTables> tables_;
};

class WatchedDirectory final : public rocksdb::FSDirectoryWrapper {
 public:
  WatchedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory,
                   std::shared_ptr<DoubtfulTables> tables)
      : FSDirectoryWrapper(std::move(directory)), tables_(std::move(tables)) {}

  rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                        rocksdb::IODebugContext* debug,
                                        const rocksdb::DirFsyncOptions& why) override {
    rocksdb::IOStatus synced = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);
    if (why.renamed_new_name.ends_with("/CURRENT"))
      synced.ok() ? tables_->EndDoubt() : tables_->BeginDoubt();
    return synced;
  }

 private:
  const std::shared_ptr<DoubtfulTables> tables_;
};

class MetadataFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "MetadataFiles"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = target()->NewSequentialFile(name, options, file, debug);
    if (!opened.ok() && name.ends_with(".log")) {
      *file = std::make_unique<EmptyLogFile>();
      return rocksdb::IOStatus::OK();
    }
    if (opened.ok() && !ManifestNameIn(name).empty()) *file = WithoutTornEnd(std::move(*file));
    if (!name.ends_with("/IDENTITY")) return opened;
    if (!opened.ok()) return rocksdb::IOStatus::NotFound();
    *file = std::make_unique<IdentityFile>(std::move(*file));
    return opened;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    std::string manifest = ManifestNameIn(name);
    if (manifest.empty()) return target()->NewWritableFile(name, options, file, debug);
    {
      const ManifestLock lock(mutex_);
      unconfirmed_ = std::move(manifest);
    }
    rocksdb::IOStatus opened = target()->NewWritableFile(name, options, file, debug);
    if (opened.ok()) *file = std::make_unique<WatchedManifest>(std::move(*file), tables_);
    return opened;
  }

  rocksdb::IOStatus NewDirectory(const std::string& name, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = target()->NewDirectory(name, options, directory, debug);
    if (opened.ok())
      *directory = std::make_unique<WatchedDirectory>(std::move(*directory), tables_);
    return opened;
  }

  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus renamed = target()->RenameFile(from, to, options, debug);
    if (renamed.ok() && to.ends_with("/CURRENT")) {
      const ManifestLock lock(mutex_);
      unconfirmed_.clear();
    }
    return renamed;
  }

  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".sst") && tables_->Spare(name)) return rocksdb::IOStatus::OK();
    if (const std::string manifest = ManifestNameIn(name); !manifest.empty()) {
      const ManifestLock lock(mutex_);
      if (unconfirmed_.empty()) {
        for (const std::string& old : std::exchange(spared_, {}))
          target()->DeleteFile(old, options, debug).PermitUncheckedError();
      } else if (manifest != unconfirmed_) {
        spared_.insert(name);
        return rocksdb::IOStatus::OK();
      }
    }
    return target()->DeleteFile(name, options, debug);
  }

 private:
  const std::shared_ptr<DoubtfulTables> tables_ = std::make_shared<DoubtfulTables>(target_);
  std::mutex mutex_;              // lint: allow(mutex) see above
  std::string unconfirmed_;       // the newest manifest, until CURRENT names it
  std::set<std::string> spared_;  // paths of older ones
};

// RocksDB deletes through the Env, which EnvWrapper would pass around the file system.
class MetadataEnv final : public rocksdb::EnvWrapper {
 public:
  MetadataEnv(rocksdb::Env& base, std::shared_ptr<rocksdb::FileSystem> files) : EnvWrapper(&base) {
    file_system_ = std::make_shared<MetadataFiles>(files);
    system_clock_ = base.GetSystemClock();
  }
  const char* Name() const override { return "MetadataEnv"; }
  rocksdb::Status DeleteFile(const std::string& name) override {
    if (ManifestNameIn(name).empty()) return target()->DeleteFile(name);
    return file_system_->DeleteFile(name, {}, nullptr);
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> WithGuardedMetadata(rocksdb::Env& base,
                                                  std::shared_ptr<rocksdb::FileSystem> files) {
  return std::make_unique<MetadataEnv>(base, std::move(files));
}

}  // namespace lockstep::store
