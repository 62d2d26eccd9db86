// Inspector: the state of one group as JSON, for `lockstep service`, the console and --replay.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_INSPECTOR_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_INSPECTOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/calls/inspection.h"
#include "framework/service/handler_run.h"
#include "framework/service/outbox.h"
#include "framework/service/timers.h"
#include "framework/service/value_json.h"

namespace lockstep::service {

// Borrows its arguments. Functions throw StoreFailed, and may suspend.
class Inspector final {
 public:
  Inspector(Fiber& fiber, const machine::StoreView& view, const RunContext& context,
            uint32_t version)
      : context_(context),
        version_(version),
        tables_(fiber, view, machine::Column::kPrimary),
        own_(fiber, view),
        records_(fiber, view, machine::Column::kSystem),
        history_(RestoreMarks::Read(fiber, view).history),
        json_(fiber) {}

  absl::StatusOr<InspectionPage> Inspect(const Inspection& asked);
  // As StateMachine::DescribeApplied.
  std::string Describe(const machine::AppliedCommand& applied);

 private:
  const std::optional<TypeGraph>& TypeOf(internal::Storage storage, const std::string& name);
  // The opening of an item, with its slot if the service has slots.
  std::string Begin() const;

  InspectionPage ListTables();
  InspectionPage ListMigrations() const;
  absl::StatusOr<InspectionPage> ListRows(const Inspection& asked);
  absl::StatusOr<InspectionPage> ListTimers(const Inspection& asked);
  absl::StatusOr<InspectionPage> ListMessages(const Inspection& asked, std::string_view ranges);

  // These return the members of an object.
  std::string TimerJson(const TimerId& id);
  std::string MessageJson(std::string_view row_key, const StoredMessage& message);
  std::string ChangeJson(const machine::AppliedCommand::Change& change);

  const RunContext& context_;
  const uint32_t version_;
  const Rows tables_;
  const Rows own_;
  const Rows records_;
  const internal::HistoryMark history_;
  ValueJson json_;
  std::map<std::pair<internal::Storage, std::string>, std::optional<TypeGraph>> types_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_INSPECTOR_H_
