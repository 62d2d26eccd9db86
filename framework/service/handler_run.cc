#include "framework/service/handler_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/base/limits.h"
#include "framework/service/outbox.h"
#include "framework/service/proto_schema.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"
#include "framework/service/value_check.h"

namespace lockstep::service {
namespace {

constexpr Duration kLongestWait = Seconds(3600);
// A snapshot must fit each row, and each stored response, into a frame. Replicas must agree on it.
constexpr size_t kStoredBytesMax = size_t{17} << 20;
static_assert(kStoredBytesMax < limits::kPeerFrameBytesMax);

// Compatible programs link different types, so only the port refuses an unknown Any.
std::optional<gateway::JsonFormRules> RulesOfReplicas(bool needs_json, int spare_levels) {
  if (!needs_json) return std::nullopt;
  return {{.spare_levels = spare_levels, .allows_unknown_any = true}};
}

std::string TableKey(std::string_view table, std::string_view key) {
  std::string out;
  out.reserve(table.size() + 2 + key.size());
  internal::AppendEscaped(table, out);
  out += key;
  return out;
}

uint16_t BucketOf(std::string_view event) {
  return static_cast<uint16_t>(base::Checksum64(event) % kEventBucketCount);
}

}  // namespace

void HandlerRun::Fail(std::string message, std::string detail) {
  // lint: allow(throw) leaves the handler; Guard or Try catches it
  throw HandlerFailure{std::move(message), std::move(detail)};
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
  absl::StatusOr<std::string> response = handler.run(handlers_.service(), *this, call.message);
  if (!position_.is_strict) return response;
  if (IsMissingValue(response.status())) Fail("the handler returned an OK status without a value");
  if (!response.ok()) return response;
  if (response->size() > kStoredBytesMax) Fail("the response exceeds 17 MiB");
  if (const auto flaw =
          ValueFlaw(*handler.type.value, *response, RulesOfReplicas(IsRpc(call.method), 0))) {
    Fail("the response could not be read: a field " + flaw->reason, flaw->field);
  }
  return response;
}

void HandlerRun::RunTimer(std::string_view name, std::string_view key) {
  const auto* handler = handlers_.Find(Handlers::Kind::kTimer, name, position_.version);
  if (handler == nullptr) Fail("this program has no handler for it");
  const absl::Status status = handler->run(handlers_.service(), *this, key).status();
  if (!status.ok()) Fail(std::string(status.message()));
  if (wait_) Fail("a timer's handler cannot call WaitFor");
}

void HandlerRun::MigrateTo(uint32_t version) {
  position_.version = version;
  handlers_.service().Migrate(*this, version);
  if (!position_.is_strict) return;
  if (const auto mismatch = schema_.CheckConverted()) Fail(*mismatch);
}

void HandlerRun::CheckType(const internal::Stored& stored, bool writes) {
  const StoredSchema::Mismatch mismatch = schema_.CheckUse(stored, writes);
  if (!mismatch || !position_.is_strict) return;
  Fail(Named(stored.storage, stored.name) + " does not match the service's schema", *mismatch);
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
    Fail("a row of " + Named(stored.storage, stored.name) + " exceeds 17 MiB");
  }
  auto flaw = ValueFlaw(*stored.type.key, key, rules);
  if (!flaw) flaw = ValueFlaw(*stored.type.value, value, rules);
  if (!flaw) return;
  Fail(absl::StrCat("a row of ", Named(stored.storage, stored.name),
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
}

void HandlerRun::WaitFor(std::string_view event, Duration timeout) {
  if (wait_) Fail("the handler called WaitFor twice; it can wait for one event");
  const uint16_t bucket = BucketOf(event);
  wait_ = Wait{bucket, own_.GetNumber(kEventBuckets + Pack(bucket)),
               std::clamp(timeout, Duration(0), kLongestWait)};
}

void HandlerRun::Notify(std::string_view event) {
  notified_.Set(kEventBuckets + Pack(BucketOf(event)), Pack(index()));
}

std::optional<std::string> HandlerRun::GetRow(std::string_view table, std::string_view key) {
  return tables_.Get(TableKey(table, key));
}

std::vector<machine::Row> HandlerRun::ScanRows(std::string_view table,
                                               const internal::RowRange& range) {
  const std::string head = TableKey(table, "");
  internal::RowRange stored = range;
  stored.prefix.insert(0, head);
  stored.from.insert(0, head);
  if (stored.to) stored.to->insert(0, head);
  std::vector<machine::Row> rows = tables_.Scan(stored);
  for (machine::Row& row : rows) row.key.erase(0, head.size());
  return rows;
}

void HandlerRun::RejectRow(std::string_view table, std::string_view key) {
  schema_.Disown(table);
  Fail(absl::StrCat("the row ", Quoted(key), " of the table ", Quoted(table),
                    " does not have the table's types; do two tables have this name?"));
}

void HandlerRun::SetRow(std::string_view table, std::string_view key,
                        std::optional<std::string> value) {
  tables_.Set(TableKey(table, key), std::move(value));
}

void HandlerRun::RequireHandler(Handlers::Kind kind, std::string_view name) const {
  if (handlers_.Find(kind, name, position_.version) != nullptr) return;
  Fail(absl::StrCat(kind == Handlers::Kind::kTimer ? "the timer " : "the outbox ", Quoted(name),
                    " has no handler; pass it to Service::Handle"));
}

void HandlerRun::SetTimer(std::string_view timer, std::string_view key,
                          std::optional<Duration> delay) {
  RequireHandler(Handlers::Kind::kTimer, timer);
  StoreTimer(own_, {std::string(timer), std::string(key)}, delay, index());
}

uint64_t HandlerRun::AddMessage(std::string_view outbox, std::string_view message) {
  RequireHandler(Handlers::Kind::kOutbox, outbox);
  return QueueMessage(own_, outbox, message);
}

}  // namespace lockstep::service
