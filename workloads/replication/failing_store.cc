#include "workloads/replication/failing_store.h"

#include <utility>

#include "absl/strings/match.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/machine/unlisted_files.h"
#include "framework/store/memory_store.h"

namespace lockstep::replication {
namespace {

using machine::Column;

class FailedIterator final : public machine::Iterator {
  void Seek(Fiber&, std::string_view) override {}
  void SeekBefore(Fiber&, std::string_view) override {}
  void Next(Fiber&) override {}
  void Previous(Fiber&) override {}
  bool Valid() const override { return false; }
  std::string_view key() const override { return {}; }
  std::string_view value() const override { return {}; }
  absl::Status status() const override { return absl::UnavailableError("injected"); }
};

template <typename View>
struct CountedReads : View {
  CountedReads(std::unique_ptr<View> view, Countdown& calls)
      : below(std::move(view)), countdown(calls) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, Column column,
                                                 std::string_view key) const override {
    RETURN_IF_ERROR(countdown.Count());
    return below->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
    if (!countdown.Count().ok()) return std::make_unique<FailedIterator>();
    return below->NewIterator(column);
  }

  std::unique_ptr<View> below;
  Countdown& countdown;
};

struct CountedTransaction final : CountedReads<machine::StoreTransaction> {
  using CountedReads::CountedReads;

  void Put(Column column, std::string_view key, std::string_view value) override {
    below->Put(column, key, value);
  }
  void Delete(Column column, std::string_view key) override { below->Delete(column, key); }
  void DeleteRange(Column column, std::string_view begin, std::string_view end) override {
    below->DeleteRange(column, begin, end);
  }
};

class CountedGroup final : public machine::GroupStore {
 public:
  CountedGroup(std::unique_ptr<GroupStore> below, Countdown& countdown)
      : below_(std::move(below)), countdown_(countdown) {}

  std::unique_ptr<machine::StoreView> Snapshot() override {
    return std::make_unique<CountedReads<machine::StoreView>>(below_->Snapshot(), countdown_);
  }
  std::unique_ptr<machine::StoreTransaction> Begin() override {
    return std::make_unique<CountedTransaction>(below_->Begin(), countdown_);
  }
  absl::Status Commit(Fiber& fiber,
                      std::unique_ptr<machine::StoreTransaction>&& transaction) override {
    RETURN_IF_ERROR(countdown_.Count());
    RETURN_IF_ERROR(
        below_->Commit(fiber, std::move(dynamic_cast<CountedTransaction&>(*transaction).below)));
    transaction.reset();
    return absl::OkStatus();
  }
  absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber& fiber,
                                                        std::string_view key) override {
    RETURN_IF_ERROR(countdown_.Count());
    return below_->GetFlushed(fiber, key);
  }
  absl::Status Clear(Fiber& fiber) override {
    RETURN_IF_ERROR(countdown_.Count());
    return below_->Clear(fiber);
  }
  absl::Status SetRowPrefix(GroupId prefix) override {
    RETURN_IF_ERROR(countdown_.Count());
    return below_->SetRowPrefix(prefix);
  }

 private:
  const std::unique_ptr<GroupStore> below_;
  Countdown& countdown_;
};

class CountedStore final : public machine::OrderedStore, public machine::UnlistedFiles {
 public:
  CountedStore(std::unique_ptr<OrderedStore> below, Countdown& countdown)
      : below_(std::move(below)), countdown_(countdown) {}

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override {
    return std::make_unique<CountedGroup>(below_->Group(group), countdown_);
  }
  absl::Status StartFlush() override {
    RETURN_IF_ERROR(countdown_.Count());
    return below_->StartFlush();
  }
  absl::Status Flush(Fiber& fiber) override {
    RETURN_IF_ERROR(countdown_.Count());
    return below_->Flush(fiber);
  }
  absl::Status StartCompaction() override { return below_->StartCompaction(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return below_->VerifyNextFile(fiber, after);
  }
  absl::Status ReadAgain(Fiber& fiber) override { return below_->ReadAgain(fiber); }
  absl::StatusOr<bool> HasUnlistedFiles() const override {
    return machine::StoreHasUnlistedFiles(*below_);
  }
  uint64_t DiskBytes() const override { return below_->DiskBytes(); }
  absl::Status health() const override { return below_->health(); }

 private:
  const std::unique_ptr<OrderedStore> below_;
  Countdown& countdown_;
};

absl::Status CopyRows(Fiber& fiber, const machine::StoreView& from, machine::GroupStore& to) {
  auto transaction = to.Begin();
  for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
    ASSIGN_OR_RETURN(const auto rows, from.ReadRows(fiber, Column{column}, "", SIZE_MAX));
    for (const machine::Row& row : rows) transaction->Put(Column{column}, row.key, row.value);
  }
  return to.Commit(fiber, std::move(transaction));
}

}  // namespace

std::unique_ptr<machine::OrderedStore> WithFailure(std::unique_ptr<machine::OrderedStore> store,
                                                   Countdown& countdown) {
  return std::make_unique<CountedStore>(std::move(store), countdown);
}

absl::Status CheckFailedStoreCalls(
    Fiber& fiber, const std::vector<machine::GroupStore*>& stores, uint64_t seed,
    absl::FunctionRef<absl::Status(const std::vector<machine::GroupStore*>& copies)> work) {
  base::SequentialRandom random(seed);
  for (uint64_t good = random.Below(8);; good += 1 + random.Below(8 + 2 * good)) {
    Countdown calls;
    const auto whole = WithFailure(std::make_unique<store::MemoryStore>(), calls);
    std::vector<std::unique_ptr<machine::GroupStore>> owned;
    std::vector<machine::GroupStore*> copies;
    for (machine::GroupStore* const original : stores) {
      copies.push_back(owned.emplace_back(whole->Group(GroupId(owned.size() + 1))).get());
      RETURN_IF_ERROR(CopyRows(fiber, *original->Snapshot(), *copies.back()));
    }
    calls.good_calls = static_cast<int64_t>(good);
    const absl::Status status = work(copies);
    if (!calls.has_failed()) return absl::OkStatus();
    if (!absl::StrContains(status.message(), "injected"))
      return absl::InternalError("a failed call of the store ends with " + status.ToString());
  }
}

}  // namespace lockstep::replication
