#include "docs-memory/c/open_stores.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// How long a process that ends waits for the calls of its other threads.
constexpr std::chrono::seconds kExitPatience(5);
// A program with so few stores is short of descriptors for another reason.
constexpr size_t kAwakeStoresMin = 4;
// Stores open more files as they grow.
constexpr uint64_t kUsesPerLook = 256;
// A busy store may be in a watch that only the waiting caller can end. So if no store could wake
// for this long, the next one takes spare descriptors.
constexpr std::chrono::seconds kSpareDelay(1);
// After this long, the call fails.
constexpr std::chrono::seconds kRoomTimeout(10);
// Nothing reports that the program has closed a file of its own.
constexpr std::chrono::milliseconds kRoomPollInterval(50);

void RegisterExitHandler() {
  const int failed =
      on_exit([](int status, void*) { OpenStores::Instance().EndWithProcess(status); }, nullptr);
  static_cast<void>(failed);  // the process is exiting already, or its stores end as in a crash
}

// Exit handlers run in reverse order, and stores must close before RocksDB's statics are destroyed.
// A guest creates those only when it takes over, so the handler is registered at both moments.
std::once_flag after_first_open;
std::once_flag after_first_rows;

}  // namespace

OpenStores::OpenStores() {
  const int failed =
      pthread_atfork([] { Instance().mutex_.lock(); }, [] { Instance().mutex_.unlock(); },
                     [] { Instance().ForgetParentsStores(); });
  CHECK_EQ(failed, 0);
}

OpenStores& OpenStores::Instance() {
  static OpenStores* const instance = new OpenStores;
  return *instance;
}

// Runs in the child of a fork, with the lock. The old objects are leaked, because their destructors
// would wait for threads of the parent and write to its files.
void OpenStores::ForgetParentsStores() {
  std::construct_at(&entries_);
  std::construct_at(&ended_);
  std::construct_at(&waiting_);
  opening_ = 0;
  first_after_fork_ = next_;
  mutex_.unlock();
}

absl::StatusOr<uint64_t> OpenStores::Open(const std::string& directory,
                                          const OpenRequest& request) {
  OpenRequest watched = request;
  watched.store.on_rows_opened = [] { std::call_once(after_first_rows, RegisterExitHandler); };
  auto entry = std::make_unique<Entry>(directory, watched);
  std::unique_lock<std::mutex> lock(mutex_);
  RETURN_IF_ERROR(AwaitRoom(lock, [] { return true; }));
  const absl::Status opened = Wake(lock, *entry);
  std::call_once(after_first_open, RegisterExitHandler);
  RETURN_IF_ERROR(opened);
  entry->last_use = ++uses_;
  entries_[next_] = std::move(entry);
  return next_++;
}

// REQUIRES: the lock.
absl::StatusOr<OpenStores::Entry*> OpenStores::Find(uint64_t number) const {
  const auto it = entries_.find(number);
  if (it != entries_.end() && it->second != nullptr && !it->second->is_closing)
    return it->second.get();
  if (number != 0 && number < first_after_fork_) {
    return Error(ErrorCode::kClosed, "", absl::StrCat(number),
                 "was opened before this process was forked: open the store again");
  }
  return Error(ErrorCode::kClosed, "", absl::StrCat(number),
               number == 0 ? "is no store: none was opened" : "is no open store: it was closed");
}

absl::StatusOr<OpenStores::Call> OpenStores::Use(uint64_t number) {
  std::unique_lock<std::mutex> lock(mutex_);
  const auto is_parked = [&] {
    const Entry* const entry = Find(number).value_or(nullptr);
    return entry != nullptr && !entry->is_switching && !entry->is_awake();
  };
  // The lock is released on the way, so the store may have been closed.
  for (bool has_looked = false;;) {
    ASSIGN_OR_RETURN(Entry* const entry, Find(number));
    entry->last_use = ++uses_;
    if (entry->is_switching) {
      ended_.wait(lock);
    } else if (!entry->is_awake()) {
      RETURN_IF_ERROR(AwaitRoom(lock, is_parked));
      if (is_parked()) RETURN_IF_ERROR(Wake(lock, **Find(number)));
      has_looked = true;
    } else if (!has_looked && waiting_.empty() && uses_ % kUsesPerLook == 0) {
      FreeDescriptors(lock);
      has_looked = true;
    } else {
      ++entry->calls;
      return Call(*this, *entry);
    }
  }
}

bool OpenStores::IsShortOfDescriptors() const {
  return entries_.size() + static_cast<size_t>(opening_) > kAwakeStoresMin &&
         AreDescriptorsScarce(opening_);
}

bool OpenStores::IsAnyBusy() const {
  return opening_ > 0 || std::ranges::any_of(entries_, [](const auto& one) {
           return one.second != nullptr && one.second->calls > 0;
         });
}

// Returns when one more store may wake, or when that is no longer needed. The caller must keep the
// lock until it wakes the store, or the next call would count on the same descriptors.
absl::Status OpenStores::AwaitRoom(std::unique_lock<std::mutex>& lock,
                                   absl::FunctionRef<bool()> is_needed) {
  const auto arrival = std::chrono::steady_clock::now();
  const uint64_t ticket = ++uses_;
  waiting_.insert(ticket);
  const absl::Cleanup leave = [&] {
    waiting_.erase(ticket);
    ended_.notify_all();
  };
  ended_.wait(lock, [&] { return *waiting_.begin() == ticket || !is_needed(); });
  for (; is_needed(); ended_.wait_for(lock, kRoomPollInterval)) {
    const auto stalled = std::chrono::steady_clock::now() - std::max(arrival, last_admission_);
    if (IsShortOfDescriptors()) ParkOldest(lock, /*is_last_resort=*/false);
    const bool is_waiting_futile = !IsAnyBusy();
    if (is_waiting_futile || stalled >= kSpareDelay) FreeDescriptors(lock);
    if (is_waiting_futile || !IsShortOfDescriptors() ||
        (stalled >= kSpareDelay && !AreDescriptorsExhausted(opening_ + 1))) {
      last_admission_ = std::chrono::steady_clock::now();
      break;
    }
    if (stalled >= kRoomTimeout) {
      return Error(
          ErrorCode::kOverloaded, "", "",
          absl::StrCat("too few file descriptors are free to open this store, and other "
                       "stores have been busy for ",
                       kRoomTimeout.count(), " s; use fewer stores at once, or raise `ulimit -n`"));
    }
  }
  return absl::OkStatus();
}

void OpenStores::Switch(std::unique_lock<std::mutex>& lock, Entry& entry,
                        absl::FunctionRef<void()> change) {
  CHECK_EQ(entry.calls, 0);
  entry.calls = 1;
  entry.is_switching = true;
  lock.unlock();
  const absl::Cleanup end = [&] {
    lock.lock();
    entry.calls = 0;
    entry.is_switching = false;
    ended_.notify_all();
  };
  change();
}

absl::Status OpenStores::Wake(std::unique_lock<std::mutex>& lock, Entry& entry) {
  ++opening_;
  const absl::Cleanup end = [this] { --opening_; };
  absl::Status woken;
  Switch(lock, entry, [&] { woken = entry.handle.Wake(); });
  return woken;
}

void OpenStores::FreeDescriptors(std::unique_lock<std::mutex>& lock) {
  for (const bool is_last_resort : {false, true}) {
    if (!IsShortOfDescriptors()) return;
    ParkOldest(lock, is_last_resort);
  }
}

// Parks the least recently used stores, until descriptors are no longer scarce.
void OpenStores::ParkOldest(std::unique_lock<std::mutex>& lock, bool is_last_resort) {
  std::map<uint64_t, uint64_t> by_use;
  for (const auto& [number, entry] : entries_) {
    if (entry != nullptr && entry->is_awake()) by_use.emplace(entry->last_use, number);
  }
  for (; by_use.size() > kAwakeStoresMin; by_use.erase(by_use.begin())) {
    Entry* const entry = Find(by_use.begin()->second).value_or(nullptr);
    if (entry == nullptr || entry->calls > 0 || !entry->is_awake()) continue;
    Switch(lock, *entry, [&] { entry->handle.Park(is_last_resort); });
    if (!entry->is_awake() && !AreDescriptorsScarce(opening_)) return;
  }
}

void OpenStores::End(Entry& entry) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--entry.calls == 0 && (entry.is_closing || !waiting_.empty())) ended_.notify_all();
}

absl::Status OpenStores::Close(uint64_t number) {
  std::unique_ptr<Entry> closed;
  {
    std::unique_lock<std::mutex> lock(mutex_);
    ASSIGN_OR_RETURN(Entry* const entry, Find(number));
    entry->is_closing = true;
    if (entry->is_awake()) entry->handle.store()->EndWaits();
    ended_.wait(lock, [&] { return entry->calls == 0; });
    closed = std::move(entries_[number]);
    entries_.erase(number);
  }
  return closed->handle.Close();
}

// What was acknowledged is on the disk anyway; this ends the stores' threads before what they use
// is gone, and makes the next opening fast.
void OpenStores::EndWithProcess(int status) {
  std::vector<std::unique_ptr<Entry>> idle;
  std::unique_lock<std::mutex> lock(mutex_);
  for (auto& [number, entry] : entries_) {
    if (entry->is_closing) continue;  // by another thread
    entry->is_closing = true;
    if (entry->is_awake()) entry->handle.store()->EndWaits();
    if (ended_.wait_for(lock, kExitPatience, [&, &entry = entry] { return entry->calls == 0; }))
      idle.push_back(std::move(entry));
  }
  std::erase_if(entries_, [](const auto& one) { return one.second == nullptr; });
  lock.unlock();
  idle.clear();
  if (first_after_fork_ != 0) {
    // RocksDB would wait for ever for threads that only the parent has.
    std::fflush(nullptr);
    _exit(status);
  }
}

}  // namespace lockstep::docs
