#include "framework/service/handler_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::service {
namespace {

constexpr Duration kLongestWait = Seconds(3600);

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

void HandlerRun::Fail(std::string message) {
  throw Misuse{std::move(message)};  // lint: allow(throw) leaves the handler; Guard catches it
}

void HandlerRun::WriteTo(machine::StoreTransaction& store) {
  tables_.WriteTo(store);
  own_.WriteTo(store);
  notified_.WriteTo(store);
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
