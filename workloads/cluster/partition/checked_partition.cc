#include "workloads/cluster/partition/checked_partition.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/failing_rows.h"

namespace lockstep::system {
namespace {

class EntryAt final : public machine::ApplyContext {
 public:
  EntryAt(machine::StoreTransaction& rows, const ranges::Head& head) : rows_(rows), head_(head) {}

  machine::StoreTransaction& store() override { return rows_; }
  uint64_t index() const override { return head_.index; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return {head_.time}; }
  void Publish(std::string /*event*/) override {}

 private:
  machine::StoreTransaction& rows_;
  const ranges::Head& head_;
};

absl::Status Differs(const google::protobuf::MessageLite& request,
                     const google::protobuf::MessageLite& expected, const std::string& actual) {
  return absl::InternalError(
      absl::StrCat("a partition differs from its model: ", ShowMessage(request), " gives ",
                   absl::CHexEscape(actual), ", not ", ShowMessage(expected)));
}

}  // namespace

std::string ShowMessage(const google::protobuf::MessageLite& message) {
  return absl::StrCat(message.GetTypeName(), " '",
                      absl::CHexEscape(message.SerializeAsString().substr(0, 200)), "'");
}

CheckedPartition::CheckedPartition(Fiber& fiber, const ranges::Descriptor& descriptor)
    : fiber_(fiber), descriptor_(descriptor), model_(descriptor) {
  CHECK_OK(machine_.Load(fiber_, *rows_->Snapshot()));
}

absl::StatusOr<ranges::internal::Result> CheckedPartition::Apply(
    const ranges::internal::Command& command, ranges::Stamp time, const std::string& junk) {
  if (batch_ == nullptr) {
    batch_ = rows_->Begin();
    before_batch_ = model_;
  }
  const std::string bytes = command.SerializeAsString() + junk;
  auto expected =
      model_.Apply(junk.empty() ? command : ranges::internal::Command::default_instance(), time);
  EntryAt entry(*batch_, model_.head());
  ASSIGN_OR_RETURN(const std::string actual, machine_.Apply(fiber_, bytes, entry));
  if (actual != expected.SerializeAsString()) return Differs(command, expected, actual);
  return expected;
}

absl::Status CheckedPartition::EndBatch() {
  before_batch_.reset();
  return batch_ == nullptr ? absl::OkStatus()
                           : rows_->Commit(fiber_, std::exchange(batch_, nullptr));
}

absl::StatusOr<ranges::internal::Answer> CheckedPartition::Query(
    const ranges::internal::Query& query) {
  ASSIGN_OR_RETURN(const std::string actual,
                   machine_.Query(fiber_, query.SerializeAsString(), *rows_->Snapshot()));
  ranges::internal::Answer answer;
  CHECK(answer.ParseFromString(actual));
  const bool reads_behind = (query.has_read() || query.has_validate()) && before_batch_;
  const PartitionModel& visible = reads_behind ? *before_batch_ : model_;
  const auto expected = visible.Query(query);
  if (query.has_garbage() || actual == expected.SerializeAsString()) return answer;
  // It may name any of several locks.
  if (expected.result().code() == ranges::internal::Result::LOCKED &&
      query.read().keys_size() > 1) {
    ranges::internal::Query narrow = query;
    narrow.mutable_read()->clear_keys();
    narrow.mutable_read()->add_keys(answer.result().key());
    if (actual == visible.Query(narrow).SerializeAsString()) return answer;
  }
  // Deleted keys that it has seen before do not count, so a page may reach further.
  if (expected.has_rest()) {
    PartitionModel further = visible;
    for (size_t more = visible.RowKeys(ranges::kVersions).size(); more > 0; --more) {
      ++further.keys_per_read;
      if (actual == further.Query(query).SerializeAsString()) return answer;
    }
  }
  // A reader may already wait for a lock of the open batch.
  if (reads_behind && answer.result().code() == ranges::internal::Result::LOCKED &&
      model_.prepared().contains(answer.result().other())) {
    return answer;
  }
  return Differs(query, expected, actual);
}

absl::Status CheckedPartition::Reload() {
  RETURN_IF_ERROR(EndBatch());
  const auto view = rows_->Snapshot();
  for (const machine::Column column : {ranges::kVersions, ranges::kOpenRows, ranges::kRecords}) {
    ASSIGN_OR_RETURN(const auto stored, view->ReadRows(fiber_, column, "", SIZE_MAX));
    if (std::ranges::equal(stored, model_.RowKeys(column), {}, &machine::Row::key)) continue;
    return absl::InternalError(absl::StrCat("a partition has other rows than its model: column ",
                                            static_cast<int>(column)));
  }
  // After the first command, only the stored descriptor counts.
  ASSIGN_OR_RETURN(const auto state, ranges::PartitionMachine({}).StateOf(fiber_, *view));
  if (state.head != model_.head() || (state.head.index > 0 && state.descriptor != descriptor_)) {
    return absl::InternalError("a partition has stored a wrong head or descriptor");
  }
  RETURN_IF_ERROR(machine_.CheckInvariants(fiber_, *view));
  return machine_.Load(fiber_, *view);
}

absl::Status CheckedPartition::CheckFailedRead(const ranges::internal::Command& command,
                                               const ranges::internal::Query& query,
                                               int good_reads) {
  RETURN_IF_ERROR(EndBatch());
  const auto check = [&](const char* name, int reads,
                         absl::FunctionRef<bool(sim::FailingRows&)> works) {
    const auto discarded = rows_->Begin();
    sim::FailingRows failing(*discarded, reads);
    const bool has_worked = works(failing);
    if (has_worked != failing.has_failed()) return machine_.Load(fiber_, *rows_->Snapshot());
    return absl::InternalError(absl::StrCat("a partition ignores a failed read: ", name));
  };
  RETURN_IF_ERROR(check("Apply", good_reads, [&](sim::FailingRows& failing) {
    EntryAt entry(failing, model_.head());
    return machine_.Apply(fiber_, command.SerializeAsString(), entry).ok();
  }));
  RETURN_IF_ERROR(check("Query", good_reads, [&](sim::FailingRows& failing) {
    return machine_.Query(fiber_, query.SerializeAsString(), failing).ok();
  }));
  return check("CheckInvariants", good_reads * good_reads, [&](sim::FailingRows& failing) {
    return machine_.CheckInvariants(fiber_, failing).ok();
  });
}

absl::Status CheckedPartition::CheckMalformedRows(const ranges::internal::Command& command,
                                                  const ranges::internal::Query& query,
                                                  machine::Column column, bool adds_rows) {
  RETURN_IF_ERROR(EndBatch());
  ASSIGN_OR_RETURN(auto malformed, rows_->Snapshot()->ReadRows(fiber_, column, "", SIZE_MAX));
  for (machine::Row& row : malformed) {
    // An escape that neither ends the key nor stands for a zero.
    if (adds_rows) row.key = row.key.substr(0, row.key.find('\0') + 1) + '\2';
    row.value = "\xff";
  }
  ranges::Head next = model_.head();
  ++next.index;
  ++next.time;
  const auto run = [&](bool damages_command, bool damages_query) -> absl::StatusOr<std::string> {
    const auto begin = [&](bool is_damaged) {
      auto discarded = rows_->Begin();
      for (size_t i = 0; is_damaged && i < malformed.size(); ++i)
        discarded->Put(column, malformed[i].key, malformed[i].value);
      return discarded;
    };
    ranges::PartitionMachine twin(descriptor_);
    RETURN_IF_ERROR(twin.Load(fiber_, *rows_->Snapshot()));
    auto rows = begin(damages_command);
    EntryAt entry(*rows, next);
    ASSIGN_OR_RETURN(std::string results, twin.Apply(fiber_, command.SerializeAsString(), entry));
    rows.reset();
    ASSIGN_OR_RETURN(const std::string answer,
                     twin.Query(fiber_, query.SerializeAsString(), *begin(damages_query)));
    return results + answer;
  };
  ASSIGN_OR_RETURN(const std::string usual, run(false, false));
  for (const bool damages_command : {true, false}) {
    const absl::StatusOr<std::string> found = run(damages_command, !damages_command);
    if (absl::IsDataLoss(found.status()) || (found.ok() && *found == usual)) continue;
    return absl::InternalError(
        absl::StrCat("a partition believes malformed rows of column ", static_cast<int>(column),
                     " in ", damages_command ? ShowMessage(command) : ShowMessage(query)));
  }
  return absl::OkStatus();
}

absl::Status CheckedPartition::CheckCorruptRow(machine::Column column, const std::string& key,
                                               const std::string& value) {
  RETURN_IF_ERROR(EndBatch());
  const auto discarded = rows_->Begin();
  discarded->Put(column, key, value);
  if (!machine_.CheckInvariants(fiber_, *discarded).ok()) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("a partition accepts a corrupt row: ",
                                          absl::CHexEscape(key), " = ", absl::CHexEscape(value)));
}

}  // namespace lockstep::system
