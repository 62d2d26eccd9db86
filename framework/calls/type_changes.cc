#include "framework/calls/type_changes.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace lockstep::service {
namespace {

using Field = TypeGraph::Field;
using Label = TypeGraph::Label;
using Node = TypeGraph::Node;

// Each kind reads all values of the kinds to its left.
constexpr std::array<std::string_view, 4> kWidenings[] = {
    {"int8_t", "int16_t", "int32_t", "int64_t"},
    {"uint8_t", "uint16_t", "uint32_t", "uint64_t"},
    {"float32_t", "float64_t"},
    {TypeGraph::kOptionalKind, TypeGraph::kVectorKind},
    {"bool", "enum", "int32", "int64"},
    {"bool", "uint32", "uint64"},
    {"int32", "enum"},
    {"uint32", "int64"},
    {"sint32", "sint64"},
    {"string", "bytes"},
    {"message", "bytes"},
};

bool Widens(std::string_view from, std::string_view to) {
  return std::ranges::any_of(kWidenings, [&](const auto& kinds) {
    return std::find(std::ranges::find(kinds, from), kinds.end(), to) != kinds.end();
  });
}

// Of C++, protobuf or Cap'n Proto.
bool IsEnum(const Node& node) { return absl::EndsWithIgnoreCase(node.kind, "enum"); }

template <typename Value>
const Field* FieldWith(const Node& node, Value Field::*member, const Value& value) {
  const auto found = std::ranges::find(node.fields, value, member);
  return found == node.fields.end() ? nullptr : &*found;
}

const Field* Counterpart(const Field& field, const Node& other) {
  const Field* const found = FieldWith(other, &Field::number, field.number);
  const bool exists = found != nullptr && found->label != Label::kReserved;
  return exists && field.label != Label::kReserved ? found : nullptr;
}

// A renamed type is recognized by its fields: at least half of the common ones keep their names.
bool IsSameType(const Node& old, const Node& now) {
  if (old.kind != now.kind) return Widens(old.kind, now.kind);
  if (old.name == now.name || old.kind == "enum") return true;
  if (old.fields.empty()) return old.kind != "custom";
  size_t kept = 0;
  size_t renamed = 0;
  for (const Field& field : old.fields) {
    if (const Field* other = Counterpart(field, now))
      ++(other->name == field.name ? kept : renamed);
  }
  return kept > 0 && kept >= renamed;
}

// A name may move on purpose: then its old number is reserved, or has a name that is new.
bool IsRenumbered(const Field& field, const Node& old, const Node& now) {
  const Field* const moved = FieldWith(now, &Field::name, field.name);
  if (field.label == Label::kReserved || moved == nullptr || moved->number == field.number)
    return false;
  const Field* const heir = FieldWith(now, &Field::number, field.number);
  if (heir == nullptr || Counterpart(*moved, old) != nullptr) return true;
  if (IsEnum(old) || old.kind == TypeGraph::kStructKind) return true;
  return heir->label != Label::kReserved && FieldWith(old, &Field::name, heir->name) != nullptr;
}

bool HasOtherOmittedValue(const Field& old, const Field& now) {
  return !old.omitted_value.empty() && !now.omitted_value.empty() &&
         old.omitted_value != now.omitted_value;
}

bool HasOtherDefault(const Field& old, const Field& now) {
  const auto is_zero = [](const Field& field) {
    return field.omitted_value == TypeGraph::kImplicitZero ||
           field.omitted_value == TypeGraph::DigestOf("");
  };
  return HasOtherOmittedValue(old, now) && !(is_zero(old) && is_zero(now));
}

bool IsClosedEnum(const Node& node) {
  return !node.fields.empty() && node.fields.front().omitted_value == TypeGraph::kClosedEnumValue;
}

std::optional<std::string> BrokenField(const Node& old, const Node& now) {
  // An enum in a record of 0.5.0 is never closed, because that release let it lose a value.
  const bool is_closed = IsClosedEnum(old) && IsClosedEnum(now);
  for (const Field& field : old.fields) {
    if (!IsRenumbered(field, old, now)) {
      if (is_closed && Counterpart(field, now) == nullptr)
        return field.name + " is gone, and proto2 would read it as the default";
      continue;
    }
    const bool may_mark_end = old.kind == TypeGraph::kEnumKind && &field == &old.fields.back() &&
                              field.name == now.fields.back().name;
    return absl::StrCat(field.name, " had the number ", field.number, " and has another",
                        may_mark_end ? " (if it is never stored, rename it to kSentinel)" : "");
  }
  std::map<std::string, std::string> old_oneofs;
  for (const Field& field : now.fields) {
    const Field* const before = Counterpart(field, old);
    if (field.label == Label::kRequired && (before == nullptr || before->label != field.label)) {
      return field.name + " has become required";
    }
    if (before == nullptr) continue;
    if (before->label == Label::kRepeated && field.label != Label::kRepeated) {
      return field.name + " is no longer repeated";
    }
    if (HasOtherDefault(*before, field)) {
      return field.name + " has another default value or place, which changes what rows mean";
    }
    if (field.oneof.empty()) continue;
    const auto [first, is_first] = old_oneofs.emplace(field.oneof, before->oneof);
    if (!is_first && (before->oneof.empty() || before->oneof != first->second)) {
      return field.name + " now shares a oneof with another stored field";
    }
  }
  return std::nullopt;
}

// A change by which the reader could not name a stored row, although it could read its key.
std::optional<std::string> BrokenKeyField(const Node& old, const Node& now) {
  if (old.kind != now.kind || IsEnum(old)) return std::nullopt;
  for (const Field& field : old.fields) {
    if (field.label == Label::kReserved) continue;
    const Field* const other = Counterpart(field, now);
    if (other == nullptr) return field.name + " is gone, and rows are found by it";
    if ((field.label == Label::kRepeated) != (other->label == Label::kRepeated) ||
        field.oneof.empty() != other->oneof.empty() || HasOtherOmittedValue(field, *other)) {
      return field.name + " has another label, and rows are found by its bytes";
    }
  }
  return std::nullopt;
}

const std::string& ShownType(const Node& node) { return node.name.empty() ? node.kind : node.name; }

}  // namespace

std::optional<std::string> BreakingChange(const TypeGraph& writer, const TypeGraph& reader,
                                          bool is_looked_up) {
  using Visit = std::tuple<size_t, size_t, bool>;  // the two nodes, and whether they are in a key
  std::set<Visit> seen{{0, 0, false}};
  std::vector<std::pair<Visit, std::string>> open{{{0, 0, false}, ""}};
  while (!open.empty()) {
    const auto [visit, path] = std::move(open.back());
    open.pop_back();
    const auto [old_at, now_at, is_in_key] = visit;
    const Node& old = writer.nodes[old_at];
    const Node& now = reader.nodes[now_at];
    // The double 19.99 is another number than the float.
    const bool widens_float = old.kind == "float32_t" && now.kind != old.kind;
    if (!IsSameType(old, now) || (is_in_key && widens_float))
      return absl::StrCat(path, " was ", ShownType(old), " and is ", ShownType(now));
    const std::string prefix = path.empty() ? "" : path + ".";
    if (const auto broken = BrokenField(old, now)) return prefix + *broken;
    if (const auto broken = is_in_key ? BrokenKeyField(old, now) : std::nullopt)
      return prefix + *broken;
    for (const Field& field : old.fields) {
      const Field* const other = Counterpart(field, now);
      if (other == nullptr) continue;
      const bool is_key = is_looked_up && old_at == 0 && field.number == 0;
      // Node 0 stands for no type.
      const Visit next{field.node, other->node, field.node != 0 && (is_in_key || is_key)};
      if (seen.insert(next).second) open.emplace_back(next, prefix + field.name);
    }
  }
  return std::nullopt;
}

}  // namespace lockstep::service
