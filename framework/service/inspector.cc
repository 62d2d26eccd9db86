#include "framework/service/inspector.h"

#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

using JsonPart = ValueJson::Part;

constexpr size_t kListedTablesMax = 10'000;

std::string StateOfMessage(std::string_view row_key) {
  if (row_key.starts_with(kDeadLetters)) return "dead";
  if (row_key.starts_with(kPausedMessages)) return "paused";
  return row_key.starts_with(kQueuedMessages) ? "queued" : "behind_its_key";
}

bool IsMessageRow(std::string_view key) {
  return key.starts_with(kDeadLetters) || key.starts_with(kPausedMessages) ||
         key.starts_with(kQueuedMessages) || key.starts_with(kOrderedMessages);
}

// The rows of the messages that a command of the leader reports as delivered.
std::set<std::string> DeliveredRows(const CallParts& call) {
  std::vector<Outcome> outcomes;
  if (call.method == kOutcomesCommand)
    outcomes = Codec<std::vector<Outcome>>::Decode(call.message).value_or(outcomes);
  if (call.method == kDeliveredCommand && call.message.size() % (2 * sizeof(uint64_t)) == 0)
    outcomes = DecodeDelivered(call.message);
  std::set<std::string> keys;
  for (const Outcome& outcome : outcomes) {
    if (outcome.verdict == Outcome::Verdict::kDelivered)
      keys.insert(kQueuedMessages + Pack(outcome.position));
  }
  return keys;
}

}  // namespace

const std::optional<TypeGraph>& Inspector::TypeOf(internal::Storage storage,
                                                  const std::string& name) {
  const auto [known, is_new] = types_.try_emplace({storage, name});
  if (!is_new) return known->second;
  const internal::RowType* const declared = context_.handlers.TypeOf(storage, name, version_);
  return known->second =
             declared != nullptr ? TypeGraph::Of(*declared) : StoredTypeOf(records_, storage, name);
}

std::string Inspector::Begin() const {
  return context_.handlers.slots().count == 0 ? "{"
                                              : absl::StrCat(R"({"slot":)", context_.slot, ",");
}

absl::StatusOr<InspectionPage> Inspector::Inspect(const Inspection& asked) {
  switch (asked.subject) {
    case Inspection::Subject::kTables:
      return ListTables();
    case Inspection::Subject::kRows:
      return ListRows(asked);
    case Inspection::Subject::kSetTimers:
      return ListTimers(asked);
    case Inspection::Subject::kMessages:
      return ListMessages(
          asked, absl::StrCat(kDeadLetters, kPausedMessages, kQueuedMessages, kOrderedMessages));
    case Inspection::Subject::kDeadMessages:
      return ListMessages(asked, kDeadLetters);
    case Inspection::Subject::kMigrations:
      return ListMigrations();
    case Inspection::Subject::kSlots:
      break;
  }
  return absl::InvalidArgumentError("this member does not know that subject; upgrade it");
}

InspectionPage Inspector::ListTables() {
  std::set<std::string> names;
  for (const auto& [name, versions] : context_.handlers.all(Handlers::Kind::kTable))
    names.insert(name);
  for (std::string from; names.size() < kListedTablesMax;) {
    const std::vector<machine::Row> next = tables_.Scan({.from = from, .limit = 1});
    if (next.empty()) break;
    std::string_view key = next.front().key;
    from = TableKey(*names.insert(internal::TakeEscaped(key).value()).first, "");
    ++from.back();
  }
  InspectionPage page;
  for (const std::string& name : names) {
    const std::optional<TypeGraph>& type = TypeOf(internal::Storage::kTable, name);
    page.items.push_back(
        absl::StrCat(R"({"table":)", JsonString(name), R"(,"key":)",
                     JsonString(type ? TypeText(*type, JsonPart::kKey) : "unknown"), R"(,"value":)",
                     JsonString(type ? TypeText(*type, JsonPart::kValue) : "unknown"), "}"));
  }
  return page;
}

InspectionPage Inspector::ListMigrations() const {
  InspectionPage page;
  if (version_ < context_.handlers.version()) {
    page.items.push_back(absl::StrCat(Begin(), R"("migration":"the upgrade from version )",
                                      version_, " to ", context_.handlers.version(),
                                      R"(","rows":0})"));
  }
  for (const auto& [id, state] : UnfinishedBackfills(own_)) {
    page.items.push_back(absl::StrCat(
        Begin(), R"("migration":)", JsonString(DescribeBackfill(id)), R"(,"rows":)", state.rows,
        state.error.empty() ? "" : R"(,"error":)" + JsonString(state.error), "}"));
  }
  return page;
}

absl::StatusOr<InspectionPage> Inspector::ListRows(const Inspection& asked) {
  const std::optional<TypeGraph>& type = TypeOf(internal::Storage::kTable, asked.name);
  const auto fetch = [&](const internal::RowRange& part) {
    return ScanTable(tables_, asked.name, part);
  };
  if (!type && (!asked.key.empty() || fetch({.limit = 1}).empty())) {
    return absl::NotFoundError(absl::StrCat("the service has not written a table ",
                                            Quoted(asked.name), "; see `lockstep service tables`"));
  }
  ASSIGN_OR_RETURN(const internal::RowRange range,
                   type ? RangeOfKey(*type, asked.key) : internal::RowRange());
  InspectionPage page;
  const auto add = [&](const machine::Row& row) {
    page.items.push_back(absl::StrCat(Begin(), R"("key":)",
                                      json_.Render(type, JsonPart::kKey, row.key), R"(,"value":)",
                                      json_.Render(type, JsonPart::kValue, row.value), "}"));
  };
  ASSIGN_OR_RETURN(page.next_token, internal::ReadRowPage(asked.name, range, asked.limit,
                                                          asked.token, fetch, add, history_));
  return page;
}

std::string Inspector::TimerJson(const TimerId& id) {
  std::string json = absl::StrCat(
      R"("timer":)", JsonString(id.name), R"(,"key":)",
      json_.Render(TypeOf(internal::Storage::kTimer, id.name), JsonPart::kKey, id.key));
  const std::optional<TimerOptions> timer = ReadTimer(own_, id);
  if (!timer) return json + R"(,"is_set":false)";
  json += timer->at ? R"(,"at":)" + JsonTime(*timer->at)
                    : absl::StrCat(R"(,"after_ms":)", timer->after / Milliseconds(1));
  if (timer->every > Duration(0))
    absl::StrAppend(&json, R"(,"every_ms":)", timer->every / Milliseconds(1));
  if (const auto error = own_.Get(kFailingTimers + Pack(id.name, id.key)))
    json += R"(,"error":)" + JsonString(*error);
  return json;
}

absl::StatusOr<InspectionPage> Inspector::ListTimers(const Inspection& asked) {
  internal::RowRange range{.prefix = kTimers + (asked.name.empty() ? "" : Pack(asked.name))};
  // Those of the outbox, which have no name, come first.
  range.from = kTimers + Pack(std::string(1, '\0'));
  InspectionPage page;
  const auto add = [&](const machine::Row& row) {
    page.items.push_back(Begin() + TimerJson(TimerIdOf(row.key)) + "}");
  };
  ASSIGN_OR_RETURN(page.next_token, internal::ReadRowPage("", range, asked.limit, asked.token,
                                                          own_.Fetcher(), add, history_));
  return page;
}

std::string Inspector::MessageJson(std::string_view row_key, const StoredMessage& message) {
  const StoredMessage::Notes& notes = message.notes;
  const auto* inbox =
      notes.is_of_inbox ? context_.handlers.Find(Handlers::Kind::kInbox, message.outbox) : nullptr;
  const std::optional<TypeGraph> type = inbox != nullptr
                                            ? TypeGraph::Of(inbox->type)
                                            : TypeOf(internal::Storage::kOutbox, message.outbox);
  return absl::StrCat(
      R"("id":")", context_.slot > 0 ? absl::StrCat(context_.slot, ".") : "",
      MarkMessageId(history_, message.id), notes.is_of_inbox ? R"(","inbox":)" : R"(","outbox":)",
      JsonString(message.outbox), R"(,"state":")", StateOfMessage(row_key), R"(","failures":)",
      message.failures, notes.error.empty() ? "" : R"(,"error":)" + JsonString(notes.error),
      notes.order_key ? R"(,"order_key":)" + JsonString(*notes.order_key) : "", R"(,"message":)",
      json_.Render(type, JsonPart::kValue, message.bytes));
}

// A token begins with the letter of its range.
absl::StatusOr<InspectionPage> Inspector::ListMessages(const Inspection& asked,
                                                       std::string_view ranges) {
  const size_t at = asked.token.empty() ? 0 : ranges.find(asked.token.front());
  if (at == std::string_view::npos)
    return absl::InvalidArgumentError("the page token is malformed");
  const std::string range(1, ranges[at]);
  InspectionPage page;
  const auto add = [&](const machine::Row& row) {
    const StoredMessage message = StoredMessage::Decode(row.value);
    if (asked.name.empty() || asked.name == message.outbox)
      page.items.push_back(Begin() + MessageJson(row.key, message) + "}");
  };
  ASSIGN_OR_RETURN(const std::string next,
                   internal::ReadRowPage("", {range}, asked.limit,
                                         asked.token.substr(asked.token.empty() ? 0 : 1),
                                         own_.Fetcher(), add, history_));
  page.next_token = next.empty() ? std::string(ranges.substr(at + 1, 1)) : range + next;
  return page;
}

std::string Inspector::ChangeJson(const machine::AppliedCommand::Change& change) {
  if (change.column == machine::Column::kPrimary) {
    std::string_view key = change.key;
    const std::string table = internal::TakeEscaped(key).value();
    const std::optional<TypeGraph>& type = TypeOf(internal::Storage::kTable, table);
    const auto value = [&](const std::optional<std::string>& bytes) {
      return bytes ? json_.Render(type, JsonPart::kValue, *bytes) : "null";
    };
    return absl::StrCat(R"("table":)", JsonString(table), R"(,"key":)",
                        json_.Render(type, JsonPart::kKey, key), R"(,"before":)",
                        value(change.before), R"(,"after":)", value(change.after));
  }
  if (change.column != machine::Column::kIndex) return {};
  if (change.key.starts_with(kTimers)) {
    const TimerId id = TimerIdOf(change.key);
    return id.name == kRedeliveryTimer ? "" : TimerJson(id);
  }
  if (IsMessageRow(change.key)) {
    return MessageJson(change.key,
                       StoredMessage::Decode(change.after.value_or(change.before.value_or("")))) +
           (change.after ? "" : R"(,"has_left":true)");
  }
  if (!change.key.starts_with(kLetters) || !change.after) return {};
  const auto letter = Decoded<Letter>(*change.after);
  const auto* inbox = context_.handlers.Find(Handlers::Kind::kInbox, letter.inbox);
  return absl::StrCat(
      R"("inbox":)", JsonString(letter.inbox), R"(,"to_slot":)",
      Decoded<uint32_t>(change.key.substr(1, sizeof(uint64_t))), R"(,"message":)",
      json_.Render(inbox != nullptr ? std::optional(TypeGraph::Of(inbox->type)) : std::nullopt,
                   JsonPart::kValue, letter.bytes));
}

std::string Inspector::Describe(const machine::AppliedCommand& applied) {
  const CallParts call = SplitRequest(applied.command);
  const auto* handler = context_.handlers.Find(Handlers::Kind::kMethod, call.method, version_);
  std::string json =
      handler != nullptr
          ? R"("method":)" + JsonString(call.method)
          : R"("framework":)" + JsonString(call.method.substr(call.method.empty() ? 0 : 1));
  if (call.principal) json += R"(,"principal":)" + JsonString(*call.principal);
  if (handler != nullptr) {
    const std::optional<TypeGraph> type = TypeGraph::Of(handler->type);
    json += R"(,"request":)" + json_.Render(type, JsonPart::kKey, call.message);
    const absl::StatusOr<std::string_view> response = internal::DecodeResult(applied.result);
    json += response.ok() ? R"(,"response":)" + json_.Render(type, JsonPart::kValue, *response)
                          : R"(,"error":)" + JsonString(response.status().ToString());
    if (IsWaitingResult(applied.result)) json += R"(,"waits":true)";
  }
  std::vector<std::string> changes;
  const std::set<std::string> delivered = DeliveredRows(call);
  for (const machine::AppliedCommand::Change& change : applied.changes) {
    const std::string members = ChangeJson(change);
    if (members.empty()) continue;
    const bool is_delivered =
        change.column == machine::Column::kIndex && delivered.contains(change.key);
    changes.push_back("{" + members + (is_delivered ? R"(,"is_delivered":true})" : "}"));
  }
  return absl::StrCat(json, R"(,"changes":[)", absl::StrJoin(changes, ","), "]");
}

}  // namespace lockstep::service
