#include "docs-memory/share/session.h"

#include <algorithm>
#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::share {
namespace {

// A read runs on the store's loop, so a reply ends with the row that reaches this size.
constexpr limits::Tunable<size_t> kRowsReplyBytes{"share.reply_bytes", size_t{4} << 20, 1, 1024};
constexpr size_t kViewsMax = 100'000;

std::string EncodeOutcome(const absl::StatusOr<WriteResult>& outcome) {
  return outcome.ok() ? EncodeReply(*outcome) : EncodeReply(outcome.status());
}

// A guest searches these rows by bisection, and continues its scan from the last one.
void CheckScannedRows(const ScanRows& scan, const ScannedRows& scanned) {
  const std::vector<machine::Row>& rows = scanned.rows;
  CHECK(rows.empty() ? scanned.at_end : (rows.front().key < scan.key) == scan.is_backward)
      << "a scan starts on the wrong side of its key, or is empty before the end";
  const auto is_misordered = [&](const machine::Row& a, const machine::Row& b) {
    return scan.is_backward ? a.key <= b.key : a.key >= b.key;
  };
  CHECK(std::adjacent_find(rows.begin(), rows.end(), is_misordered) == rows.end())
      << "the rows of a scan are out of order";
}

}  // namespace

std::string Session::Answer(Fiber& fiber, Request request) {
  if (auto* const apply = std::get_if<ApplyWrite>(&request)) {
    absl::StatusOr<std::string> encoded = Write(fiber, std::move(apply->write));
    return encoded.ok() ? *std::move(encoded) : EncodeReply(encoded.status());
  }
  const absl::StatusOr<Reply> reply = std::visit(
      [&]<typename T>(const T& one) -> absl::StatusOr<Reply> {
        if constexpr (std::is_same_v<T, Ping> || std::is_same_v<T, Cancel> ||
                      std::is_same_v<T, Unpin> || std::is_same_v<T, ApplyWrite>) {
          return Reply(Done());
        } else {
          return Run(fiber, one);
        }
      },
      request);
  return reply.ok() ? EncodeReply(*reply) : EncodeReply(reply.status());
}

absl::StatusOr<std::string> Session::Write(Fiber& fiber, ForwardedWrite write) {
  for (Operation& operation : write.operations) {
    operation.options.is_bookkeeping = operation.index == kBookkeepingMark;
    if (operation.kind == Operation::Kind::kReplace && operation.documents.size() != 1)
      return Error(ErrorCode::kBatch, "", "", "a replacement needs exactly one document");
  }
  const bool is_retry = write.is_retry;
  absl::StatusOr<std::string> encoded = store_.WriteOnce(fiber, std::move(write), EncodeOutcome);
  if (encoded.ok() || !is_retry || Is(encoded.status(), ErrorCode::kOutcomeUnknown)) return encoded;
  // This host refuses writes, but the one before may have applied it.
  return Error(ErrorCode::kOutcomeUnknown, "", "",
               "the store changed its host during the write, and then: " +
                   std::string(encoded.status().message()));
}

// Guests outlive the host, so they must not see what its death could undo.
absl::StatusOr<Reply> Session::Run(Fiber& fiber, const Pin& pin) {
  ASSIGN_OR_RETURN(ReadStateRef state, store_.DurableState(fiber));
  if (pin.known == state->state.sequence) return Reply(Pinned());
  if (views_.size() >= kViewsMax)
    return Error(ErrorCode::kCursor, "", "", "this handle has 100000 open cursors: close some");
  if (std::exchange(catalog_, state->catalog) != state->catalog) ++catalog_version_;
  views_[pin.view] = state;
  return Reply(Pinned{state->state, catalog_version_});
}

absl::StatusOr<ReadStateRef> Session::ViewOf(uint64_t view) const {
  const auto found = views_.find(view);
  if (found == views_.end())
    return absl::InvalidArgumentError("a read of a view that is not pinned");
  return found->second;
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const GetRows& get) {
  ASSIGN_OR_RETURN(const ReadStateRef state, ViewOf(get.view));
  GetRows::Reply values;
  size_t bytes = 0;
  for (const std::string& key : get.keys) {
    ASSIGN_OR_RETURN(std::optional<std::string> value, state->view->Get(fiber, get.column, key));
    bytes += key.size() + (value ? value->size() : 0);
    values.push_back(std::move(value));
    if (bytes >= kRowsReplyBytes()) break;
  }
  return Reply(std::move(values));
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const ScanRows& scan) {
  using machine::Iterator;
  ASSIGN_OR_RETURN(const ReadStateRef state, ViewOf(scan.view));
  const auto seek = scan.is_backward ? &Iterator::SeekBefore : &Iterator::Seek;
  const auto step = scan.is_backward ? &Iterator::Previous : &Iterator::Next;
  const std::unique_ptr<Iterator> row = state->view->NewIterator(scan.column);
  ScannedRows scanned;
  size_t bytes = 0;
  for (std::invoke(seek, row, fiber, scan.key); row->Valid(); std::invoke(step, row, fiber)) {
    scanned.rows.push_back({std::string(row->key()), std::string(row->value())});
    bytes += row->key().size() + row->value().size();
    if (bytes >= std::min<size_t>(scan.bytes, kRowsReplyBytes())) break;
  }
  // Damage behind the first row is reported only if the guest reads that far.
  if (scanned.rows.empty()) RETURN_IF_ERROR(row->status());
  scanned.at_end = !row->Valid() && row->status().ok();
  if (base::AreCostlyChecksOn()) CheckScannedRows(scan, scanned);
  return Reply(std::move(scanned));
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const SearchVectors& search) {
  ASSIGN_OR_RETURN(const ReadStateRef state, ViewOf(search.view));
  const CollectionInfo* const collection = state->catalog->Find(search.collection);
  if (vectors_ == nullptr || collection == nullptr) return Reply(SearchVectors::Reply());
  const std::optional<IndexDefinition> flat = FlatIndexNamed(search.index);
  const IndexDefinition* const index = flat ? &*flat : collection->Index(search.index);
  if (index == nullptr || !index->vector_metric) return Reply(SearchVectors::Reply());
  const VectorQuery query{*state, *collection, *index, search.vector, search.count, search.breadth};
  ASSIGN_OR_RETURN(SearchVectors::Reply candidates,
                   flat ? vectors_->SearchExactly(fiber, query) : vectors_->Search(fiber, query));
  return Reply(std::move(candidates));
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const AwaitChange& wait) {
  const MonoTime deadline = fiber.now() + Milliseconds(wait.wait_ms);
  store_.WaitForChange(fiber, wait.after, deadline);
  // A failed store ends waits at once, and the guest would spin.
  if (store_.state()->state.sequence <= wait.after) fiber.SleepUntil(deadline);
  ASSIGN_OR_RETURN(const ReadStateRef state, store_.DurableState(fiber));
  return Reply(state->state.sequence);
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const RunSync& sync) {
  if (sync.is_live) return Reply(sync_.Live(fiber, sync.target));
  ASSIGN_OR_RETURN(SyncReport report, sync_.Once(fiber, sync.target));
  return Reply(std::move(report));
}

absl::StatusOr<Reply> Session::Run(Fiber& fiber, const RunDecidedSync& sync) {
  return Run(fiber, RunSync{sync.target, false});
}

absl::StatusOr<Reply> Session::Run(Fiber&, const GetStatus&) { return Reply(store_.status()); }
absl::StatusOr<Reply> Session::Run(Fiber& fiber, const GetMetrics&) {
  return Reply(sync_.Metrics(fiber));
}
absl::StatusOr<Reply> Session::Run(Fiber&, const GetSyncReport&) { return Reply(sync_.report()); }

}  // namespace lockstep::docs::share
