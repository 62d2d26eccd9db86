#include "workloads/documents/share_workload.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/resuming_cursor.h"
#include "docs-memory/store/collection.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::docs {
namespace {

constexpr char kCounters[] = "counters";
constexpr size_t kCounterPaddingBytes = 600;  // a scan needs several batches

int64_t NumberIn(const Document& document, std::string_view name) {
  const auto field = document.Find(name);
  return field ? field->int64() : -1;
}

absl::Status CheckCounter(const char* reader, int64_t id, int64_t value, int64_t low,
                          int64_t high) {
  if (value >= low && value <= high) return absl::OkStatus();
  return absl::InternalError(absl::StrCat(reader, ": counter ", id, " is too ",
                                          value < low ? "low" : "high", ": ", value, ", expected ",
                                          low, " to ", high));
}

}  // namespace

void ShareWorkload::Pause(Fiber& fiber, Duration longest) {
  fiber.SleepFor(
      Nanoseconds(1 + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(longest.count())))));
}

absl::Status ShareWorkload::Excuse(Fiber& fiber, const absl::Status& status, MonoTime began) const {
  const bool is_timeout =
      Is(status, ErrorCode::kStoreInUse) || Is(status, ErrorCode::kOutcomeUnknown);
  return sim::Exempts(is_timeout && fiber.now() - began >= patience_ && WasDisturbed(began),
                      {"exemption.share_timeout"})
             ? absl::OkStatus()
             : status;
}

absl::Status ShareWorkload::Increment(Fiber& fiber, share::SharedStore& store) {
  for (;;) RETURN_IF_ERROR(IncrementOne(fiber, store));
}

// Gives up its counter at the first timeout.
absl::Status ShareWorkload::IncrementOne(Fiber& fiber, share::SharedStore& store) {
  const size_t at = acknowledged_.size();
  const auto id = static_cast<int64_t>(at);
  acknowledged_.push_back(0);
  WriteOptions options;
  options.upsert = true;
  options.pick.returns = PickOptions::Returns::kAfter;
  const Document update{{"$inc", Document{{"n", int64_t{1}}}},
                        {"$set", Document{{"padding", std::string(kCounterPaddingBytes, 'x')}}}};
  const Operation increment = UpdateOp(kCounters, {{"_id", id}}, update, false, options);
  for (;; Pause(fiber, Milliseconds(20))) {
    const MonoTime began = fiber.now();
    const auto result = store.Write(fiber, {increment}, std::nullopt, Durability::kSync);
    if (Is(result.status(), ErrorCode::kOutcomeUnknown)) marks::Reach({"share.outcome_unknown"});
    if (!result.ok()) return Excuse(fiber, result.status(), began);
    marks::Reach({"docs.written"});
    const int64_t expected = ++acknowledged_[at];
    RETURN_IF_ERROR(CheckCounter("write", id, NumberIn(result->document.value_or(Document()), "n"),
                                 expected, expected));
  }
}

absl::Status ShareWorkload::Scribble(Fiber& fiber, share::SharedStore& store) {
  for (;; Pause(fiber, Milliseconds(4))) {
    if (store.hosted() == nullptr) continue;
    const Operation insert =
        InsertOp("scribbles", {Document()}, {.durability = Durability::kAsync});
    RETURN_IF_ERROR(store.Write(fiber, {insert}, std::nullopt, Durability::kAsync).status());
  }
}

absl::Status ShareWorkload::Scan(Fiber& fiber, share::SharedStore& store) {
  for (;; Pause(fiber, Milliseconds(20))) {
    const MonoTime began = fiber.now();
    RETURN_IF_ERROR(Excuse(fiber, ScanOnce(fiber, store), began));
  }
}

absl::Status ShareWorkload::ScanOnce(Fiber& fiber, share::SharedStore& store) {
  const std::vector<int64_t> before = acknowledged_;
  std::vector<int64_t> at_first_document;
  std::map<int64_t, int64_t> values;
  const auto newest = [&](Fiber& reading) {
    if (!values.empty()) marks::Reach({"share.cursor_resumed"});
    return store.Newest(reading);
  };
  ASSIGN_OR_RETURN(auto cursor, share::ResumingCursor::Open(fiber, newest, {kCounters, {}, {}}));
  for (;; Pause(fiber, Milliseconds(2))) {
    ASSIGN_OR_RETURN(const auto found, cursor.Next(fiber));
    if (values.empty()) at_first_document = acknowledged_;
    if (!found) break;
    if (!values.emplace(NumberIn(found->document, "_id"), NumberIn(found->document, "n")).second)
      return absl::InternalError("cursor: a counter came twice");
  }
  for (size_t at = 0; at < acknowledged_.size(); ++at) {
    const auto id = static_cast<int64_t>(at);
    RETURN_IF_ERROR(CheckCounter("cursor", id, values[id], at < before.size() ? before[at] : 0,
                                 at < at_first_document.size() ? at_first_document[at] + 1 : 0));
  }
  return absl::OkStatus();
}

absl::Status ShareWorkload::Follow(Fiber& fiber, share::SharedStore& store) {
  Sequence after = seen_by_guests_.empty() ? 0 : seen_by_guests_.rbegin()->first;
  std::map<int64_t, int64_t> values;
  for (;; Pause(fiber, Milliseconds(2))) {
    const MonoTime began = fiber.now();
    const absl::Status status = CatchUp(fiber, store, after, values);
    if (!sim::Exempts(Is(status, ErrorCode::kHostChanged) && WasDisturbed(began),
                      {"exemption.share_host_changed"}))
      RETURN_IF_ERROR(Excuse(fiber, status, began));
  }
}

absl::Status ShareWorkload::CatchUp(Fiber& fiber, share::SharedStore& store, Sequence& after,
                                    std::map<int64_t, int64_t>& values) {
  RETURN_IF_ERROR(store.Ask(fiber, share::AwaitChange{after, 50}).status());
  ASSIGN_OR_RETURN(const ReadStateRef state, store.Newest(fiber));
  const bool is_guest = store.hosted() == nullptr;
  if (state->state.sequence < after) return absl::InternalError("watch: a change was undone");
  // The newest change is the one that a crash would undo.
  if (is_guest) seen_by_guests_.emplace(state->state.sequence, state->state.last_rev);
  for (;;) {
    ASSIGN_OR_RETURN(const auto change, NextChange(fiber, *state, {kCounters}, &after));
    if (!change) return absl::OkStatus();
    marks::Reach({"share.change_watched"});
    const int64_t id = NumberIn(change->document, "_id");
    const int64_t value = NumberIn(change->document, "n");
    const int64_t expected = ++values.try_emplace(id, value - 1).first->second;
    RETURN_IF_ERROR(CheckCounter("watch", id, value, expected, expected));
  }
}

absl::Status ShareWorkload::Verify(Fiber& fiber, share::SharedStore& store) {
  RETURN_IF_ERROR(ScanOnce(fiber, store));
  ASSIGN_OR_RETURN(const ReadStateRef state, store.Newest(fiber));
  seen_by_guests_.erase(0);
  for (const auto& [sequence, rev] : seen_by_guests_) {
    ASSIGN_OR_RETURN(const auto row,
                     state->view->Get(fiber, machine::Column::kHistory, OplogKey(sequence)));
    const auto change = DecodeOplogRow(row.value_or(""));
    if (!change.ok() || change->rev != rev)
      return absl::InternalError(
          absl::StrCat("a guest saw change ", sequence, ", which was undone"));
  }
  return VerifyStore(fiber, *state);
}

}  // namespace lockstep::docs
