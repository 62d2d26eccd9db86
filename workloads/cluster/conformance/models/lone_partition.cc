#include "workloads/cluster/conformance/models/lone_partition.h"

#include "sim/failing_rows.h"

namespace lockstep::mixed {
namespace {

struct StampedEntry final : machine::ApplyContext {
  StampedEntry(machine::StoreTransaction& its_rows, ranges::Stamp its_stamp)
      : rows(its_rows), stamp(its_stamp) {}

  machine::StoreTransaction& store() override { return rows; }
  uint64_t index() const override { return static_cast<uint64_t>(stamp); }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return {stamp}; }
  void Publish(std::string /*event*/) override {}

  machine::StoreTransaction& rows;
  ranges::Stamp stamp;
};

}  // namespace

LonePartition::LonePartition(Script& script, ranges::Descriptor first)
    : script_(script), first_(std::move(first)) {
  Reload();
}

std::string LonePartition::FailEachRead(Attempt attempt) {
  // Long scans repeat themselves, so the stride grows.
  for (int good = 0;; good += 1 + good / 12) {
    const auto discarded = rows_->Begin();
    sim::FailingRows failing(*discarded, good);
    absl::StatusOr<std::string> result = attempt(failing);
    if (!failing.has_failed()) return script_.ValueOf(std::move(result));
    script_.Require(absl::IsUnavailable(result.status()), "a failed read fails the request");
  }
}

LonePartition::Result LonePartition::Apply(const ranges::internal::Command& command,
                                           ranges::Stamp time) {
  Fiber& fiber = script_.fiber();
  const std::string bytes = command.SerializeAsString();
  script_.NoteRequest("a partition's command", bytes);
  std::optional<std::string> of_twin;
  if (script_.Chance(10)) {
    of_twin = FailEachRead([&](machine::StoreTransaction& failing) -> absl::StatusOr<std::string> {
      ranges::PartitionMachine twin(first_);
      if (absl::Status loaded = twin.Load(fiber, failing); !loaded.ok()) return loaded;
      StampedEntry entry(failing, time);
      return twin.Apply(fiber, bytes, entry);
    });
  }
  auto batch = rows_->Begin();
  StampedEntry entry(*batch, time);
  const std::string result = script_.ValueOf(machine_.Apply(fiber, bytes, entry));
  script_.Require(of_twin.value_or(result) == result, "a restarted replica has the same result");
  script_.ExpectOk(rows_->Commit(fiber, std::move(batch)));
  return Parse<Result>(result);
}

ranges::internal::Answer LonePartition::Query(const ranges::internal::Query& query,
                                              const machine::StoreView* view) {
  const std::string bytes = query.SerializeAsString();
  script_.NoteRequest("a partition's query", bytes);
  const auto ask = [&](const machine::StoreView& of) {
    return machine_.Query(script_.fiber(), bytes, of);
  };
  if (view == nullptr && script_.Chance(5))
    return Parse<ranges::internal::Answer>(FailEachRead(ask));
  return Parse<ranges::internal::Answer>(
      script_.ValueOf(view != nullptr ? ask(*view) : ask(*rows_->Snapshot())));
}

LonePartition::Pages LonePartition::ReadAll(const ranges::Span& span, ranges::Stamp at,
                                            ranges::Stamp after) {
  ranges::internal::Query query;
  auto& read = *query.mutable_read();
  ranges::v1::KeyRange& rest = *read.mutable_range()->mutable_range();
  span.CopyTo(rest);
  read.set_stamp(at);
  read.set_changes_after(after);
  read.set_bytes_max(script_.OneOf<uint64_t>({1, 60, ranges::kPageBytesMax}));
  for (Pages pages;;) {
    const ranges::internal::Answer answer = Query(query);
    pages.code = answer.result().code();
    for (const auto& row : answer.result().rows())
      pages.found.push_back({row.key(), row.value(), row.stamp()});
    for (const auto& one : answer.changes()) {
      pages.found.push_back({one.key(), one.value(), one.stamp()});
      if (one.deleted()) pages.found.back().value.reset();
    }
    // A range deletion and the next version are one step.
    script_.Require(read.bytes_max() > 1 || answer.changes_size() <= 2, "a page keeps to its size");
    if (!answer.has_rest()) return pages;
    script_.Require(answer.rest().begin() > rest.begin() || answer.seen() > read.seen(),
                    "a page makes progress");
    rest = answer.rest();
    read.set_seen(answer.seen());
  }
}

void LonePartition::Reload() {
  script_.ExpectOk(machine_.CheckInvariants(script_.fiber(), *rows_->Snapshot()));
  script_.ExpectOk(machine_.Load(script_.fiber(), *rows_->Snapshot()));
}

std::unique_ptr<LonePartition> LonePartition::Copy() {
  auto copy = std::make_unique<LonePartition>(script_, first_);
  auto batch = copy->rows_->Begin();
  for (const auto column :
       {ranges::kVersions, ranges::kOpenRows, ranges::kRecords, machine::Column::kSystem}) {
    for (const machine::Row& row :
         script_.ValueOf(rows_->Snapshot()->ReadRows(script_.fiber(), column, "", SIZE_MAX)))
      batch->Put(column, row.key, row.value);
  }
  script_.ExpectOk(copy->rows_->Commit(script_.fiber(), std::move(batch)));
  return copy;
}

}  // namespace lockstep::mixed
