#include "framework/service/handler_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/base/limits.h"
#include "framework/calls/routes.h"
#include "framework/service/call_keys.h"
#include "framework/service/channels.h"
#include "framework/service/outbox.h"
#include "framework/service/proto_schema.h"
#include "framework/service/service_format.h"
#include "framework/service/slot_keys.h"
#include "framework/service/timers.h"
#include "framework/service/value_check.h"

namespace lockstep::service {
namespace {

constexpr Duration kLongestWait = Seconds(3600);
// A snapshot must fit each row, and each stored response, into a frame. Replicas must agree on it.
constexpr size_t kStoredBytesMax = size_t{17} << 20;
static_assert(kStoredBytesMax < limits::kPeerFrameBytesMax);
// A batch of letters must fit into a log entry.
constexpr size_t kLetterBytesMax = size_t{1} << 20;
// Scans are checked against their limit in such steps.
constexpr size_t kScanStepBytes = size_t{256} << 10;

// Compatible programs link different types, so only the port refuses an unknown Any.
std::optional<gateway::JsonFormRules> RulesOfReplicas(bool needs_json, int spare_levels) {
  if (!needs_json) return std::nullopt;
  return {{.spare_levels = spare_levels, .allows_unknown_any = true}};
}

uint16_t BucketOf(std::string_view event) {
  return static_cast<uint16_t>(base::Checksum64(event) % kEventBucketCount);
}

}  // namespace

void HandlerRun::Position::UseProtocol(uint32_t protocol) {
  checks_letters = protocol >= kCheckedLettersVersion;
  uses_unbuilt_indexes = protocol >= kUnbuiltIndexesVersion;
  has_call_keys = protocol >= kCallKeysVersion;
  has_full_entries = protocol >= kFullEntriesVersion;
}

std::optional<HandlerFailure> HandlerRun::Try(absl::FunctionRef<void()> body) {
  try {
    body();
    return std::nullopt;
  } catch (...) {  // lint: allow(catch_all) CurrentFailure rethrows a cancellation
    return CurrentFailure();
  }
}

absl::StatusOr<std::string> HandlerRun::RunCommand(const Handlers::Handler& handler,
                                                   const CallParts& call) {
  principal_ = call.principal.value_or("");
  const bool is_applied = kind_ == RunKind::kCommand;
  if (is_applied && handler.key_of && context_.slot > 0) remembered_.BeginCommand();
  absl::StatusOr<std::string> response = handler.run(handlers_.service(), *this, call.message);
  if (is_applied && response.ok() && !wait_) {
    NoteUse(internal::Storage::kCommand, handler, handler.type);
    if (!remembered_.EndCommand(handlers_, position_.version, context_.slot, handler,
                                call.message)) {
      context_.types.mismatch =
          absl::StrCat(Named(internal::Storage::kRoute, handler.name),
                       " gives another slot for a command that ran in ", GroupName(context_.slot));
    }
  }
  if (!position_.is_strict) return response;
  if (IsMissingValue(response.status()))
    FailHandler("the handler returned an OK status without a value");
  if (!response.ok()) return response;
  if (response->size() > kStoredBytesMax) FailHandler("the response exceeds 17 MiB");
  if (const auto flaw =
          ValueFlaw(*handler.type.value, *response, RulesOfReplicas(IsRpc(call.method), 0))) {
    FailHandler("the response could not be read: a field " + flaw->reason, flaw->field);
  }
  return response;
}

absl::StatusOr<std::string> HandlerRun::RunQuery(const Handlers::Handler& handler,
                                                 const CallParts& call) {
  principal_ = call.principal.value_or("");
  const auto run = [&](std::string_view request) {
    return Guard([&] { return handler.run(handlers_.service(), *this, request); });
  };
  if (handler.edit_request == nullptr) return run(call.message);
  return RunStream(handler, GetHistoryMark(), handlers_.IgnoresType(handler.name), call.message,
                   run);
}

void HandlerRun::RunProcedure(const Handlers::Handler* handler, std::string_view bytes) {
  if (handler == nullptr) FailHandler("this program has no handler for it");
  const absl::Status status = handler->run(handlers_.service(), *this, bytes).status();
  if (!status.ok()) FailHandler(std::string(status.message()));
  if (wait_) FailHandler("only a command or a query can call WaitFor");
  if (handler->kind == Handlers::Kind::kInbox)
    NoteUse(internal::Storage::kInbox, *handler, handler->type);
  if (handler->kind == Handlers::Kind::kOutbox)
    NoteUse(internal::Storage::kAnswer, *handler, handler->second_type);
}

bool HandlerRun::RunBackfillBatch(const std::string& id, const BackfillState& state) {
  return tables_.RunBatch(id, state,
                          [&](const Handlers::Handler& handler, const machine::Row& row) {
                            std::string bytes;
                            internal::AppendSized(row.key, bytes);
                            RunProcedure(&handler, bytes + row.value);
                          });
}

void HandlerRun::MigrateTo(uint32_t version) {
  position_.version = version;
  // A member that has begun with an empty disk has not refused this at its start.
  if (const auto misplaced = MisplacedCorrection(handlers_, version);
      misplaced && !tables_.rows().Scan({.limit = 1}).empty())
    FailHandler(*misplaced);
  handlers_.service().Migrate(*this, version);
  ResumeBackfills(own_);
  tables_.BeginBackfills();
  schema_.RenewReplaced();
  if (!position_.is_strict) return;
  if (const auto mismatch = schema_.CheckConverted()) FailHandler(*mismatch);
}

Tables::UnbuiltIndexes HandlerRun::UnbuiltIndexes() const {
  // All slots build their indexes at once. Together they get as much as two scans.
  const size_t bytes_max = context_.scan_bytes_max / std::max(handlers_.slots().count, 2u) * 2;
  return {position_.uses_unbuilt_indexes,
          kind_ == RunKind::kMigration ? nullptr : &context_.indexes, bytes_max,
          kind_ == RunKind::kCommand ? std::optional(position_.index) : std::nullopt};
}

void HandlerRun::CheckType(const internal::Stored& stored, bool writes) {
  has_read_ = true;
  if (stored.storage == internal::Storage::kTable) tables_.CheckIsInUse(stored.name);
  const StoredSchema::Mismatch mismatch = schema_.CheckUse(stored, writes);
  if (!mismatch || !position_.is_strict) return;
  FailHandler(Named(stored.storage, stored.name) + " does not match the service's schema",
              *mismatch);
}

void HandlerRun::NoteUse(internal::Storage storage, const Handlers::Handler& handler,
                         internal::RowType type) {
  // A handler can always read its own type.
  schema_.CheckUse({storage, handler.name, type}, /*writes=*/true);
}

bool HandlerRun::IsSlotOf(std::string_view key) const {
  return SlotOf(key, handlers_.slots().count) == context_.slot;
}

void HandlerRun::CheckSlot(std::string_view table, std::optional<uint32_t> slot) {
  if (!slot || *slot == context_.slot) return;
  // The key is a user's data, and the caller may be another user.
  context_.types.mismatch =
      absl::StrCat("a handler in ", GroupName(context_.slot), " used a row of the table ",
                   Quoted(table), " that belongs in ", GroupName(*slot),
                   "; the method's key function and the table's slot key must agree");
  FailHandler(context_.types.mismatch);
}

RestoreMarks HandlerRun::restore_marks() const {
  if (context_.restore_marks) return *context_.restore_marks;
  // A query may see a state from before the last snapshot, so its marks are not kept.
  if (kind_ == RunKind::kQuery) return RestoreMarks::Read(fiber_, view_);
  const RestoreMarks marks = RestoreMarks::Read(fiber_, view_, position_.index);
  if (marks.is_final) context_.restore_marks = marks;
  return marks;
}

void HandlerRun::CheckWrite(const internal::Stored& stored, std::string_view key,
                            std::string_view value) {
  CheckType(stored, /*writes=*/true);
  if (!position_.is_strict) return;
  const bool is_table = stored.storage == internal::Storage::kTable;
  const auto rules = RulesOfReplicas(is_table && handlers_.ServesJson(position_.version),
                                     gateway::kRowSpareLevels);
  // The rows of timers and outboxes escape each zero.
  const auto escapes =
      is_table ? 0 : std::ranges::count(key, '\0') + std::ranges::count(value, '\0');
  if (key.size() + value.size() + static_cast<size_t>(escapes) > kStoredBytesMax) {
    FailHandler("a row of " + Named(stored.storage, stored.name) + " exceeds 17 MiB");
  }
  auto flaw = ValueFlaw(*stored.type.key, key, rules);
  if (!flaw) flaw = ValueFlaw(*stored.type.value, value, rules);
  if (!flaw) return;
  FailHandler(absl::StrCat("a row of ", Named(stored.storage, stored.name),
                           " could not be read back: a field ", flaw->reason),
              flaw->field);
}

access::Growth HandlerRun::Growth() const {
  // A queue is emptied by commands that first move a row and set a timer.
  constexpr int64_t kCleanupBytesMax = 1024;
  const Rows::Difference tables = tables_.Compare();
  const int64_t bytes = tables.bytes + own_.Compare().bytes;
  if (bytes <= 0) return access::Growth::kNone;
  return tables.rows <= 0 && bytes <= kCleanupBytesMax ? access::Growth::kCleanup
                                                       : access::Growth::kData;
}

void HandlerRun::WriteTo(machine::StoreTransaction& store) {
  tables_.WriteTo(store);
  own_.WriteTo(store);
  notified_.WriteTo(store);
  schema_.WriteTo(store);
  remembered_.WriteTo(store);
}

void HandlerRun::WaitFor(std::string_view event, Duration timeout) {
  if (wait_) FailHandler("the handler called WaitFor twice; it can wait for one event");
  const uint16_t bucket = BucketOf(event);
  wait_ = Wait{bucket, own_.GetNumber(kEventBuckets + Pack(bucket)),
               std::clamp(timeout, Duration(0), kLongestWait)};
}

void HandlerRun::Notify(std::string_view event) {
  notified_.Set(kEventBuckets + Pack(BucketOf(event)), Pack(position_.index));
}

std::optional<std::string> HandlerRun::GetRow(std::string_view table, std::string_view key) {
  CheckSlot(table, SlotOfRow(handlers_, position_.version, table, key));
  return tables_.Get(table, key);
}

std::vector<machine::Row> HandlerRun::ScanRows(std::string_view table,
                                               const internal::RowRange& range) {
  CheckSlot(table, SlotOfRange(handlers_, position_.version, table, range));
  return tables_.Scan(table, range);
}

void HandlerRun::NoteScanBytes(size_t bytes) {
  if (bytes <= scan_bytes_allowed_ + kScanStepBytes) return;
  size_t bytes_max = context_.scan_bytes_max;
  if (kind_ == RunKind::kQuery) {
    context_.scan_bytes_held += bytes - std::exchange(scan_bytes_held_, bytes);
    if (bytes <= bytes_max && context_.scan_bytes_held > bytes_max)
      RefuseCall(absl::StatusCode::kResourceExhausted,
                 "other scans use this member's memory; try again");
  } else {
    const uint64_t stored = own_.GetNumber(kScanLimitKey);
    bytes_max = stored == 0 ? SIZE_MAX : stored;
  }
  scan_bytes_allowed_ = bytes;
  if (bytes <= bytes_max) return;
  RefuseCall(absl::StatusCode::kResourceExhausted,
             absl::StrCat("a scan needs more than ", bytes_max >> 20,
                          " MiB of memory: use Table::Walk, Table::ReadPage or lockstep::Backfill, "
                          "or raise --memory-limit"));
}

void HandlerRun::RejectRow(std::string_view table, std::string_view key) {
  schema_.Disown(table);
  FailHandler(absl::StrCat("the row ", Quoted(key), " of the table ", Quoted(table),
                           " does not have the table's types; do two tables have this name?"));
}

void HandlerRun::SetRow(std::string_view table, std::string_view key,
                        std::optional<std::string> value) {
  CheckSlot(table, SlotOfRow(handlers_, position_.version, table, key));
  if (value) {
    remembered_.NotePut(key);
  } else if (context_.slot > 0 && kind_ != RunKind::kQuery) {
    remembered_.NoteDeletion(key);
  }
  tables_.Set(table, key, std::move(value));
}

void HandlerRun::RequireHandler(Handlers::Kind kind, std::string_view name) const {
  if (handlers_.Find(kind, name, position_.version) != nullptr) return;
  const char* what = kind == Handlers::Kind::kTimer ? "the timer " : "the outbox ";
  if (kind == Handlers::Kind::kInbox) what = "the inbox ";
  FailHandler(absl::StrCat(what, Quoted(name), " has no handler; pass it to Service::Handle"));
}

void HandlerRun::SetTimer(std::string_view timer, std::string_view key,
                          std::optional<Duration> delay) {
  RequireHandler(Handlers::Kind::kTimer, timer);
  StoreTimer(own_, {std::string(timer), std::string(key)}, delay, position_.index);
}

uint64_t HandlerRun::AddMessage(std::string_view outbox, std::string_view message) {
  RequireHandler(Handlers::Kind::kOutbox, outbox);
  return QueueMessage(own_, restore_marks().index_offset, outbox, message,
                      {.has_call_keys = position_.has_call_keys});
}

uint64_t HandlerRun::AddOrderedMessage(std::string_view outbox, std::string_view order_key,
                                       std::string_view message) {
  constexpr size_t kOrderKeyBytesMax = 4096;
  RequireHandler(Handlers::Kind::kOutbox, outbox);
  if (order_key.size() > kOrderKeyBytesMax)
    RefuseCall(absl::StatusCode::kInvalidArgument, "an order key exceeds 4,096 bytes");
  return QueueMessage(
      own_, restore_marks().index_offset, outbox, message,
      {.order_key = std::string(order_key), .has_call_keys = position_.has_call_keys});
}

void HandlerRun::ScheduleTimer(std::string_view timer, std::string_view key,
                               const TimerOptions& options) {
  RequireHandler(Handlers::Kind::kTimer, timer);
  service::ScheduleTimer(own_, {std::string(timer), std::string(key)}, options, position_.index,
                         time());
}

bool HandlerRun::GetTimer(std::string_view timer, std::string_view key, TimerOptions& options) {
  has_read_ = true;
  const auto found = ReadTimer(own_, {std::string(timer), std::string(key)});
  if (found) options = *found;
  return found.has_value();
}

void HandlerRun::SendToKey(std::string_view inbox, const internal::TypeInfo& type,
                           std::string_view key, std::string_view message) {
  RequireHandler(Handlers::Kind::kInbox, inbox);
  if (message.size() > kLetterBytesMax)
    FailHandler("a message for the inbox " + Quoted(inbox) + " exceeds 1 MiB");
  if (const auto flaw = ValueFlaw(type, message, std::nullopt))
    FailHandler("a message for the inbox " + Quoted(inbox) + " could not be read: a field " +
                flaw->reason);
  const auto mismatch = schema_.CheckUse(
      {internal::Storage::kInbox, inbox, {&internal::kTypeOf<Empty>, &type}}, /*writes=*/true);
  if (mismatch && position_.checks_letters)
    FailHandler("the inbox " + Quoted(inbox) + " does not match the service's schema", *mismatch);
  SendLetter(own_, SlotOf(key, handlers_.slots().count),
             {std::string(inbox), position_.version, std::string(message)});
}

void HandlerRun::Count(const CounterMetric& metric, uint64_t amount) {
  if (!IsMetricName(metric.name) || handlers_.all(Handlers::Kind::kGauge).contains(metric.name))
    FailHandler("the name of the counter " + Quoted(metric.name) +
                " is taken or not allowed; see lockstep/metrics.h");
  if (!position_.keeps_notes) return;
  const auto known =
      std::ranges::find(notes_.counts, metric.name, [](const auto& one) { return one.first.name; });
  (known != notes_.counts.end() ? *known : notes_.counts.emplace_back(metric, 0)).second += amount;
}

}  // namespace lockstep::service
