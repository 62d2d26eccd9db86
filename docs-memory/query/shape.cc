#include "docs-memory/query/shape.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

bool IsTextScore(ValueRef value) {
  return value.is(Type::kDocument) && value == Document{{"$meta", "textScore"}}.ref();
}

bool SortSpec::has_score() const {
  return std::any_of(fields_.begin(), fields_.end(),
                     [](const SortField& field) { return field.is_score; });
}

absl::StatusOr<SortSpec> SortSpec::Parse(std::string_view document) {
  ASSIGN_OR_RETURN(SortSpec spec, ParseWithScore(document));
  if (!spec.has_score()) return spec;
  return Error(ErrorCode::kQuery, "$meta", "",
               "sorts only in a store's find and $sort; sort by 1 or -1");
}

absl::StatusOr<SortSpec> SortSpec::ParseWithScore(std::string_view document) {
  SortSpec spec;
  ElementReader reader(document);
  Element element;
  while (reader.Next(&element)) {
    SortField& field = spec.fields_.emplace_back();
    field.field = element.name;
    ASSIGN_OR_RETURN(field.path, ParsePath(element.name));
    const int64_t order = IsNumber(element.value.type) ? ToInteger(element.value).value_or(0) : 0;
    field.is_score = IsTextScore(element.value);
    if (order != 1 && order != -1 && !field.is_score) {
      return Error(ErrorCode::kQuery, element.name, ToText(element.value), "sort by 1 or -1");
    }
    field.ascending = order == 1;
    if (spec.fields_.size() > kFieldsMax) {
      return Error(ErrorCode::kQuery, element.name, "", "more than eight fields to sort by");
    }
  }
  return spec;
}

std::string SortSpec::KeyOf(std::string_view document, std::string_view id) const {
  return KeyOf(document, id, 0);
}

std::string SortSpec::KeyOf(std::string_view document, std::string_view id, int64_t score) const {
  std::string key;
  for (const SortField& field : fields_) {
    if (field.is_score) {
      key += docs::KeyOf(Value(-score));
    } else {
      AppendSortKey(document, field.path, field.ascending, key);
    }
  }
  key += id;
  return key;
}

// What happens to one field: a leaf does something, others lead to their children.
struct Projection::Node final {
  enum class Action { kDescend, kMark, kSlice, kElemMatch, kPositional };
  std::string name;
  Action action = Action::kDescend;
  int64_t skip = 0;   // kSlice; negative: from the end
  int64_t limit = 0;  // kSlice
  std::optional<ValueFilter> filter;
  std::vector<Node> children;

  const Node* Child(std::string_view child) const {
    const auto found = std::find_if(children.begin(), children.end(),
                                    [&](const Node& node) { return node.name == child; });
    return found == children.end() ? nullptr : &*found;
  }
};

Projection::Projection() = default;
Projection::Projection(Projection&&) noexcept = default;
Projection& Projection::operator=(Projection&&) noexcept = default;
Projection::~Projection() = default;

namespace {

constexpr std::string_view kKnown =
    "no such projection; there are 1, 0, {$slice: ...}, {$elemMatch: {...}} and \"array.$\": 1 "
    "(only a store's find also takes expressions and $meta)";

absl::Status BadProjection(std::string_view field, ValueRef value, std::string_view reason) {
  return Error(ErrorCode::kProjection, field, ToText(value), reason);
}

std::optional<bool> AsFlag(ValueRef value) {
  if (value.is(Type::kBool)) return value.boolean();
  if (IsNumber(value.type)) return CompareNumbers(value, Value(0)) != 0;
  return std::nullopt;
}

std::optional<int64_t> AsInteger(std::optional<ValueRef> value) {
  return value && IsNumber(value->type) ? ToInteger(*value) : std::nullopt;
}

void CopySlice(ValueRef array, int64_t skip, int64_t limit, std::string_view name, Writer& writer) {
  const auto count = static_cast<int64_t>(CountElements(array));
  const int64_t first = skip < 0 ? std::max<int64_t>(0, count + skip) : std::min(skip, count);
  const int64_t end = std::min(count, limit > count - first ? count : first + limit);
  const size_t inner = writer.Begin(name, Type::kArray);
  ElementReader reader(array);
  Element element;
  for (int64_t i = 0; reader.Next(&element); ++i) {
    if (i >= first && i < end) writer.Append(std::to_string(i - first), element.value);
  }
  writer.End(inner);
}

}  // namespace

absl::StatusOr<Projection::Node*> Projection::NodeAt(std::string_view field) {
  ASSIGN_OR_RETURN(const Path path, ParsePath(field));
  Node* node = root_.get();
  for (size_t i = 0; i < path.size(); ++i) {
    if (node->action != Node::Action::kDescend) {
      return Error(ErrorCode::kProjection, field, "", "a part of the path is projected, too");
    }
    auto child = std::find_if(node->children.begin(), node->children.end(),
                              [&](const Node& c) { return c.name == path[i]; });
    if (child == node->children.end()) {
      node->children.emplace_back().name = path[i];
      child = node->children.end() - 1;
    } else if (i + 1 == path.size()) {
      return Error(ErrorCode::kProjection, field, "",
                   "the path is there twice, or part of another");
    }
    node = &*child;
  }
  return node;
}

absl::Status Projection::AddPositional(std::string_view field, ValueRef value) {
  const std::optional<bool> flag = AsFlag(value);
  if (!flag || !*flag) return BadProjection(field, value, "an element can only be kept: 1");
  if (is_positional()) return BadProjection(field, value, "a projection has one $");
  const std::string_view array = field.substr(0, field.size() - 2);
  ASSIGN_OR_RETURN(Node * node, NodeAt(array));
  node->action = Node::Action::kPositional;
  ASSIGN_OR_RETURN(picked_, ParsePath(array));
  return absl::OkStatus();
}

absl::Status Projection::Add(std::string_view field, ValueRef value) {
  if (field.size() > 2 && field.substr(field.size() - 2) == ".$")
    return AddPositional(field, value);
  ASSIGN_OR_RETURN(Node * node, NodeAt(field));
  if (!value.is(Type::kDocument)) {
    node->action = Node::Action::kMark;
    return absl::OkStatus();
  }
  if (const auto slice = FindField(value, "$slice")) {
    node->action = Node::Action::kSlice;
    if (slice->is(Type::kArray)) {
      const auto skip = AsInteger(FindField(*slice, "0"));
      const auto limit = AsInteger(FindField(*slice, "1"));
      if (!skip || !limit || *limit <= 0)
        return BadProjection(field, value, "$slice needs [skip, limit]");
      node->skip = *skip;
      node->limit = *limit;
      return absl::OkStatus();
    }
    const auto count = AsInteger(slice);
    if (!count || *count == std::numeric_limits<int64_t>::min())
      return BadProjection(field, value, "$slice needs a whole number");
    node->skip = std::min<int64_t>(0, *count);
    node->limit = *count < 0 ? -*count : *count;
    return absl::OkStatus();
  }
  const auto condition = FindField(value, "$elemMatch");
  if (!condition || !condition->is(Type::kDocument)) return BadProjection(field, value, kKnown);
  node->action = Node::Action::kElemMatch;
  ASSIGN_OR_RETURN(node->filter, ValueFilter::Parse(condition->bytes));
  return absl::OkStatus();
}

// {a: {b: 1}} is {"a.b": 1}.
absl::Status Projection::AddAll(std::string_view document, const std::string& prefix, Said& said) {
  ElementReader reader(document);
  Element element;
  while (reader.Next(&element)) {
    const std::string field = prefix + std::string(element.name);
    std::optional<bool> flag = AsFlag(element.value);
    if (!flag && !element.value.is(Type::kDocument))
      return BadProjection(field, element.value, kKnown);
    if (!flag) {
      ElementReader inner(element.value);
      Element first;
      if (!inner.Next(&first)) return BadProjection(field, element.value, kKnown);
      if (first.name.substr(0, 1) != "$") {
        if (std::count(field.begin(), field.end(), '.') >= static_cast<ptrdiff_t>(kPathDepthMax))
          return BadProjection(field, ValueRef{}, "the path is too long");
        RETURN_IF_ERROR(AddAll(element.value.bytes, field + ".", said));
        continue;
      }
    }
    if (field == "_id" && flag) {
      said.id = flag;
      continue;
    }
    if (!flag && FindField(element.value, "$elemMatch")) flag = true;
    if (flag && said.including.value_or(*flag) != *flag)
      return BadProjection(field, element.value, "fields to keep and to leave out are mixed");
    if (flag) said.including = flag;
    RETURN_IF_ERROR(Add(field, element.value));
  }
  return absl::OkStatus();
}

absl::StatusOr<Projection> Projection::Parse(std::string_view document) {
  Projection projection;
  if (document.size() <= 5) return projection;
  projection.root_ = std::make_unique<Node>();
  Said said;
  RETURN_IF_ERROR(projection.AddAll(document, "", said));
  projection.including_ =
      said.including.value_or(said.id.value_or(false) && projection.root_->children.empty());
  projection.keeps_id_ = said.id.value_or(true);
  return projection;
}

absl::Status Projection::CheckFilter(const Filter& filter) const {
  if (!is_positional() || filter.IsAbout(picked_)) return absl::OkStatus();
  return Error(
      ErrorCode::kProjection, absl::StrCat(absl::StrJoin(picked_, "."), ".$"), "",
      "is the element that made the filter true, and the filter says nothing of the array");
}

Document Projection::Apply(const Document& document) const {
  return keeps_all() ? document : Shaped(document, std::nullopt);
}

absl::StatusOr<Document> Projection::Apply(const Document& document, const Filter& filter) const {
  if (!is_positional()) return Apply(document);
  const std::optional<size_t> at = filter.ElementFor(document.view(), picked_);
  bool is_missed = false;
  VisitPath(document.view(), picked_, [&](const ValueRef* value) {
    is_missed = !at && value != nullptr && value->is(Type::kArray) && CountElements(*value) > 0;
    return is_missed;
  });
  if (!is_missed) return Shaped(document, at);
  const auto id = document.Find("_id");
  return Error(ErrorCode::kProjection, absl::StrCat(absl::StrJoin(picked_, "."), ".$"),
               id ? ToText(*id) : std::string(),
               "no element of this document's array made the filter true");
}

Document Projection::Shaped(const Document& document, std::optional<size_t> at) const {
  std::string bytes;
  Writer writer(bytes);
  Fields(*root_, document.view(), at, writer);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

void Projection::Fields(const Node& node, std::string_view document, std::optional<size_t> at,
                        Writer& writer) const {
  ElementReader reader(document);
  Element element;
  while (reader.Next(&element)) {
    if (&node == root_.get() && element.name == "_id") {
      if (keeps_id_) writer.Append(element);
      continue;
    }
    const Node* const child = node.Child(element.name);
    if (child != nullptr) {
      Field(*child, element, at, writer);
    } else if (!including_) {
      writer.Append(element);
    }
  }
}

void Projection::Field(const Node& node, const Element& element, std::optional<size_t> at,
                       Writer& writer) const {
  const ValueRef value = element.value;
  switch (node.action) {
    case Node::Action::kMark:
      if (including_) writer.Append(element);
      return;
    case Node::Action::kSlice:
      if (!value.is(Type::kArray)) return writer.Append(element);
      return CopySlice(value, node.skip, node.limit, element.name, writer);
    case Node::Action::kElemMatch: {
      if (!value.is(Type::kArray)) return;
      ElementReader reader(value);
      Element inner;
      while (reader.Next(&inner)) {
        if (!node.filter->Matches(inner.value)) continue;
        const size_t array = writer.Begin(element.name, Type::kArray);
        writer.Append("0", inner.value);
        return writer.End(array);
      }
      return;
    }
    case Node::Action::kPositional:
      if (!value.is(Type::kArray)) return writer.Append(element);
      return CopySlice(value, static_cast<int64_t>(at.value_or(0)), at ? 1 : 0, element.name,
                       writer);
    case Node::Action::kDescend:
      break;
  }
  if (value.is(Type::kDocument)) {
    const size_t inner = writer.Begin(element.name, Type::kDocument);
    Fields(node, value.bytes, at, writer);
    return writer.End(inner);
  }
  if (!value.is(Type::kArray)) {
    if (!including_) writer.Append(element);
    return;
  }
  // In an array, what is true of the documents in it; others stay only if nothing is picked.
  const size_t array = writer.Begin(element.name, Type::kArray);
  ElementReader reader(value);
  Element inner;
  size_t index = 0;
  while (reader.Next(&inner)) {
    if (inner.value.is_container()) {
      Field(node, {std::to_string(index++), inner.value}, at, writer);
    } else if (!including_) {
      writer.Append(std::to_string(index++), inner.value);
    }
  }
  writer.End(array);
}

}  // namespace lockstep::docs
