// OpenStores: the stores that callers of the C interface have open, by their numbers.
#ifndef LOCKSTEP_DOCS_MEMORY_C_OPEN_STORES_H_
#define LOCKSTEP_DOCS_MEMORY_C_OPEN_STORES_H_

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/c/store_handle.h"

namespace lockstep::docs {

// Invariants:
//   1. A number stands for one store, for ever.
//   2. A store is destroyed when no call uses it any more.
//   3. A forked child neither uses nor destroys its parent's stores, whose threads it lacks.
//   4. A store is parked only while no call uses it, and only if file descriptors are scarce.
//   5. While they are scarce and other stores are busy, stores wake in the order of their calls.
// Any thread may use it. There is one, which is never destroyed.
class OpenStores final {
 private:
  struct Entry final {
    Entry(const std::string& directory, const OpenRequest& request) : handle(directory, request) {}
    bool is_awake() const { return !is_switching && handle.store() != nullptr; }

    StoreHandle handle;
    uint64_t last_use = 0;
    bool is_switching = false;  // one of the calls parks or wakes it
    int calls = 0;
    bool is_closing = false;
  };

 public:
  static OpenStores& Instance();
  OpenStores(const OpenStores&) = delete;
  OpenStores& operator=(const OpenStores&) = delete;

  // One call that uses a store; the store is there as long as this.
  class Call final {
   public:
    Call(OpenStores& stores, Entry& entry) : stores_(&stores), entry_(&entry) {}
    Call(Call&& other) noexcept
        : stores_(other.stores_), entry_(std::exchange(other.entry_, nullptr)) {}
    Call& operator=(Call&&) = delete;
    ~Call() {
      if (entry_ != nullptr) stores_->End(*entry_);
    }
    BlockingStore& store() const { return *entry_->handle.store(); }
    CommandRunner& commands() const { return *entry_->handle.commands(); }

   private:
    OpenStores* stores_;
    Entry* entry_;  // null: moved away
  };

  // Fails as BlockingStore::Open does. Blocks. E_OVERLOADED: busy stores keep the descriptors.
  absl::StatusOr<uint64_t> Open(const std::string& directory, const OpenRequest& request);
  // E_CLOSED: it is not open, or not in this process. A store that is being closed is not open.
  // Wakes a parked store, which may fail as Open does.
  absl::StatusOr<Call> Use(uint64_t number);
  // E_CLOSED; what BlockingStore::Close says. Blocks until all calls have ended.
  absl::Status Close(uint64_t number);
  // When the process ends. Does not return in one that was forked.
  void EndWithProcess(int status);

 private:
  OpenStores();
  ~OpenStores() = default;
  void ForgetParentsStores();
  absl::StatusOr<Entry*> Find(uint64_t number) const;
  void End(Entry& entry);
  bool IsShortOfDescriptors() const;
  bool IsAnyBusy() const;
  // These five release the lock meanwhile.
  absl::Status AwaitRoom(std::unique_lock<std::mutex>& lock, absl::FunctionRef<bool()> is_needed);
  void Switch(std::unique_lock<std::mutex>& lock, Entry& entry, absl::FunctionRef<void()> change);
  absl::Status Wake(std::unique_lock<std::mutex>& lock, Entry& entry);
  void FreeDescriptors(std::unique_lock<std::mutex>& lock);
  void ParkOldest(std::unique_lock<std::mutex>& lock, bool is_last_resort);

  std::mutex mutex_;  // guards what follows
  std::condition_variable ended_;
  std::map<uint64_t, std::unique_ptr<Entry>> entries_;
  uint64_t next_ = 1;
  uint64_t uses_ = 0;
  std::set<uint64_t> waiting_;  // the calls in AwaitRoom, by the value of `uses_` when they came
  std::chrono::steady_clock::time_point last_admission_;
  int opening_ = 0;                // stores that are being opened or woken
  uint64_t first_after_fork_ = 0;  // lower numbers belong to the parent; 0: not forked
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_C_OPEN_STORES_H_
