#include "docs-memory/memory/caller_filter.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/dates.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

using ChangeElement = absl::FunctionRef<absl::StatusOr<Value>(const Element&)>;

// A copy of a document or an array, with other values. Any other value stays as it is.
absl::StatusOr<Value> WithChangedElements(ValueRef container, ChangeElement change) {
  if (!container.is_container()) return Value(container);
  DocumentBuilder changed;
  ElementReader reader(container);
  for (Element element; reader.Next(&element);) {
    ASSIGN_OR_RETURN(const Value value, change(element));
    changed.Add(element.name, value);
  }
  return Value::Of(container.type, changed.Build().bytes());
}

// Replaces the text in the conditions on a field with the dates that it spells.
struct OperandDates final {
  absl::StatusOr<Value> InFilter(ValueRef filter) {
    return WithChangedElements(filter, [&](const Element& one) -> absl::StatusOr<Value> {
      if (filter.is(Type::kArray) || one.name == "$and" || one.name == "$or" || one.name == "$nor")
        return InFilter(one.value);
      return one.name == field ? InCondition(one.value) : Value(one.value);
    });
  }

  absl::StatusOr<Value> InCondition(ValueRef condition) {
    const auto marked =
        condition.is(Type::kDocument) ? FindField(condition, "$localDate") : std::nullopt;
    const ValueRef text = marked.value_or(condition);
    const auto date = text.is(Type::kString) && (marked || reads_plain_text)
                          ? TextDate::Parse(text.string())
                          : std::nullopt;
    // Without a named zone, Python's naive datetime is a time in UTC.
    const auto first_exact_form = marked ? TextDate::Form::kLocalTime : TextDate::Form::kInstant;
    if (text.is(Type::kDate) || (date && date->form >= first_exact_form)) has_instants = true;
    if (date) return Value::Date(date->InstantIn(zone));
    if (marked) {
      return Error(ErrorCode::kQuery, field, ToText(text),
                   "$localDate needs text such as 2026-03-01 or 2026-03-01T08:00");
    }
    return WithChangedElements(condition, [&](const Element& one) -> absl::StatusOr<Value> {
      const bool has_operands =
          condition.is(Type::kArray) || (one.name.starts_with('$') && one.name != "$regex");
      return has_operands ? InCondition(one.value) : Value(one.value);
    });
  }

  std::string_view field;
  const TimeZone* zone = nullptr;
  bool reads_plain_text = true;
  bool has_instants = false;  // operands other than days and plain text without an offset
};

// The day and the time with which a text begins, read as UTC.
std::optional<int64_t> TimeSpelledBy(std::string_view text) {
  for (const std::string_view form :
       {"2001-01-01T00:00:00.000", "2001-01-01T00:00:00.00", "2001-01-01T00:00:00.0",
        "2001-01-01T00:00:00", "2001-01-01T00:00", "2001-01-01"}) {
    const auto date = TextDate::Parse(text.substr(0, form.size()));
    if (date && date->form != TextDate::Form::kInstant) return date->ms;
  }
  return std::nullopt;
}

// The dates with which the conditions compare the field, clamped.
std::vector<int64_t> DatesComparedWith(const std::vector<FilterNode>& nodes,
                                       std::string_view field) {
  std::vector<int64_t> dates;
  const auto add = [&](const Value& value) {
    if (value.type() == Type::kDate) dates.push_back(ClampDate(value.ref().int64()));
  };
  for (const FilterNode& node : nodes) {
    std::ranges::copy(DatesComparedWith(node.children, field), std::back_inserter(dates));
    if (node.field != field) continue;
    add(node.operand);
    std::ranges::for_each(node.list, add);
  }
  return dates;
}

// Whether a condition is meant for the field's stored text or number.
bool TestsStoredForm(const std::vector<FilterNode>& nodes, std::string_view field) {
  const auto is_stored_form = [](const Value& value) {
    return value.type() == Type::kString || IsNumber(value.type());
  };
  return std::ranges::any_of(nodes, [&](const FilterNode& node) {
    return (node.field == field &&
            (is_stored_form(node.operand) || std::ranges::any_of(node.list, is_stored_form) ||
             !node.regexes.empty() || node.op == FilterOp::kType)) ||
           TestsStoredForm(node.children, field);
  });
}

// Where a field is also compared with other text, a number or a pattern, all its plain text is
// meant for the stored form.
absl::StatusOr<Document> WithOperandDates(const MemoryView& view, Document filter,
                                          std::vector<std::string_view>& text_fields,
                                          std::vector<std::string_view>& spelled_fields) {
  for (const std::string_view field : {kBeginNames.date, kEndNames.date}) {
    OperandDates dates{field, view.zone.get()};
    ASSIGN_OR_RETURN(Value dated, dates.InFilter(filter.ref()));
    if (dated.ref().bytes == filter.view()) continue;
    const Document all_dated = Document::FromBytes(std::string(dated.ref().bytes));
    ASSIGN_OR_RETURN(const Filter parsed, view.ParseFilter(all_dated, ""));
    if (TestsStoredForm(parsed.conjuncts(), field)) {
      dates.reads_plain_text = false;
      ASSIGN_OR_RETURN(dated, dates.InFilter(filter.ref()));
    }
    text_fields.push_back(field);
    if (view.zone == nullptr && !dates.has_instants) spelled_fields.push_back(field);
    filter = Document::FromBytes(std::string(dated.ref().bytes));
  }
  return filter;
}

std::vector<std::string_view> ComparedDateFields(const Filter& filter) {
  std::vector<std::string_view> fields{"at", kValidUntil};
  std::erase_if(fields, [&](std::string_view field) {
    return DatesComparedWith(filter.conjuncts(), field).empty();
  });
  return fields;
}

// Lets imported dates pass each condition on a date. The other conditions keep their indexes.
absl::Status AddWidened(ValueRef filter, bool has_zone, std::vector<Document>& conditions) {
  ElementReader reader(filter);
  for (Element field; reader.Next(&field);) {
    if (field.name == "$and") {
      ElementReader parts(field.value);
      for (Element part; parts.Next(&part);)
        RETURN_IF_ERROR(AddWidened(part.value, has_zone, conditions));
      continue;
    }
    std::vector<Document> any{Document{{field.name, field.value}}};
    ASSIGN_OR_RETURN(const Filter parsed, Filter::Parse(any[0].view()));
    for (const std::string_view name : ComparedDateFields(parsed)) {
      any.push_back({{name, Document{{"$type", Value::Array({"string", "number"})}}}});
      if (!has_zone) continue;
      // A zone moves a stored date by less than a day, so only one near a bound can cross it.
      const auto dates = DatesComparedWith(parsed.conjuncts(), name);
      any.push_back({{name, Document{{"$gte", Value::Date(std::ranges::min(dates) - kDayMs)},
                                     {"$lte", Value::Date(std::ranges::max(dates) + kDayMs)}}}});
    }
    conditions.push_back(any.size() == 1 ? any[0] : Document{{"$or", BuildArray(any)}});
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CallerFilter> CallerFilter::Parse(const MemoryView& view, const Document& filter,
                                                 const std::string& search) {
  CallerFilter result;
  ASSIGN_OR_RETURN(const Document dated,
                   WithOperandDates(view, filter, result.text_fields_, result.spelled_fields_));
  ASSIGN_OR_RETURN(result.parsed_, view.ParseFilter(dated, search));
  result.superset_ = dated;
  result.date_fields_ = ComparedDateFields(result.parsed_);
  std::erase_if(result.date_fields_, [&](std::string_view field) {
    return TestsStoredForm(result.parsed_.conjuncts(), field);
  });
  if (result.date_fields_.empty()) return result;
  std::vector<Document> conditions;
  RETURN_IF_ERROR(AddWidened(dated.ref(), view.zone != nullptr, conditions));
  result.superset_ = {{"$and", BuildArray(conditions)}};
  return result;
}

bool CallerFilter::Matches(const Memory& memory) const {
  if (date_fields_.empty()) return parsed_.Matches(memory.stored.document.view());
  DocumentBuilder dated;
  ElementReader reader(memory.stored.document.view());
  for (Element field; reader.Next(&field);) {
    const bool is_compared = std::ranges::count(date_fields_, field.name) > 0;
    std::optional<int64_t> ms;
    if (is_compared && std::ranges::contains(spelled_fields_, field.name))
      ms = TimeSpelledBy(memory.String(field.name));
    if (is_compared && !ms) ms = InstantField(memory, field.name);
    if (is_compared && !ms && std::ranges::contains(text_fields_, field.name))
      ms = TimeSpelledBy(memory.String(field.name));
    if (ms && (!field.value.is(Type::kDate) || *ms != ClampDate(field.value.int64()))) {
      dated.Add(field.name, Value::Date(*ms));
    } else {
      dated.Add(field.name, field.value);
    }
  }
  return parsed_.Matches(dated.Build().view());
}

absl::Status CallerFilter::ForEach(Fiber& fiber, const MemoryView& view,
                                   absl::FunctionRef<absl::Status(Memory)> visit) const {
  return view.ForEach(fiber, superset_, "", {}, [&](Memory memory) {
    return date_fields_.empty() || Matches(memory) ? visit(std::move(memory)) : absl::OkStatus();
  });
}

}  // namespace lockstep::docs::memory
