#include "sim/scenario/call_text.h"

#include <boost/json.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/calls/call_format.h"
#include "framework/service/stored_schema.h"
#include "framework/service/value_json.h"
#include "sim/scenario/handler_events.h"

namespace lockstep::sim {
namespace {

using service::TypeGraph;
using ShownPart = service::ValueJson::Part;

constexpr size_t kShownJsonBytes = 400;
constexpr size_t kKeysPerRequestMax = 4;
constexpr size_t kRenderStackBytes = size_t{1} << 20;

std::string JsonOfPart(const std::optional<TypeGraph>& type, ShownPart part,
                       std::string_view bytes) {
  if (!type) return ShowBytes(bytes);
  limits::Tuner* const tuner = std::exchange(limits::current_tuner, nullptr);
  std::string json;
  fiber::Scheduler scheduler({kRenderStackBytes}, nullptr);
  fiber::Scope scope(scheduler);
  scope.Spawn("report",
              [&](Fiber& fiber) { json = service::ValueJson(fiber).Render(type, part, bytes); });
  scheduler.RunReady();
  while (scope.size() > 0 && scheduler.next_deadline() != kNoDeadline) {
    scheduler.AdvanceTo(scheduler.next_deadline());
    scheduler.RunReady();
  }
  limits::current_tuner = tuner;
  return json;
}

std::string ShownJson(const std::optional<TypeGraph>& type, ShownPart part,
                      std::string_view bytes) {
  std::string json = JsonOfPart(type, part, bytes);
  return json.size() <= kShownJsonBytes ? json : json.substr(0, kShownJsonBytes) + "...";
}

// Protobuf's JSON has large numbers as strings.
void CollectScalars(const boost::json::value& value, std::vector<std::string>& texts,
                    std::vector<std::string>& numbers) {
  if (value.is_object()) {
    for (const auto& member : value.get_object()) CollectScalars(member.value(), texts, numbers);
  } else if (value.is_array()) {
    for (const auto& element : value.get_array()) CollectScalars(element, texts, numbers);
  } else if (value.is_number()) {
    numbers.push_back(boost::json::serialize(value));
  } else if (value.is_string() && !value.get_string().empty()) {
    std::string text(value.get_string());
    const bool is_number = text.find_first_not_of("-0123456789") == std::string::npos;
    (is_number ? numbers : texts).push_back(std::move(text));
  }
}

std::optional<TypeGraph> TypeOfTable(service::Handlers handlers, const std::string& table,
                                     ReplayedMachine& model) {
  std::optional<TypeGraph> type;
  const auto find_stored_type = [&](Fiber& fiber, const machine::StoreView& view) {
    type = service::StoredTypeOf(service::Rows(fiber, view, machine::Column::kSystem),
                                 internal::Storage::kTable, table);
  };
  limits::Tuner* const tuner = std::exchange(limits::current_tuner, nullptr);
  model.Read(find_stored_type).IgnoreError();
  limits::current_tuner = tuner;
  const auto* const declared = handlers.TypeOf(internal::Storage::kTable, table, UINT32_MAX);
  if (!type && declared != nullptr) type = TypeGraph::Of(*declared);
  return type;
}

// What service::Quoted has written.
struct Quotation final {
  size_t at = 0;
  size_t size = 0;
  std::string bytes{};
};

std::optional<Quotation> QuotedAfter(const std::string& text, const std::string& words,
                                     size_t from = 0) {
  const size_t found = text.find(words + " '", from);
  if (found == std::string::npos) return std::nullopt;
  Quotation quote{found + words.size() + 1};
  size_t end = quote.at + 1;
  while (end < text.size() && text[end] != '\'') end += text[end] == '\\' ? 2 : 1;
  quote.size = end + 1 - quote.at;
  if (!absl::CUnescape(text.substr(quote.at + 1, quote.size - 2), &quote.bytes))
    return std::nullopt;
  return quote;
}

}  // namespace

std::string ShowBytes(std::string_view bytes) {
  constexpr size_t kShownBytes = 100;
  return absl::StrCat("'", absl::CHexEscape(std::string(bytes.substr(0, kShownBytes))),
                      bytes.size() > kShownBytes ? "'..." : "'");
}

const service::Handlers::Handler* CallText::MethodOf(std::string_view request) const {
  if (!handlers_) return nullptr;
  return handlers_->Find(service::Handlers::Kind::kMethod, service::SplitRequest(request).method);
}

std::string CallText::Request(std::string_view request) const {
  const auto* const method = MethodOf(request);
  if (method == nullptr) return ShowBytes(request);
  const service::CallParts call = service::SplitRequest(request);
  return absl::StrCat(std::string(call.method), " ",
                      ShownJson(TypeGraph::Of(method->type), ShownPart::kKey, call.message),
                      call.principal ? " by " + ShowBytes(*call.principal) : "");
}

std::string CallText::Result(std::string_view request, std::string_view result) const {
  const auto* const method = MethodOf(request);
  if (method == nullptr || IsWaitingResult(result)) return ShowBytes(result);
  const absl::StatusOr<std::string_view> response = internal::DecodeResult(result);
  return response.ok() ? ShownJson(TypeGraph::Of(method->type), ShownPart::kValue, *response)
                       : response.status().ToString();
}

std::vector<std::string> CallText::Keys(std::string_view request) const {
  const service::CallParts call = service::SplitRequest(request);
  std::vector<std::string> texts;
  std::vector<std::string> numbers;
  if (const auto* const method = MethodOf(request)) {
    boost::system::error_code ignored;  // the value is then null
    const std::string json = JsonOfPart(TypeGraph::Of(method->type), ShownPart::kKey, call.message);
    CollectScalars(boost::json::parse(json, ignored), texts, numbers);
  }
  if (texts.size() > kKeysPerRequestMax) texts.resize(kKeysPerRequestMax);
  if (texts.empty()) texts.emplace_back(numbers.empty() ? call.method : numbers.front());
  return texts;
}

std::string CallText::Write(std::string_view row_key, const std::optional<std::string>& value,
                            ReplayedMachine& model) const {
  const std::string table = internal::TakeEscaped(row_key).value_or("");
  const std::optional<TypeGraph> type = TypeOfTable(handlers_.value(), table, model);
  return absl::StrCat(table, " ", ShownJson(type, ShownPart::kKey, row_key),
                      value ? " = " + ShownJson(type, ShownPart::kValue, *value) : " is deleted");
}

std::string CallText::Argument(service::Handlers::Kind kind, std::string_view name,
                               std::string_view bytes) const {
  const auto* const handler = handlers_.value().Find(kind, name);
  if (handler == nullptr) return ShowBytes(bytes);
  return ShownJson(TypeGraph::Of(handler->type),
                   kind == service::Handlers::Kind::kTimer ? ShownPart::kKey : ShownPart::kValue,
                   bytes);
}

std::string CallText::Effects(std::string_view command, const ReplayedMachine::Outcome& outcome,
                              WallTime time, ReplayedMachine& model) const {
  using Kind = service::Handlers::Kind;
  constexpr size_t kShownMax = 3;
  if (!handlers_) return "";
  std::string text;
  size_t runs = 0;
  for (const HandlerEvent& event : EventsOf(command, outcome, time)) {
    if (event.kind == Kind::kMethod || event.kind == Kind::kBackfill ||
        (event.met != Met::kSuccess && event.met != Met::kDrop && event.met != Met::kGivingUp) ||
        ++runs > kShownMax)
      continue;
    const char* verb = event.met == Met::kDrop ? " dropped " : " delivered ";
    if (event.met == Met::kGivingUp) verb = " has the dead letter ";
    if (event.kind == Kind::kTimer) verb = " fired for the key ";
    absl::StrAppend(&text, "; ", service::Quoted(event.name), verb,
                    Argument(event.kind, event.name, event.argument));
  }
  size_t writes = 0;
  for (const auto& row : outcome.changes) {
    if (row.column == machine::Column::kPrimary && ++writes <= kShownMax)
      absl::StrAppend(&text, "; ", Write(row.key, row.after, model));
  }
  return runs > kShownMax || writes > kShownMax ? text + "; ..." : text;
}

std::string CallText::WithTypedKeys(std::string error, ReplayedMachine& model) const {
  using Kind = service::Handlers::Kind;
  if (!handlers_) return error;
  const auto timer = QuotedAfter(error, "the timer");
  if (const auto key = QuotedAfter(error, "for the key"); key && timer)
    error.replace(key->at, key->size, Argument(Kind::kTimer, timer->bytes, key->bytes));
  const auto* const index =
      handlers_->Find(Kind::kIndex, QuotedAfter(error, "the index").value_or(Quotation()).bytes);
  const std::string table =
      index != nullptr ? index->table : QuotedAfter(error, "the table").value_or(Quotation()).bytes;
  for (auto row = QuotedAfter(error, "the row"); row; row = QuotedAfter(error, "the row", row->at))
    error.replace(row->at, row->size,
                  ShownJson(TypeOfTable(*handlers_, table, model), ShownPart::kKey, row->bytes));
  return error;
}

}  // namespace lockstep::sim
