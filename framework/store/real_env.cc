#include "framework/store/real_env.h"

#include <rocksdb/env.h>

#include <utility>

#include "framework/store/pinned_files.h"

namespace lockstep::store {

namespace {

class Lock final : public HeldFiles {
 public:
  Lock(std::unique_ptr<rocksdb::Env> env, rocksdb::FileLock* lock)
      : env_(std::move(env)), lock_(lock) {}
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;
  ~Lock() override { (void)env_->UnlockFile(lock_); }

 private:
  const std::unique_ptr<rocksdb::Env> env_;
  rocksdb::FileLock* lock_;
};

}  // namespace

rocksdb::Env* RealEnv() { return rocksdb::Env::Default(); }

absl::StatusOr<std::unique_ptr<HeldFiles>> HoldFiles(const std::string& path) {
  rocksdb::FileLock* lock = nullptr;
  std::unique_ptr<rocksdb::Env> env = PinnedEnv(path);
  const rocksdb::Status locked = env->LockFile(path + "/LOCK", &lock);
  if (!locked.ok()) return absl::UnavailableError(WithDirectoryNames(locked.ToString()));
  return std::make_unique<Lock>(std::move(env), lock);
}

}  // namespace lockstep::store
