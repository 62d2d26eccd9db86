// SharedStore: one process's handle on a store that many processes have open.
//
// The handle that holds the directory's lock is the host: it has the files open, and serves the
// others, its guests. When the host has gone, the first guest that needs the store takes over.
// On a read-only file system a handle writes nothing, not even as a guest, and serves no guests.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_SHARED_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_SHARED_STORE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/share/messages.h"
#include "docs-memory/store/store.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs::share {

class Host;
class HostLink;
class SyncService;

// A store's directory, real or simulated.
class Directory {
 public:
  virtual ~Directory() = default;
  // On a read-only file system. Any number of handles can then have the lock, which keeps only
  // writers out, and OpenRows opens the rows for reading.
  virtual bool is_read_only() const { return false; }
  // False: another handle has the lock. The death of a process releases it.
  virtual absl::StatusOr<bool> TryLock() = 0;
  virtual void Unlock() = 0;
  // Where the host listens.
  virtual runtime::Address address() const = 0;
  // Null if the store is not sealed. Valid until the next call. Called with the lock, or after a
  // host has answered. E_BAD_PASSPHRASE.
  virtual absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber& fiber) = 0;
  // REQUIRES: the lock. E_STORE_IN_USE: a process that does not take the lock has them open.
  virtual absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(
      Fiber& fiber, const runtime::Cipher* keys) = 0;
};

struct ShareOptions final {
  StoreOptions store;
  StateObserver* observer = nullptr;  // of the store, once this handle is the host
  uint64_t process = 0;               // named in the errors of guests
  // The vector indexes that guests search. Called when this handle has become the host.
  std::function<VectorSearcher*()> vectors = [] { return nullptr; };
  // How long a call waits for a process that has the store and does not answer.
  Duration busy_timeout = Seconds(30);
  // How long after a write its sender can learn the outcome from a new host.
  Duration receipt_lifetime = Seconds(600);
  // Runs a function in a fiber of the environment, and blocks until it returns. Needed if fibers of
  // other schedulers read a guest's states.
  std::function<void(absl::FunctionRef<void(Fiber&)>)> run_on_loop;
};

// Invariants:
//   1. A host stays the host until it is destroyed.
//   2. A write is applied at most once, and exactly once if it is acknowledged.
//   3. A guest reads, and gets acknowledged, only what is durable.
// Calls with a Fiber& suspend, and go on through a takeover. Each may fail with E_STORE_IN_USE
// after `busy_timeout`, and with the errors of Store::Open. Outlives its calls and states.
class SharedStore final {
 public:
  // The environment and the directory outlive it.
  SharedStore(runtime::Environment& environment, Directory& directory, ShareOptions options);
  SharedStore(const SharedStore&) = delete;
  SharedStore& operator=(const SharedStore&) = delete;
  // Releases the lock. Without Close it acts like a crash.
  ~SharedStore();

  // Becomes the host or a guest, unless it is one. The other calls do so as needed.
  absl::Status Join(Fiber& fiber);
  // Null unless this handle is the host.
  Store* hosted() { return store_.get(); }
  bool has_guests() const;

  // Store::Write if `batch` is nothing, else Store::WriteBatch. A guest's writes are always
  // durable. E_OUTCOME_UNKNOWN: the write was sent, and no host could say what became of it.
  absl::StatusOr<WriteResult> Write(Fiber& fiber, std::vector<Operation> operations,
                                    std::optional<BatchMode> batch, Durability durability);
  // Has every durable write that any process got acknowledged. Reads of a guest's state fail with
  // E_HOST_CHANGED after a takeover.
  absl::StatusOr<ReadStateRef> Newest(Fiber& fiber);
  // A state without collections, whose reads fail with E_HOST_CHANGED.
  ReadStateRef LostState();
  // For requests that may run twice: Ping, AwaitChange, GetStatus, GetMetrics, RunSync,
  // GetSyncReport.
  template <typename T>
  absl::StatusOr<typename T::Reply> Ask(Fiber& fiber, const T& request) {
    return ReplyAs<typename T::Reply>(CallAnyHost(fiber, request));
  }

  // Keeps a live sync running in whichever process is the host, until StopSync or Close. Replaces
  // this handle's earlier one. INVALID_ARGUMENT: the target cannot be used.
  absl::Status StartSync(Fiber& fiber, const SyncTarget& target);
  // False: this handle had none.
  bool StopSync();
  bool has_live_sync() const { return live_sync_.has_value(); }

  // For a handle that is about to close. Once no host has answered for `timeout`, the calls in
  // progress and all later ones fail as after `busy_timeout`.
  void GiveUpAfter(Duration timeout);
  // Refuses writes from now on. A host stops serving, and closes the store.
  absl::Status Close(Fiber& fiber);

 private:
  bool is_joined() const;
  bool HearsFromHost(Fiber& fiber, Duration wait);
  absl::Status KeepJoining(Fiber& fiber);
  absl::Status TryJoin(Fiber& fiber, MonoTime deadline);
  absl::Status BecomeHost(Fiber& fiber);
  absl::Status OpenToRead(Fiber& fiber);
  absl::Status BecomeGuest(Fiber& fiber, MonoTime deadline);
  absl::StatusOr<std::string> Call(Fiber& fiber, const Request& request);
  absl::StatusOr<std::string> CallAnyHost(Fiber& fiber, const Request& request);
  absl::StatusOr<WriteResult> Forward(Fiber& fiber, ForwardedWrite unsent);
  uint32_t TakeSlot();

  runtime::Environment& environment_;
  Directory& directory_;
  const ShareOptions options_;
  bool is_closed_ = false;
  bool has_lock_ = false;
  bool has_given_up_ = false;

  // As a guest.
  std::shared_ptr<HostLink> link_;
  const uint64_t sender_;
  uint64_t last_write_ = 0;
  std::set<uint32_t> busy_slots_;

  // As the host.
  std::unique_ptr<machine::OrderedStore> rows_;
  std::unique_ptr<Store> store_;
  std::unique_ptr<SyncService> sync_;
  std::unique_ptr<Host> host_;

  absl::Status join_status_;  // of the last attempt
  fiber::WaitQueue join_ended_;
  fiber::Scope joining_;
  std::optional<fiber::Scope> live_sync_;
  std::optional<fiber::Scope> giving_up_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_SHARED_STORE_H_
