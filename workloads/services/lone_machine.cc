#include "workloads/services/lone_machine.h"

#include <exception>
#include <vector>

#include "framework/base/marks.h"
#include "framework/calls/call_format.h"
#include "framework/machine/forwarding.h"
#include "framework/machine/migration.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "sim/failing_rows.h"

namespace lockstep::services {
namespace {

constexpr uint64_t kCallsPerTwin = 12;
constexpr uint64_t kQueriesPerTwin = 60;

LoneMachine::Result AsResult(const absl::Status& status) {
  RETURN_IF_ERROR(status);
  return "";
}

}  // namespace

std::unique_ptr<machine::StateMachine> LoneMachine::Make(const Service& service) const {
  // So the model also notices a call that wrappers do not pass on.
  return std::make_unique<machine::ForwardingMachine>(
      service::MakeTypedMachine(service::Handlers(service), slot_, scan_bytes_max_));
}

absl::Status LoneMachine::Start(std::shared_ptr<const Service> service) {
  std::unique_ptr<machine::StateMachine> next = Make(*service);
  next->SetTrace(*this);
  service_.swap(service);
  const Result loaded = Run(*next, kCallsPerTwin, [&](machine::StateMachine& machine) {
    return AsResult(machine.Load(fiber_, store()));
  });
  if (loaded.ok()) {
    machine_ = std::move(next);
  } else {
    service_.swap(service);
  }
  return loaded.status();
}

absl::Status LoneMachine::TryStart(const Service& service) {
  return Make(service)->Load(fiber_, *rows_->Snapshot());
}

LoneMachine::Result LoneMachine::Apply(const std::string& command) {
  ++position_.index;
  return Run(*machine_, kCallsPerTwin,
             [&](machine::StateMachine& machine) { return machine.Apply(fiber_, command, *this); });
}

LoneMachine::Result LoneMachine::ApplyElsewhere(const std::string& command) {
  auto own = std::exchange(machine_, Make(*service_));
  machine_->SetTrace(*this);
  Result result = Apply(command);
  machine_ = std::move(own);
  RETURN_IF_ERROR(machine_->Load(fiber_, *rows_->Snapshot()));
  return result;
}

LoneMachine::Result LoneMachine::Query(const std::string& request) {
  // A twin has not seen what these report, or has a row of another size.
  for (const std::string_view name :
       {service::kMetricsQuery, service::kFailureQuery, service::kMismatchQuery,
        service::kGrowthQuery, service::kDeletionsQuery, service::kMissingEntriesQuery}) {
    if (request.starts_with(name)) return machine_->Query(fiber_, request, *rows_->Snapshot());
  }
  return Run(*machine_, kQueriesPerTwin, [&](machine::StateMachine& machine) -> Result {
    try {
      return machine.Query(fiber_, request, store());
    } catch (const std::exception&) {
      return service::EncodeResult(absl::InternalError("an exception"));
    }
  });
}

absl::StatusOr<bool> LoneMachine::Migrate() {
  ++position_.index;
  const uint32_t version = ++position_.version;
  const Result result = Run(*machine_, kCallsPerTwin, [&](machine::StateMachine& own) -> Result {
    const absl::Status status = own.MigrateToMachineVersion(fiber_, version, *this);
    if (machine::IsRefusedMigration(status)) return "refused";
    store().Put(machine::Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version));
    return AsResult(status);
  });
  RETURN_IF_ERROR(result.status());
  if (!result->empty()) --position_.version;
  return result->empty();
}

absl::Status LoneMachine::TryMigration() {
  const auto attempt = [&](machine::StateMachine& machine) {
    return AsResult(machine.TryMigration(fiber_, store(), time(), fiber_.now() + Seconds(1)));
  };
  return Run(*machine_, kCallsPerTwin, attempt).status();
}

absl::Status LoneMachine::CheckInvariants() {
  return machine_->CheckInvariants(fiber_, *rows_->Snapshot());
}

std::string LoneMachine::Describe(const machine::AppliedCommand& applied) {
  return machine_->DescribeApplied(fiber_, *rows_->Snapshot(), applied);
}

LoneMachine::Dump LoneMachine::Rows() {
  using enum machine::Column;
  Dump dump;
  for (const machine::Column column : {kPrimary, kHistory, kIndex}) {
    auto rows = rows_->Snapshot()->ReadRows(fiber_, column, "", SIZE_MAX);
    for (machine::Row& row : rows.value())
      dump.emplace_hint(dump.end(), std::pair(column, std::move(row.key)), std::move(row.value));
  }
  return dump;
}

void LoneMachine::Edit(absl::FunctionRef<void(machine::StoreTransaction&)> change) {
  auto transaction = rows_->Begin();
  change(*transaction);
  CHECK_OK(rows_->Commit(fiber_, std::move(transaction)));
}

LoneMachine::Result LoneMachine::RunOn(machine::StateMachine& machine,
                                       machine::StoreTransaction& rows, Call call) {
  open_ = &rows;
  Result result = call(machine);
  open_ = nullptr;
  return result;
}

LoneMachine::Result LoneMachine::Run(machine::StateMachine& machine, uint64_t twins_one_in,
                                     Call call) {
  std::vector<Result> twins;
  if (dice_.OneIn(twins_one_in)) twins.push_back(FailEachRead(call));
  if (dice_.OneIn(twins_one_in / 4)) {
    Result twin = RunOnCorruptRow(call);
    marks::Sometimes(absl::IsDataLoss(twin.status()), {"service.corrupt_row_refused"});
    if (!absl::IsDataLoss(twin.status())) twins.push_back(std::move(twin));
  }
  Result result;
  Edit([&](machine::StoreTransaction& rows) { result = RunOn(machine, rows, call); });
  for (const Result& twin : twins) {
    if (twin == result) continue;
    return absl::InternalError(absl::StrCat("a twin answers differently: ", Shown(twin), " ",
                                            twin.status().message(), "; expected ", Shown(result)));
  }
  return result;
}

LoneMachine::Result LoneMachine::FailEachRead(Call call) {
  // The strides grow, or a long call would cost the square of its reads.
  for (int reads = 0;; reads += dice_.Between(1, 1 + reads)) {
    const auto copy = rows_->Begin();
    sim::FailingRows failing(*copy, reads);
    Result result = RunOn(*Make(*service_), failing, call);
    if (!failing.has_failed()) return result;
    RETURN_IF_ERROR(Require(absl::IsUnavailable(result.status()), "it ignores a failed read"));
  }
}

LoneMachine::Result LoneMachine::RunOnCorruptRow(Call call) {
  const auto copy = rows_->Begin();
  auto own = copy->ReadRows(fiber_, machine::Column::kIndex, "", SIZE_MAX).value();
  // Their values may be any text.
  std::erase_if(own, [](const auto& row) { return row.key.starts_with(service::kFailingTimers); });
  if (!own.empty()) copy->Put(machine::Column::kIndex, dice_.From(own).key, "\xff");
  return RunOn(*Make(*service_), *copy, call);
}

std::optional<std::string> LoneMachine::BeginStep(const machine::Step& step) {
  if (skipped_ != step.input) return std::nullopt;
  return replica::CrashRefusal("1/1");
}

void LoneMachine::Emit(runtime::TraceLevel /*level*/, std::string_view name,
                       absl::Span<const runtime::TraceField> fields) {
  if (name == "handler.lines_dropped") log_ += "...";
  if (name != "handler.log") return;
  for (const runtime::TraceField& field : fields) {
    const auto* const text = std::get_if<std::string_view>(&field.value);
    log_ += text != nullptr ? std::string(*text) : absl::StrCat(std::get<uint64_t>(field.value));
    log_ += ' ';
  }
}

}  // namespace lockstep::services
