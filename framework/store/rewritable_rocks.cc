#include "framework/store/rewritable_rocks.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/store/fenced_files.h"
#include "framework/store/pinned_files.h"
#include "framework/store/rewrite_turn.h"
#include "framework/store/rocks_database.h"

namespace lockstep::store {
namespace {

// A compaction keeps what a snapshot can see, and the manifest keeps the first and last keys of
// deleted tables. So a rewrite leaves the open database to its readers and goes on with a new one.
class RewritableRocks final : public machine::RewritableStore {
 public:
  RewritableRocks(runtime::Offload& offload, std::function<RocksStoreOptions()> options)
      : offload_(offload), options_(std::move(options)) {}
  ~RewritableRocks() override {
    current_.reset();
    if (lock_ != nullptr) env_->UnlockFile(lock_).PermitUncheckedError();
  }

  absl::Status Open(Fiber& fiber) {
    const RocksStoreOptions options = options_();
    path_ = options.path;
    is_real_ = options.env == RealEnv();
    if (is_real_) pinned_ = PinnedEnv(path_);
    env_ = pinned_ != nullptr ? pinned_.get() : options.env;
    absl::Status locked = FromRocks(env_->CreateDirIfMissing(path_));
    if (locked.ok()) locked = FromRocks(env_->LockFile(path_ + "/LOCK", &lock_));
    if (!locked.ok()) return {locked.code(), absl::StrCat("open ", path_, ": ", locked.message())};
    return OpenNext(fiber);
  }

  std::shared_ptr<const void> Hold() override { return current_; }

  absl::Status Rewrite(Fiber& fiber) override {
    std::optional<RewriteTurn> turn;
    if (is_real_) turn.emplace().Await(fiber);
    RETURN_IF_ERROR(Flush(fiber));
    RETURN_IF_ERROR(current_->files.Fence(path_));
    const FencedFiles files(*env_);
    const RocksStoreOptions compacting = OptionsOn(files);
    const RocksStoreOptions cleaning = OptionsOn(files);
    absl::Status rewritten;
    offload_.Run(fiber, runtime::Lane::kGeneral,
                 [&] { rewritten = ReplaceFiles(compacting, cleaning); });
    reopened_ = OpenNext(fiber);
    return reopened_.ok() ? rewritten : reopened_;
  }

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override { return rows().Group(group); }
  absl::Status StartFlush() override { return rows().StartFlush(); }
  absl::Status Flush(Fiber& fiber) override {
    RETURN_IF_ERROR(reopened_);
    const auto held = Hold();
    return rows().Flush(fiber);
  }
  absl::Status StartCompaction() override { return rows().StartCompaction(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    const auto held = Hold();
    return rows().VerifyNextFile(fiber, after);
  }
  absl::Status ReadAgain(Fiber& fiber) override {
    const auto held = Hold();
    return rows().ReadAgain(fiber);
  }
  uint64_t DiskBytes() const override { return rows().DiskBytes(); }
  uint64_t LiveBytes() const override { return rows().LiveBytes(); }
  absl::Status health() const override {
    return reopened_.ok() ? rows().health() : absl::FailedPreconditionError(reopened_.message());
  }

 private:
  struct Opening final {
    explicit Opening(rocksdb::Env& env) : files(env) {}
    FencedFiles files;
    std::unique_ptr<machine::OrderedStore> rows;
  };

  machine::OrderedStore& rows() const { return *current_->rows; }

  RocksStoreOptions OptionsOn(const FencedFiles& files) const {
    RocksStoreOptions options = options_();
    options.env = files.env();
    return options;
  }

  absl::Status OpenNext(Fiber& fiber) {
    auto next = std::make_shared<Opening>(*env_);
    ASSIGN_OR_RETURN(next->rows, RocksStore::Open(fiber, OptionsOn(next->files)));
    current_ = std::move(next);
    return absl::OkStatus();
  }

  absl::Status ReplaceFiles(const RocksStoreOptions& compacting,
                            const RocksStoreOptions& cleaning) const {
    ASSIGN_OR_RETURN(const std::vector<std::string> tables, NamesWith(".sst"));
    RETURN_IF_ERROR(RocksStore::RewriteFiles(compacting));
    ASSIGN_OR_RETURN(const std::vector<std::string> manifests, NamesWith("MANIFEST-"));
    RETURN_IF_ERROR(ReplaceManifest(cleaning));
    // RocksDB does not report a file that it fails to delete.
    ASSIGN_OR_RETURN(const std::vector<std::string> left, NamesWith(""));
    for (const std::string& name : left) {
      if (std::ranges::contains(tables, name) || std::ranges::contains(manifests, name))
        return absl::UnavailableError(absl::StrCat("cannot delete ", path_, "/", name));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<std::string>> NamesWith(std::string_view part) const {
    std::vector<std::string> names;
    RETURN_IF_ERROR(FromRocks(env_->GetFileSystem()->GetChildren(path_, {}, &names, nullptr)));
    std::erase_if(names, [&](const std::string& name) { return !name.contains(part); });
    return names;
  }

  // Opening writes a new manifest, and closing waits until the obsolete files are deleted.
  absl::Status ReplaceManifest(const RocksStoreOptions& options) const {
    {
      Database database;
      RETURN_IF_ERROR(OpenDatabase(options, database));
    }
    std::unique_ptr<rocksdb::FSDirectory> directory;
    RETURN_IF_ERROR(FromRocks(env_->GetFileSystem()->NewDirectory(path_, {}, &directory, nullptr)));
    return FromRocks(directory->Fsync({}, nullptr));
  }

  runtime::Offload& offload_;
  const std::function<RocksStoreOptions()> options_;
  std::string path_;
  bool is_real_ = false;
  std::unique_ptr<rocksdb::Env> pinned_;
  rocksdb::Env* env_ = nullptr;
  rocksdb::FileLock* lock_ = nullptr;
  std::shared_ptr<Opening> current_;
  absl::Status reopened_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<machine::RewritableStore>> OpenRewritableRocks(
    Fiber& fiber, runtime::Offload& offload, std::function<RocksStoreOptions()> options) {
  auto store = std::make_unique<RewritableRocks>(offload, std::move(options));
  RETURN_IF_ERROR(store->Open(fiber));
  return store;
}

}  // namespace lockstep::store
