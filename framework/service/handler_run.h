// HandlerRun: the Transaction or View of one call of a handler.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/access/quota.h"
#include "framework/calls/call_format.h"
#include "framework/service/handler_failure.h"
#include "framework/service/handlers.h"
#include "framework/service/rows.h"
#include "framework/service/stored_schema.h"

namespace lockstep::service {

// Nothing reaches the store before WriteTo. Functions throw StoreFailed.
class HandlerRun final : public Transaction {
 public:
  struct Position {
    uint32_t version;
    uint64_t index = 0;
    WallTime time{};
    bool is_strict = true;  // see kCheckedValuesVersion
  };

  // A run that writes needs the machine's `rows`.
  HandlerRun(Fiber& fiber, const machine::StoreView& view, Handlers handlers, RunKind kind,
             Position position, SchemaCache& types, RowCache* rows = nullptr)
      : handlers_(handlers),
        position_(position),
        tables_(fiber, view, machine::Column::kPrimary, rows),
        own_(fiber, view),
        notified_(fiber, view),
        schema_(fiber, view, {handlers, types, kind, position_.version, tables_, own_}) {}
  HandlerRun(const HandlerRun&) = delete;
  HandlerRun& operator=(const HandlerRun&) = delete;

  // For code that only this replica runs. Returns what `body` returns, or INTERNAL if it misused a
  // table. Other exceptions pass.
  template <typename Body>
  auto Guard(const Body& body) -> decltype(body()) {
    try {
      return body();
    } catch (const HandlerFailure& failure) {
      return absl::InternalError(failure.ToString());
    }
  }
  // For code that all replicas run. Only exceptions with a local cause pass.
  std::optional<HandlerFailure> Try(absl::FunctionRef<void()> body);
  // Call these three within Try.
  absl::StatusOr<std::string> RunCommand(const Handlers::Handler& handler, const CallParts& call);
  void RunTimer(std::string_view name, std::string_view key);
  void MigrateTo(uint32_t version);

  StoredSchema& schema() { return schema_; }
  const std::optional<Wait>& wait() const { return wait_; }
  // What WriteTo would do.
  access::Growth Growth() const;
  void WriteTo(machine::StoreTransaction& store);

  uint32_t version() override { return position_.version; }
  void WaitFor(std::string_view event, Duration timeout) override;
  uint64_t index() const override { return position_.index; }
  WallTime time() const override { return position_.time; }
  void Notify(std::string_view event) override;

 private:
  [[noreturn]] static void Fail(std::string message, std::string detail = "");
  void CheckType(const internal::Stored& stored, bool writes);
  void RequireHandler(Handlers::Kind kind, std::string_view name) const;

  std::optional<std::string> GetRow(std::string_view table, std::string_view key) override;
  std::vector<machine::Row> ScanRows(std::string_view table,
                                     const internal::RowRange& range) override;
  void RejectRow(std::string_view table, std::string_view key) override;
  void CheckRead(const internal::Stored& stored) override { CheckType(stored, /*writes=*/false); }
  void CheckWrite(const internal::Stored& stored, std::string_view key,
                  std::string_view value) override;
  void SetRow(std::string_view table, std::string_view key,
              std::optional<std::string> value) override;
  void SetTimer(std::string_view timer, std::string_view key,
                std::optional<Duration> delay) override;
  uint64_t AddMessage(std::string_view outbox, std::string_view message) override;

  const Handlers handlers_;
  Position position_;
  Rows tables_;
  Rows own_;       // timers and outboxes
  Rows notified_;  // apart, because WaitFor must not see them
  StoredSchema schema_;
  std::optional<Wait> wait_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
