#include "docs-memory/blocking/offline_read.h"

#include <chrono>
#include <filesystem>
#include <thread>
#include <utility>

#include "docs-memory/blocking/opening.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/bson/error.h"
#include "framework/base/status_macros.h"
#include "framework/store/real_env.h"

namespace lockstep::docs {
namespace {

constexpr std::chrono::milliseconds kLockPause(5);

struct ToolLocks final {
  net::UniqueFd directory;
  std::unique_ptr<store::HeldFiles> rows;
};
using ShownReader = std::function<absl::Status(Fiber&, const ShownStore&)>;
using Work = std::function<absl::Status(Fiber&, runtime::Environment&, const Keyring*, ToolLocks&)>;

// With the keys, and with the rows' lock held, so that nobody opens the store meanwhile.
absl::Status Hold(const std::string& directory, const BlockingOptions& options, const Work& work) {
  RETURN_IF_ERROR(CheckHoldsStore(directory));
  ToolLocks locks;
  ASSIGN_OR_RETURN(locks.directory, LockForTool(directory));
  // RocksDB's lock needs a file that is open for writing.
  if (!IsOnReadOnlyFileSystem(directory)) {
    auto held = store::HoldFiles(directory + "/" + kRowsName);
    if (!held.ok())
      return Error(ErrorCode::kStoreInUse, "", directory, "somebody else has the store open");
    locks.rows = *std::move(held);
  }
  return RunInDirectory(directory, options, [&](Fiber& fiber, runtime::Environment& environment) {
    auto keys =
        Keyring::ForStore(fiber, environment, kKeysName, options.passphrase, /*exists=*/true);
    return keys.ok() ? work(fiber, environment, keys->get(), locks) : keys.status();
  });
}

absl::Status ReadFiles(const std::string& directory, const BlockingOptions& options,
                       const ShownReader& read) {
  return ReadOffline(directory, options,
                     [&](Fiber& fiber, const OfflineStore& store, const OfflineFacts& facts) {
                       const auto newest = [&](Fiber&) { return store.state(); };
                       return read(fiber, {store.state(), newest, false, facts, store.log_bytes(),
                                           store.entries_replayed()});
                     });
}

absl::Status ReadAsGuest(const std::string& directory, const BlockingOptions& options,
                         AfterTakeover after_takeover, const ShownReader& read) {
  ASSIGN_OR_RETURN(const auto store, BlockingStore::Open(directory, options));
  const auto newest = [&](Fiber&) { return store->Newest(); };
  const auto read_once = [&]() -> absl::Status {
    ASSIGN_OR_RETURN(const ReadStateRef state, store->Newest());
    const StoreStatus status = store->status();
    const ShownStore shown{
        state, newest, true, {options.passphrase.has_value(), status.rows_bytes}, status.log_bytes};
    absl::Status result;
    store->Read([&](Fiber& fiber) { result = read(fiber, shown); });
    return result;
  };
  return after_takeover == AfterTakeover::kReadAgain ? store->Retrying(read_once) : read_once();
}

}  // namespace

absl::Status ReadStore(const std::string& directory, const BlockingOptions& options,
                       AfterTakeover after_takeover, const ShownReader& read) {
  const auto deadline = std::chrono::steady_clock::now() + options.busy_timeout;
  for (;;) {
    absl::Status status = ReadFiles(directory, options, read);
    if (!Is(status, ErrorCode::kStoreInUse)) return status;
    std::error_code error;
    if (std::filesystem::exists(directory + "/" + kSocketName, error))
      return ReadAsGuest(directory, options, after_takeover, read);
    if (std::chrono::steady_clock::now() >= deadline) return status;
    // Another reader is opening the files, or a host is starting or ending.
    std::this_thread::sleep_for(kLockPause);  // lint: allow(sleep) flock has no timeout
  }
}

absl::Status ReadOffline(
    const std::string& directory, const BlockingOptions& options,
    const std::function<absl::Status(Fiber&, const OfflineStore&, const OfflineFacts&)>& read) {
  return Hold(
      directory, options,
      [&](Fiber& fiber, runtime::Environment& environment, const Keyring* keys,
          ToolLocks& locks) -> absl::Status {
        const auto rows_options = RowsOf(directory + "/" + kRowsName, options, environment, keys);
        ASSIGN_OR_RETURN(const auto rows, store::RocksStore::OpenReadOnly(rows_options));
        ASSIGN_OR_RETURN(const auto store,
                         OfflineStore::Open(fiber, environment, *rows, LogOf(options, keys),
                                            options.ignores_log ? OfflineStore::Log::kIgnored
                                                                : OfflineStore::Log::kReplayed));
        // The log is in memory and the files of the rows are open, so writers do no harm.
        locks.rows.reset();
        locks.directory.Close();
        return read(fiber, *store, {keys != nullptr, rows->DiskBytes()});
      });
}

absl::Status VerifyFiles(const std::string& directory, const BlockingOptions& options) {
  return Hold(directory, options,
              [&](Fiber&, runtime::Environment& environment, const Keyring* keys, ToolLocks&) {
                return store::RocksStore::VerifyFiles(
                    RowsOf(directory + "/" + kRowsName, options, environment, keys));
              });
}

}  // namespace lockstep::docs
