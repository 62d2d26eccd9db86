#include "docs-memory/vector/index_keeper.h"

#include <algorithm>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/vector/vector_platform.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::docs {
namespace {

// A graph is saved when it has grown by this part. What is not saved is added again after loading.
constexpr size_t kSaveShareRunning = 10;
constexpr size_t kSaveShareClosing = 1000;
constexpr limits::Tunable<size_t> kSaveNodesMin{"vector.save_nodes", 1000, 1, 8};

}  // namespace

IndexKeeper::IndexKeeper(uint32_t collection, IndexDefinition definition,
                         const std::function<ReadStateRef()>& newest, const GraphFiles& files)
    : collection_(collection),
      definition_(std::move(definition)),
      newest_(newest),
      files_(files),
      thread_(files.platform().NewThread()) {
  thread_->Start(std::bind_front(&IndexKeeper::RunThread, this));
}

IndexKeeper::~IndexKeeper() { Stop(); }

void IndexKeeper::OnState(const ReadState& state) {
  const IndexDefinition* const current =
      state.catalog->Find(collection_)->Index(definition_.options.name);
  const std::lock_guard lock(mutex_);
  if (current == nullptr || current->id != definition_.id) stop_.request_stop();
  has_new_state_ = true;
  thread_->Wake();
}

void IndexKeeper::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stop_.request_stop();
    thread_->Wake();
  }
  thread_->Join();
}

std::shared_ptr<VectorIndex> IndexKeeper::index() const {
  const std::lock_guard lock(mutex_);
  return index_;
}

absl::StatusOr<bool> IndexKeeper::WaitFor(Sequence sequence, std::chrono::milliseconds wait) {
  std::unique_lock lock(mutex_);
  thread_->Wait(lock, wait, [&] { return followed_ >= sequence || !end_.ok(); });
  RETURN_IF_ERROR(end_);
  return followed_ >= sequence;
}

void IndexKeeper::RunThread(Fiber& fiber) {
  absl::Status end;
  try {
    end = Keep(fiber);
  } catch (const std::exception& error) {
    end = absl::ResourceExhaustedError(
        absl::StrCat("vector index ", definition_.options.name, ": ", error.what()));
  }
  CHECK(!end.ok());
  // Freed after the lock is released: the store's writer waits for the lock.
  const std::shared_ptr<VectorIndex> last = index();
  const std::lock_guard lock(mutex_);
  index_.reset();
  end_ = end;
  thread_->Wake();
}

// Never returns OK.
absl::Status IndexKeeper::Keep(Fiber& fiber) {
  RETURN_IF_ERROR(Replace(fiber, files_.Read(definition_.id)));
  while (WaitForState()) {
    const absl::Status followed = Follow(fiber);
    if (absl::IsCancelled(followed)) break;
    if (Is(followed, ErrorCode::kHistoryTruncated)) {
      SaveIfGrown(*index(), nodes_saved_ / kSaveShareClosing);
      RETURN_IF_ERROR(Replace(fiber, index()->Save()));
      continue;
    }
    RETURN_IF_ERROR(followed);
    if (index()->is_worn()) RETURN_IF_ERROR(Replace(fiber, ""));
    SaveIfGrown(*index(), std::max(kSaveNodesMin(), nodes_saved_ / kSaveShareRunning));
  }
  SaveIfGrown(*index(), nodes_saved_ / kSaveShareClosing);
  return absl::CancelledError("the vector index was stopped");
}

// The old index, if there is one, answers until the new one is ready.
absl::Status IndexKeeper::Replace(Fiber& fiber, std::string saved) {
  const ReadStateRef state = newest_();
  auto fresh = std::make_shared<VectorIndex>(collection_, definition_);
  RETURN_IF_ERROR(fresh->Restore(fiber, *state, std::exchange(saved, {}), stop_.get_token()));
  nodes_saved_ = fresh->nodes();
  const absl::Status built = fresh->Build(fiber, *state, stop_.get_token(), [&] {
    ++documents_added_;
    // A process that is killed keeps at least half of its work.
    SaveIfGrown(*fresh, std::max(kSaveNodesMin(), nodes_saved_));
  });
  SaveIfGrown(*fresh, nodes_saved_ / kSaveShareClosing);
  RETURN_IF_ERROR(built);
  const std::lock_guard lock(mutex_);
  index_.swap(fresh);
  followed_ = state->state.sequence;
  thread_->Wake();
  return absl::OkStatus();
}

absl::Status IndexKeeper::Follow(Fiber& fiber) {
  const ReadStateRef state = newest_();
  RETURN_IF_ERROR(index()->CatchUp(fiber, *state, stop_.get_token()));
  const std::lock_guard lock(mutex_);
  followed_ = state->state.sequence;
  thread_->Wake();
  return absl::OkStatus();
}

// False: the thread shall end.
bool IndexKeeper::WaitForState() {
  std::unique_lock lock(mutex_);
  thread_->Wait(lock, std::nullopt, [&] { return has_new_state_ || stop_.stop_requested(); });
  has_new_state_ = false;
  return !stop_.stop_requested();
}

void IndexKeeper::SaveIfGrown(const VectorIndex& index, size_t nodes_min) {
  if (index.nodes() <= nodes_saved_ + nodes_min) return;
  // A full disk must not stop searches; the next process builds what is not saved.
  files_.Write(definition_.id, index.Save()).IgnoreError();
  nodes_saved_ = index.nodes();
}

}  // namespace lockstep::docs
