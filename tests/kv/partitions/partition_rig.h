// A partition's state machine on a store in memory, with one batch for each command.
#ifndef LOCKSTEP_TESTS_KV_PARTITIONS_PARTITION_RIG_H_
#define LOCKSTEP_TESTS_KV_PARTITIONS_PARTITION_RIG_H_

#include <memory>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/store/memory_store.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/partition_machine.h"

namespace lockstep::ranges {

class PartitionRig final : private machine::ApplyContext {
 public:
  PartitionRig(Fiber& fiber, Span range) : fiber_(fiber), descriptor_{std::move(range)} {
    Restart();
  }

  // Forgets all that is not in the rows.
  void Restart() {
    machine_ = std::make_unique<PartitionMachine>(descriptor_);
    CHECK_OK(machine_->Load(fiber_, *group_->Snapshot()));
  }

  // At the next stamp. Checks the invariants afterwards.
  internal::Result Apply(std::string_view command) {
    ++now_;
    ++index_;
    transaction_ = group_->Begin();
    const auto bytes = machine_->Apply(fiber_, command, *this);
    CHECK_OK(bytes.status());
    CHECK_OK(group_->Commit(fiber_, std::move(transaction_)));
    CHECK_OK(machine_->CheckInvariants(fiber_, *group_->Snapshot()));
    internal::Result result;
    CHECK(result.ParseFromString(*bytes));
    return result;
  }

  internal::Answer Ask(std::string_view query) {
    const auto bytes = machine_->Query(fiber_, query, *group_->Snapshot());
    CHECK_OK(bytes.status());
    internal::Answer answer;
    CHECK(answer.ParseFromString(*bytes));
    return answer;
  }

  size_t CountRows(machine::Column column) const {
    const auto view = group_->Snapshot();
    const auto rows = view->NewIterator(column);
    size_t count = 0;
    for (rows->Seek(fiber_, ""); rows->Valid(); rows->Next(fiber_)) ++count;
    return count;
  }

  machine::GroupStore& rows() { return *group_; }
  Stamp now() const { return now_; }
  void Pass(Duration time) { now_ += time.count(); }

 private:
  machine::StoreTransaction& store() override { return *transaction_; }
  uint64_t index() const override { return index_; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return WallTime{now_}; }
  void Publish(std::string /*event*/) override {}

  Fiber& fiber_;
  const Descriptor descriptor_;
  store::MemoryStore whole_;
  std::unique_ptr<machine::GroupStore> group_ = whole_.Group(GroupId(3));
  std::unique_ptr<machine::StoreTransaction> transaction_;
  std::unique_ptr<PartitionMachine> machine_;
  Stamp now_ = 1000;
  uint64_t index_ = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_TESTS_KV_PARTITIONS_PARTITION_RIG_H_
