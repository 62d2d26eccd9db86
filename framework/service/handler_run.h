// HandlerRun: the Transaction or View of one call of a handler.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/access/quota.h"
#include "framework/calls/call_format.h"
#include "framework/service/handler_failure.h"
#include "framework/service/handler_output.h"
#include "framework/service/handlers.h"
#include "framework/service/restore_marks.h"
#include "framework/service/rows.h"
#include "framework/service/stored_schema.h"
#include "framework/service/tables.h"

namespace lockstep::service {

class ShardPools;

// The agreed protocol version from which a command fails if it sends a letter that the inbox's
// handler cannot read.
inline constexpr uint32_t kCheckedLettersVersion = 9;

// What the runs of one replica share.
struct RunContext final {
  Handlers handlers;
  uint32_t slot = 0;
  // For the scans of all queries together. Commands have the limit in the row kScanLimitKey.
  size_t scan_bytes_max = SIZE_MAX;
  std::shared_ptr<ShardPools> pools{};  // for the outboxes; may be null
  size_t scan_bytes_held = 0;
  SchemaCache types{};
  // Once it can no longer change. Reset it when the state is replaced.
  std::optional<RestoreMarks> restore_marks{};
  IndexCache indexes{};
  RunningRow running_row{};
};

// Nothing reaches the store before WriteTo. Functions throw StoreFailed.
class HandlerRun final : public Transaction {
 public:
  struct Position {
    // Sets the last four flags as that agreed protocol version has them.
    void UseProtocol(uint32_t protocol);

    uint32_t version;
    uint64_t index = 0;
    WallTime time{};
    bool is_strict = true;  // see kCheckedValuesVersion
    bool keeps_notes = false;
    bool checks_letters = true;        // see kCheckedLettersVersion
    bool uses_unbuilt_indexes = true;  // see kUnbuiltIndexesVersion
    bool has_call_keys = true;         // see kCallKeysVersion
    bool has_full_entries = true;      // see kFullEntriesVersion
  };

  // A run that writes needs the machine's `rows`.
  HandlerRun(Fiber& fiber, const machine::StoreView& view, RunContext& context, RunKind kind,
             Position position, RowCache* rows = nullptr)
      : fiber_(fiber),
        view_(view),
        context_(context),
        handlers_(context.handlers),
        kind_(kind),
        position_(position),
        own_(fiber, view),
        tables_(fiber, view, rows,
                {handlers_, position_.version, own_, *this, UnbuiltIndexes(), context.running_row}),
        notified_(fiber, view),
        schema_(fiber, view,
                {handlers_, context.types, kind, position_.version, tables_.rows(), own_,
                 context.slot, position.has_full_entries}),
        remembered_(fiber, view, context.types.remembered) {}
  ~HandlerRun() override { context_.scan_bytes_held -= scan_bytes_held_; }
  HandlerRun(const HandlerRun&) = delete;
  HandlerRun& operator=(const HandlerRun&) = delete;

  // For code that only this replica runs. Returns what `body` returns, or INTERNAL if it misused a
  // table. Other exceptions pass.
  template <typename Body>
  auto Guard(const Body& body) -> decltype(body()) {
    try {
      return body();
    } catch (const HandlerFailure& failure) {
      has_failed_ = failure.code == absl::StatusCode::kInternal;
      return absl::Status(failure.code, failure.ToString());
    }
  }
  // For code that all replicas run. Only exceptions with a local cause pass.
  std::optional<HandlerFailure> Try(absl::FunctionRef<void()> body);
  absl::StatusOr<std::string> RunQuery(const Handlers::Handler& handler, const CallParts& call);

  // Call these within Try.
  absl::StatusOr<std::string> RunCommand(const Handlers::Handler& handler, const CallParts& call);
  // For a handler without a caller, which may be null.
  void RunProcedure(const Handlers::Handler* handler, std::string_view bytes);
  // Returns whether the backfill has ended.
  bool RunBackfillBatch(const std::string& id, const BackfillState& state);
  void StopBackfillsAfterCrash(const std::string& id, const std::string& error) {
    tables_.StopAfterCrash(id, error);
  }
  void MigrateTo(uint32_t version);

  StoredSchema& schema() { return schema_; }
  Tables& tables() { return tables_; }
  const Rows& own_rows() const { return own_; }
  bool has_read() const { return has_read_; }
  // Whether Guard has caught a mistake of the handler.
  bool has_failed() const { return has_failed_; }
  const HandlerNotes& notes() const { return notes_; }
  const std::optional<Wait>& wait() const { return wait_; }
  // What WriteTo would do.
  access::Growth Growth() const;
  void WriteTo(machine::StoreTransaction& store);

  uint32_t version() override { return position_.version; }
  void WaitFor(std::string_view event, Duration timeout) override;
  uint64_t index() const override { return position_.index + restore_marks().index_offset; }
  WallTime time() const override { return position_.time; }
  void Notify(std::string_view event) override;
  std::string_view principal() const override { return principal_; }
  uint32_t slot() const override { return context_.slot; }
  bool IsSlotOf(std::string_view key) const override;
  void Log(std::string_view event, std::initializer_list<runtime::TraceField> fields) override {
    if (position_.keeps_notes) notes_.Log(event, fields);
  }

 private:
  // The stream refuses a cursor that has no room for the mark.
  void MarkCursor(std::string_view stream, internal::CursorEdit edit) override {
    if (!handlers_.IgnoresType(stream)) service::MarkCursor(GetHistoryMark(), edit).IgnoreError();
  }
  absl::Status UnmarkCursor(std::string_view stream, internal::CursorEdit edit) override {
    const absl::Status status = service::UnmarkCursor(GetHistoryMark(), edit);
    return handlers_.IgnoresType(stream) ? absl::OkStatus() : status;
  }
  void CheckType(const internal::Stored& stored, bool writes);
  // Records that something of this handler is stored.
  void NoteUse(internal::Storage storage, const Handlers::Handler& handler, internal::RowType type);
  // Fails the handler if the table's slot key gives another slot.
  void CheckSlot(std::string_view table, std::optional<uint32_t> slot);
  RestoreMarks restore_marks() const;
  Tables::UnbuiltIndexes UnbuiltIndexes() const;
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
  void NoteScanBytes(size_t bytes) override;
  std::vector<machine::Row> ScanIndex(std::string_view index,
                                      const internal::RowRange& range) override {
    return tables_.ScanIndex(index, range);
  }
  bool GetTimer(std::string_view timer, std::string_view key, TimerOptions& options) override;
  void Count(const CounterMetric& metric, uint64_t amount) override;
  internal::HistoryMark GetHistoryMark() const override { return restore_marks().history; }
  void ScheduleTimer(std::string_view timer, std::string_view key,
                     const TimerOptions& options) override;
  uint64_t AddOrderedMessage(std::string_view outbox, std::string_view order_key,
                             std::string_view message) override;
  void SendToKey(std::string_view inbox, const internal::TypeInfo& type, std::string_view key,
                 std::string_view message) override;

  Fiber& fiber_;
  const machine::StoreView& view_;
  RunContext& context_;
  const Handlers handlers_;
  const RunKind kind_;
  Position position_;
  Rows own_;  // the framework's rows, such as timers and outboxes
  Tables tables_;
  Rows notified_;  // apart, because WaitFor must not see them
  StoredSchema schema_;
  RememberedKeys remembered_;
  std::optional<Wait> wait_;
  std::string_view principal_;
  HandlerNotes notes_;
  bool has_read_ = false;
  bool has_failed_ = false;
  size_t scan_bytes_allowed_ = 0;  // without another check
  size_t scan_bytes_held_ = 0;     // of RunContext's
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
