#include "docs-memory/c/open_stores.h"

#include <pthread.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/c/host_signals.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// How long a process that ends waits for the calls of its other threads.
constexpr std::chrono::seconds kExitPatience(5);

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
  first_after_fork_ = next_;
  mutex_.unlock();
}

absl::StatusOr<uint64_t> OpenStores::Open(const std::string& directory,
                                          const OpenRequest& request) {
  auto entry = std::make_unique<Entry>();
  {
    const HostSignals signals;
    BlockingOptions options = request.store;
    options.on_rows_opened = [] { std::call_once(after_first_rows, RegisterExitHandler); };
    auto store = BlockingStore::Open(directory, options);
    std::call_once(after_first_open, RegisterExitHandler);
    if (!store.ok()) return store.status();
    entry->store = *std::move(store);
  }
  entry->commands = std::make_unique<CommandRunner>(*entry->store, request.commands);
  const std::lock_guard<std::mutex> lock(mutex_);
  entries_[next_] = std::move(entry);
  return next_++;
}

// REQUIRES: the lock.
absl::StatusOr<OpenStores::Entry*> OpenStores::Find(uint64_t number) const {
  const auto it = entries_.find(number);
  if (it != entries_.end() && !it->second->is_closing) return it->second.get();
  if (number != 0 && number < first_after_fork_) {
    return Error(ErrorCode::kClosed, "", absl::StrCat(number),
                 "was opened before this process was forked: open the store again");
  }
  return Error(ErrorCode::kClosed, "", absl::StrCat(number),
               number == 0 ? "is no store: none was opened" : "is no open store: it was closed");
}

absl::StatusOr<OpenStores::Call> OpenStores::Use(uint64_t number) {
  const std::lock_guard<std::mutex> lock(mutex_);
  ASSIGN_OR_RETURN(Entry* const entry, Find(number));
  ++entry->calls;
  return Call(*this, *entry);
}

void OpenStores::End(Entry& entry) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--entry.calls == 0 && entry.is_closing) ended_.notify_all();
}

absl::Status OpenStores::Close(uint64_t number) {
  std::unique_ptr<Entry> closed;
  {
    std::unique_lock<std::mutex> lock(mutex_);
    ASSIGN_OR_RETURN(Entry* const entry, Find(number));
    entry->is_closing = true;
    entry->store->EndWaits();
    ended_.wait(lock, [&] { return entry->calls == 0; });
    closed = std::move(entries_[number]);
    entries_.erase(number);
  }
  closed->commands.reset();
  return closed->store->Close();
}

// What was acknowledged is on the disk anyway; this ends the stores' threads before what they use
// is gone, and makes the next opening fast.
void OpenStores::EndWithProcess(int status) {
  std::vector<std::unique_ptr<Entry>> idle;
  std::unique_lock<std::mutex> lock(mutex_);
  for (auto& [number, entry] : entries_) {
    if (entry->is_closing) continue;  // by another thread
    entry->is_closing = true;
    entry->store->EndWaits();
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
