#include "docs-memory/memory/caller_filter.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/dates.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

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
  ASSIGN_OR_RETURN(result.parsed_, view.ParseFilter(filter, search));
  result.superset_ = filter;
  result.date_fields_ = ComparedDateFields(result.parsed_);
  std::erase_if(result.date_fields_, [&](std::string_view field) {
    return TestsStoredForm(result.parsed_.conjuncts(), field);
  });
  if (result.date_fields_.empty()) return result;
  std::vector<Document> conditions;
  RETURN_IF_ERROR(AddWidened(filter.ref(), view.zone != nullptr, conditions));
  result.superset_ = {{"$and", BuildArray(conditions)}};
  return result;
}

bool CallerFilter::Matches(const Memory& memory) const {
  if (date_fields_.empty()) return parsed_.Matches(memory.stored.document.view());
  DocumentBuilder dated;
  ElementReader reader(memory.stored.document.view());
  for (Element field; reader.Next(&field);) {
    const bool is_compared = std::ranges::count(date_fields_, field.name) > 0;
    const auto ms = is_compared ? InstantField(memory, field.name) : std::nullopt;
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
