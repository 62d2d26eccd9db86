// HandlerRun: the Transaction or View of one call of a handler.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/calls/call_format.h"
#include "framework/service/handlers.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// Nothing reaches the store before WriteTo. Functions throw StoreFailed.
class HandlerRun final : public Transaction {
 public:
  struct Position {
    uint32_t version;
    uint64_t index = 0;
    WallTime time{};
  };

  // A run that writes needs the machine's `cache`.
  HandlerRun(Fiber& fiber, const machine::StoreView& view, Handlers handlers, Position position,
             RowCache* cache = nullptr)
      : handlers_(handlers),
        position_(position),
        tables_(fiber, view, machine::Column::kPrimary, cache),
        own_(fiber, view),
        notified_(fiber, view) {}
  HandlerRun(Fiber& fiber, machine::ApplyContext& context, Handlers handlers, RowCache& cache)
      : HandlerRun(fiber, context.store(), handlers,
                   {context.machine_version(), context.index(), context.time()}, &cache) {}

  // Returns what `body` returns, or INTERNAL if it misused a table, a timer or an outbox.
  template <typename Body>
  auto Guard(const Body& body) -> decltype(body()) {
    try {
      return body();
    } catch (const Misuse& misuse) {
      return absl::InternalError(misuse.message);
    }
  }
  const std::optional<Wait>& wait() const { return wait_; }
  void WriteTo(machine::StoreTransaction& store);

  uint32_t version() override { return position_.version; }
  void WaitFor(std::string_view event, Duration timeout) override;
  uint64_t index() const override { return position_.index; }
  WallTime time() const override { return position_.time; }
  void Notify(std::string_view event) override;

 private:
  struct Misuse {
    std::string message;
  };

  [[noreturn]] static void Fail(std::string message);
  void RequireHandler(Handlers::Kind kind, std::string_view name) const;

  std::optional<std::string> GetRow(std::string_view table, std::string_view key) override;
  std::vector<machine::Row> ScanRows(std::string_view table,
                                     const internal::RowRange& range) override;
  void RejectRow(std::string_view table, std::string_view key) override;
  void SetRow(std::string_view table, std::string_view key,
              std::optional<std::string> value) override;
  void SetTimer(std::string_view timer, std::string_view key,
                std::optional<Duration> delay) override;
  uint64_t AddMessage(std::string_view outbox, std::string_view message) override;

  const Handlers handlers_;
  const Position position_;
  Rows tables_;
  Rows own_;       // timers and outboxes
  Rows notified_;  // apart, because WaitFor must not see them
  std::optional<Wait> wait_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_RUN_H_
