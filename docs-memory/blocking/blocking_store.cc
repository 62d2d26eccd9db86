#include "docs-memory/blocking/blocking_store.h"

#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <filesystem>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "docs-memory/blocking/library_statics.h"
#include "docs-memory/blocking/opening.h"
#include "docs-memory/blocking/row_cache.h"
#include "docs-memory/blocking/store_core.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/blocking/sync_conflicts.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/share/guest_store.h"
#include "docs-memory/vector/vector_indexes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "net/environment.h"

namespace lockstep::docs {
namespace {

using Occasion = memory::IndexSaver::Occasion;

constexpr size_t kReaderStackBytes = 256 * 1024;

// Runs one fiber at a time on whatever thread has it.
struct Reader final {
  Reader() : scheduler({kReaderStackBytes}, nullptr) {}
  fiber::Scheduler scheduler;
};

// A guest waits for a change in slices, so that EndWaits takes effect.
constexpr std::chrono::milliseconds kGuestWaitSlice(200);
// How long a stopped host can delay a guest that closes or exits.
constexpr Duration kClosingBusyTimeout = Seconds(1);

// What the work of the innermost Retrying on this thread has done.
struct Attempt final {
  bool has_written = false;
  absl::Status state_failure;
};
thread_local Attempt* current_attempt = nullptr;

void NoteWritten() {
  if (current_attempt != nullptr) current_attempt->has_written = true;
}

}  // namespace

class BlockingStore::Core final : public StoreCore, public StateObserver {
 public:
  explicit Core(BlockingOptions options)
      : options_(std::move(options)), row_cache_(options_.row_cache_bytes) {}
  ~Core() override {
    if (thread_.joinable()) {
      (void)Close();
      runtime_->Stop();
      thread_.join();
    }
  }

  absl::Status Open(const std::string& directory);
  absl::Status Close() override;
  void OnLoop(absl::FunctionRef<void(Fiber&)> call) override;
  void Read(absl::FunctionRef<void(Fiber&)> read) override;

  // The store's own fibers go on with the rows as they are; readers on threads see them through
  // what is kept for all.
  void OnState(const ReadStateRef& state, const std::vector<std::string>& touched) override {
    const uint64_t version = state->state.applied;
    row_cache_.Publish(version, touched);
    auto shown = std::make_shared<ReadState>(*state);
    shown->view = row_cache_.Over(state->view, version);
    if (vectors_ == nullptr) {
      vectors_ =
          std::make_unique<VectorIndexes>(GraphFiles(directory_->stable_path(), directory_->keys()),
                                          [this] { return this->state(); });
    }
    shown->vectors = vectors_.get();
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      state_ = std::move(shown);
      changed_.notify_all();
    }
    vectors_->OnState(*state);
  }
  VectorIndexes* vectors() const override { return vectors_.get(); }
  ReadStateRef state() const override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return state_;
  }
  bool WaitForChange(Sequence sequence, std::chrono::milliseconds wait) override {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait_for(lock, wait,
                      [&] { return state_->state.sequence > sequence || waits_ended_; });
    return state_->state.sequence > sequence;
  }
  void EndWaits() override {
    runtime_->shard(ShardId(0)).loop().Post([this] { shared_->GiveUpAfter(kClosingBusyTimeout); });
    const std::lock_guard<std::mutex> lock(mutex_);
    waits_ended_ = true;
    changed_.notify_all();
  }
  bool waits_ended() const override {
    const std::lock_guard<std::mutex> lock(mutex_);
    return waits_ended_;
  }
  runtime::Environment& environment() const override {
    return runtime_->shard(ShardId(0)).environment();
  }
  std::chrono::steady_clock::time_point steady_now() const override {
    return std::chrono::steady_clock::now();
  }

 private:
  share::SharedStore& shared_store() override { return *shared_; }
  absl::Status OpenStore(Fiber& fiber, runtime::Environment& environment);
  void RunShard(net::ShardRuntime& shard, std::promise<absl::Status>& opened);
  memory::IndexSaver* GetIndexSaver();
  void SaveRecallIndexes(Fiber& fiber, Occasion occasion);

  const BlockingOptions options_;
  RowCache row_cache_;  // outlives all states
  std::unique_ptr<net::NodeRuntime> runtime_;
  std::thread thread_;
  std::unique_ptr<VectorIndexes> vectors_;  // set before the first state is shown

  // The store's thread alone.
  std::unique_ptr<StoreDirectory> directory_;
  std::unique_ptr<share::SharedStore> shared_;
  std::optional<memory::IndexSaver> index_saver_;  // of the host
  bool saves_indexes_ = true;
  fiber::Scope* calls_ = nullptr;

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  ReadStateRef state_;
  std::vector<std::unique_ptr<Reader>> idle_readers_;
  bool closed_ = false;
  bool waits_ended_ = false;
};

absl::Status BlockingStore::Core::Open(const std::string& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) return absl::UnavailableError("cannot create " + directory + ": " + error.message());
  InitializeLibraryStatics();
  ASSIGN_OR_RETURN(runtime_, MakeRuntime(directory, options_));
  ASSIGN_OR_RETURN(directory_, StoreDirectory::Open(directory, options_, environment()));
  std::promise<absl::Status> opened;
  std::future<absl::Status> result = opened.get_future();
  thread_ = std::thread([this, &opened] {
    runtime_->Run([&](net::ShardRuntime& shard) { RunShard(shard, opened); });
  });
  absl::Status status = result.get();
  if (!status.ok()) {
    runtime_->Stop();
    thread_.join();
  }
  return status;
}

absl::Status BlockingStore::Core::OpenStore(Fiber& fiber, runtime::Environment& environment) {
  share::ShareOptions options;
  options.store = options_.store;
  options.observer = this;
  options.vectors = [this] { return vectors_.get(); };
  options.process = static_cast<uint64_t>(getpid());
  options.busy_timeout = Milliseconds(options_.busy_timeout.count());
  options.run_on_loop = [this](absl::FunctionRef<void(Fiber&)> call) { OnLoop(call); };
  shared_ = std::make_unique<share::SharedStore>(environment, *directory_, std::move(options));
  RETURN_IF_ERROR(shared_->Join(fiber));
  if (memory::IndexSaver* const saver = GetIndexSaver()) saver->Start(fiber).IgnoreError();
  return absl::OkStatus();
}

// Null in a guest.
memory::IndexSaver* BlockingStore::Core::GetIndexSaver() {
  if (shared_->hosted() == nullptr) return nullptr;
  return index_saver_ ? &*index_saver_ : &index_saver_.emplace(*shared_->hosted(), options_.store);
}

void BlockingStore::Core::RunShard(net::ShardRuntime& shard, std::promise<absl::Status>& opened) {
  {
    fiber::Scope calls(shard.environment().scheduler);
    calls_ = &calls;
    calls.Spawn("docs.open",
                [&](Fiber& fiber) { opened.set_value(OpenStore(fiber, shard.environment())); });
    calls.Spawn("docs.recall_index", [this](Fiber& fiber) {
      while (saves_indexes_) {
        fiber.SleepFor(options_.store.maintenance_interval / 2);
        SaveRecallIndexes(fiber, Occasion::kMaintenance);
      }
    });
    shard.Run();
    calls_ = nullptr;
  }
  {
    // Readers are gone; so is what they were shown, before the rows.
    const std::lock_guard<std::mutex> lock(mutex_);
    state_.reset();
  }
  index_saver_.reset();
  shared_.reset();
}

void BlockingStore::Core::SaveRecallIndexes(Fiber& fiber, Occasion occasion) {
  if (!saves_indexes_) return;
  saves_indexes_ = occasion != Occasion::kClosing;
  // Without them, a first recall is only slower.
  if (memory::IndexSaver* const saver = GetIndexSaver()) saver->Save(fiber, occasion).IgnoreError();
}

void BlockingStore::Core::OnLoop(absl::FunctionRef<void(Fiber&)> call) {
  struct Pending final {
    absl::FunctionRef<void(Fiber&)> call;
    // Not a promise, which makes a system call even if nobody waits.
    std::mutex mutex = {};
    std::condition_variable ended = {};
    bool done = false;  // who has the loop's turn may read it without the mutex
  } pending{call};
  const auto start = [this, &pending] {
    calls_->Spawn("docs.call", [&pending](Fiber& fiber) {
      pending.call(fiber);
      const std::lock_guard<std::mutex> lock(pending.mutex);
      pending.done = true;
      pending.ended.notify_one();
    });
  };
  net::Loop& loop = runtime_->shard(ShardId(0)).loop();
  // Who comes alone does it all on its own thread; others queue, and become durable together.
  if (!loop.RunHere(start, [&] { return pending.done; })) loop.Post(start);
  std::unique_lock<std::mutex> lock(pending.mutex);
  pending.ended.wait(lock, [&] { return pending.done; });
}

absl::StatusOr<WriteResult> StoreCore::Write(std::vector<Operation> operations,
                                             std::optional<BatchMode> batch,
                                             Durability durability) {
  // The write may have been computed from the empty state that stood in for the real one.
  if (current_attempt != nullptr) RETURN_IF_ERROR(current_attempt->state_failure);
  NoteWritten();
  return OnShared([&](Fiber& fiber, share::SharedStore& shared) {
    return shared.Write(fiber, std::move(operations), batch, durability);
  });
}

void BlockingStore::Core::Read(absl::FunctionRef<void(Fiber&)> read) {
  std::unique_ptr<Reader> reader;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!idle_readers_.empty()) {
      reader = std::move(idle_readers_.back());
      idle_readers_.pop_back();
    }
  }
  if (reader == nullptr) reader = std::make_unique<Reader>();
  {
    bool done = false;
    fiber::Scope scope(reader->scheduler);
    scope.Spawn("docs.read", [&](Fiber& fiber) {
      read(fiber);
      done = true;
    });
    reader->scheduler.RunReady();
    CHECK(done) << "a read suspended";
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  idle_readers_.push_back(std::move(reader));
}

absl::Status BlockingStore::Core::Close() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (std::exchange(closed_, true)) return absl::OkStatus();
  }
  absl::Status status = OnShared([this](Fiber& fiber, share::SharedStore& shared) {
    // Guests are still served meanwhile.
    SaveRecallIndexes(fiber, Occasion::kClosing);
    return shared.Close(fiber);
  });
  if (state() != nullptr) vectors_->Stop();
  return status;
}

absl::StatusOr<std::unique_ptr<BlockingStore>> BlockingStore::Open(const std::string& directory,
                                                                   const BlockingOptions& options) {
  auto core = std::make_unique<Core>(options);
  RETURN_IF_ERROR(core->Open(directory));
  return StoreCore::Wrap(std::move(core));
}

std::unique_ptr<BlockingStore> StoreCore::Wrap(std::unique_ptr<StoreCore> core) {
  return std::unique_ptr<BlockingStore>(new BlockingStore(std::move(core)));
}

BlockingStore::BlockingStore(std::unique_ptr<StoreCore> core) : core_(std::move(core)) {}
BlockingStore::~BlockingStore() = default;

absl::StatusOr<WriteResult> BlockingStore::Write(Operation operation) {
  const Durability durability = operation.options.durability;
  std::vector<Operation> operations;
  operations.push_back(std::move(operation));
  return core_->Write(std::move(operations), std::nullopt, durability);
}
absl::StatusOr<WriteResult> BlockingStore::WriteBatch(std::vector<Operation> operations,
                                                      Durability durability, BatchMode mode) {
  return core_->Write(std::move(operations), mode, durability);
}
// An insert of nothing is answered once everything before it is durable.
absl::Status BlockingStore::Sync() { return Write(Operation()).status(); }

absl::StatusOr<WriteResult> BlockingStore::OnStore(
    std::function<absl::StatusOr<WriteResult>(Fiber&, Store&)> call) {
  bool has_written = true;
  auto result =
      core_->OnShared([&](Fiber& fiber, share::SharedStore& shared) -> absl::StatusOr<WriteResult> {
        if (shared.hosted() != nullptr) return call(fiber, *shared.hosted());
        share::GuestStore guest(core_->environment(), shared);
        RETURN_IF_ERROR(guest.Refresh(fiber));
        absl::StatusOr<WriteResult> called = call(fiber, guest);
        has_written = guest.has_written();
        return called;
      });
  if (has_written) NoteWritten();
  return result;
}

absl::Status BlockingStore::Retrying(absl::FunctionRef<absl::Status()> work) const {
  Attempt attempt;
  const absl::Cleanup leave = [&attempt, outer = std::exchange(current_attempt, &attempt)] {
    current_attempt = outer;
    if (attempt.has_written) NoteWritten();
  };
  for (;;) {
    absl::Status status = work();
    if (attempt.has_written) return status;
    RETURN_IF_ERROR(attempt.state_failure);
    if (status.ok() || !Is(status, ErrorCode::kHostChanged)) return status;
  }
}

absl::StatusOr<ReadStateRef> BlockingStore::Newest() const {
  if (ReadStateRef hosted = core_->state()) return hosted;
  return core_->OnShared(
      [](Fiber& fiber, share::SharedStore& shared) { return shared.Newest(fiber); });
}

ReadStateRef BlockingStore::state() const {
  absl::StatusOr<ReadStateRef> newest = Newest();
  if (newest.ok()) return *std::move(newest);
  if (current_attempt != nullptr) current_attempt->state_failure = newest.status();
  return core_->OnShared([](Fiber&, share::SharedStore& shared) { return shared.LostState(); });
}

bool BlockingStore::is_host() const { return core_->state() != nullptr; }

StoreStatus BlockingStore::status() const {
  return core_->OnShared([this](Fiber& fiber, share::SharedStore& shared) {
    if (shared.hosted() != nullptr) return shared.hosted()->status();
    share::GuestStore guest(core_->environment(), shared);
    StoreStatus unreachable;
    unreachable.health = guest.Refresh(fiber);
    unreachable.catalog = std::make_shared<const Catalog>();
    return unreachable.health.ok() ? guest.status() : unreachable;
  });
}

std::string BlockingStore::Metrics() const { return core_->Ask(share::GetMetrics()).value_or(""); }

absl::StatusOr<SyncReport> BlockingStore::SyncOnce(const SyncTarget& target) {
  if (target.missing != MissingAtHub::kRefuse)
    return WithConflicts(*this, core_->Ask(share::RunDecidedSync{target}));
  return WithConflicts(*this, core_->Ask(share::RunSync{target, false}));
}
absl::Status BlockingStore::StartSync(const SyncTarget& target) {
  return core_->OnShared(
      [&](Fiber& fiber, share::SharedStore& shared) { return shared.StartSync(fiber, target); });
}
bool BlockingStore::StopSync() {
  return core_->OnShared([](Fiber& fiber, share::SharedStore& shared) {
    const bool had_one = shared.StopSync();
    // The host has ended the sync when it answers. If it does not answer, it does not sync either.
    if (had_one) shared.Ask(fiber, share::Ping()).IgnoreError();
    return had_one;
  });
}
absl::StatusOr<SyncReport> BlockingStore::SyncProgress() const {
  return WithConflicts(*this, core_->Ask(share::GetSyncReport()));
}

VectorIndexes* BlockingStore::vectors() const { return core_->vectors(); }
int64_t BlockingStore::now_ms() const { return core_->now_ms(); }
std::chrono::steady_clock::time_point BlockingStore::steady_now() const {
  return core_->steady_now();
}

void BlockingStore::Read(absl::FunctionRef<void(Fiber&)> read) const { core_->Read(read); }
bool BlockingStore::WaitForChange(Sequence sequence, std::chrono::milliseconds wait) const {
  using std::chrono::milliseconds;
  while (!is_host()) {
    const milliseconds slice = std::clamp(wait, milliseconds(0), kGuestWaitSlice);
    const auto newest =
        core_->Ask(share::AwaitChange{sequence, static_cast<uint32_t>(slice.count())});
    if (newest.value_or(0) > sequence) return true;
    wait -= slice;
    if (!newest.ok() || wait <= milliseconds(0) || waits_ended()) return false;
  }
  return core_->WaitForChange(sequence, wait);
}
void BlockingStore::EndWaits() { core_->EndWaits(); }
bool BlockingStore::waits_ended() const { return core_->waits_ended(); }
absl::Status BlockingStore::Close() { return core_->Close(); }

}  // namespace lockstep::docs
