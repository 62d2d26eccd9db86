// WatchedStore: a store as its syncer sees it. Prints what is written; each access is a step.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_WATCHED_STORE_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_WATCHED_STORE_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/store/receipts.h"
#include "docs-memory/store/store.h"
#include "tests/docs-memory/sync/dialogue/hooked_rows.h"
#include "tests/docs-memory/sync/dialogue/script.h"

namespace lockstep::docs::dialogue {

class WatchedStore final : public Store {
 public:
  WatchedStore(Script& script, Store& inner) : script_(script), inner_(inner) {}

  absl::StatusOr<WriteResult> Write(Fiber& fiber, Operation operation) override {
    RETURN_IF_ERROR(script_.Step(fiber, operation.sync_input ? "take" : "write"));
    if (operation.sync_input) script_.Print(Describe(*operation.sync_input));
    return inner_.Write(fiber, std::move(operation));
  }
  absl::Status Sync(Fiber& fiber) override {
    RETURN_IF_ERROR(script_.Step(fiber, "flush"));
    return inner_.Sync(fiber);
  }
  const ReadStateRef& state() const override {
    if (std::exchange(source_, inner_.state()) == inner_.state()) return hooked_;
    ReadState copy = *source_;
    copy.view = std::make_shared<HookedRows>(
        *source_->view,
        [this, kept_alive = source_](Fiber& fiber) { return script_.Step(fiber, "read"); });
    return hooked_ = std::make_shared<const ReadState>(std::move(copy));
  }
  void WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) override {
    inner_.WaitForChange(fiber, sequence, deadline);
  }
  int64_t now_ms() const override { return inner_.now_ms(); }
  StoreStatus status() const override { return inner_.status(); }
  runtime::Environment& environment() override { return inner_.environment(); }

  absl::StatusOr<WriteResult> WriteBatch(Fiber&, std::vector<Operation>, Durability,
                                         BatchMode) override {
    return Unused();
  }
  absl::StatusOr<std::string> WriteOnce(Fiber&, ForwardedWrite, OutcomeEncoder) override {
    return Unused();
  }
  absl::Status ExpireReceipts(Fiber&, int64_t) override { return Unused(); }
  absl::StatusOr<ReadStateRef> DurableState(Fiber&) override { return Unused(); }
  absl::Status RenewLog(Fiber&) override { return Unused(); }
  absl::Status Close(Fiber&) override { return Unused(); }

 private:
  static absl::Status Unused() { return absl::UnimplementedError("a syncer needs none of this"); }

  static std::string Describe(const SyncInput& input) {
    std::string text = "store takes";
    for (const PulledDocument& one : input.documents) {
      absl::StrAppend(&text, one.kind == PulledDocument::Kind::kRemove ? " remove=" : " state=",
                      ToText(one.id));
      for (const uint64_t number : one.dropped) absl::StrAppend(&text, " drop=", number);
      if (!one.lost.empty()) absl::StrAppend(&text, " requeue=", one.lost.size());
    }
    for (const SyncRejection& one : input.rejections)
      absl::StrAppend(&text, " ", one.code, "=", one.number);
    if (const auto& progress = input.progress) {
      absl::StrAppend(&text, " checkpoint=#", absl::Hex(progress->epoch), ".", progress->checkpoint,
                      progress->reconciling ? " reconciling" : "");
      if (progress->clock_offset_ms != 0)
        absl::StrAppend(&text, " offset=", progress->clock_offset_ms);
    }
    return input.shared_catalog ? text + " catalog" : text;
  }

  Script& script_;
  Store& inner_;
  mutable ReadStateRef source_;
  mutable ReadStateRef hooked_;
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_WATCHED_STORE_H_
