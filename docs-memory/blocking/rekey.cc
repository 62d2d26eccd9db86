// Changing the keys of a store that nobody has open.
#include "docs-memory/store/rekey.h"

#include <fcntl.h>

#include <functional>
#include <set>
#include <utility>

#include "docs-memory/blocking/older_rows.h"
#include "docs-memory/blocking/opening.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/vector/graph_files.h"
#include "framework/base/status_macros.h"
#include "framework/store/real_env.h"

namespace lockstep::docs {
namespace {

absl::Status CheckPassphrase(const BlockingOptions& options) {
  if (options.passphrase) return absl::OkStatus();
  return Error(ErrorCode::kBadPassphrase, "", "", "say the passphrase of the store");
}

class RealRowsFiles final : public RowsFiles {
 public:
  RealRowsFiles(Fiber& fiber, std::string path, const BlockingOptions& options,
                runtime::Environment& environment,
                const std::function<void(uint64_t, uint64_t)>& progress)
      : fiber_(fiber),
        path_(std::move(path)),
        options_(options),
        environment_(environment),
        progress_(progress) {}

  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> Open(
      Fiber& fiber, const runtime::Cipher* cipher) override {
    return store::RocksStore::Open(fiber, RowsOf(path_, options_, environment_, cipher));
  }
  absl::Status Rewrite(const runtime::Cipher* cipher) override {
    RETURN_IF_ERROR(CheckRowsMayBeWritten(fiber_, environment_, path_, options_, cipher));
    return store::RocksStore::RewriteFiles(RowsOf(path_, options_, environment_, cipher),
                                           progress_);
  }
  absl::StatusOr<std::set<uint32_t>> Keys() override {
    return store::KeysOfFiles(*store::RealEnv(), path_);
  }

 private:
  Fiber& fiber_;
  const std::string path_;
  const BlockingOptions& options_;
  runtime::Environment& environment_;
  const std::function<void(uint64_t, uint64_t)>& progress_;
};

}  // namespace

absl::Status BlockingStore::Rekey(const std::string& directory, const BlockingOptions& options,
                                  const std::function<void(uint64_t, uint64_t)>& progress) {
  RETURN_IF_ERROR(CheckPassphrase(options));
  ASSIGN_OR_RETURN(const net::UniqueFd lock, LockForTool(directory));
  // The rows are opened several times, and the directory may be moved in between.
  const auto opened = disk::OpenDirectory::Open(AT_FDCWD, directory);
  const std::string stable = opened != nullptr ? opened->StablePath(directory) : directory;
  return RunInDirectory(directory, options, [&](Fiber& fiber, runtime::Environment& environment) {
    RealRowsFiles rows(fiber, stable + "/" + kRowsName, options, environment, progress);
    RETURN_IF_ERROR(
        RekeyStore(fiber, environment, rows, kKeysName, *options.passphrase, options.store));
    // Graphs of vector indexes are sealed with the old key. They are built again when needed.
    GraphFiles(stable, nullptr).KeepOnly({});
    return absl::OkStatus();
  });
}

absl::Status BlockingStore::ChangePassphrase(const std::string& directory,
                                             const BlockingOptions& options,
                                             const std::string& new_passphrase) {
  RETURN_IF_ERROR(CheckPassphrase(options));
  return RunInDirectory(directory, options, [&](Fiber& fiber, runtime::Environment& environment) {
    return Keyring::ChangePassphrase(fiber, environment, kKeysName, *options.passphrase,
                                     new_passphrase);
  });
}

}  // namespace lockstep::docs
