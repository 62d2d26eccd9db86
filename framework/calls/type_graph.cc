#include "framework/calls/type_graph.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/calls/type_name.h"

namespace lockstep::service {
namespace {

namespace pb = google::protobuf;
using internal::TypeInfo;
using FieldCodec = Codec<std::tuple<int64_t, std::string, size_t, int, std::string>>;
using NodeCodec = Codec<std::tuple<std::string, std::string, std::string>>;

// A longer range sets numbers aside for later, and does not list removed fields.
constexpr int kReservedRunMax = 64;

// Whether a number without a name reads as the default, as in proto2. A template, because newer
// releases of protobuf have replaced the function.
template <typename Descriptor>
bool IsClosedEnum(const Descriptor& type) {
  if constexpr (requires { type.is_closed(); }) {
    return type.is_closed();
  } else {
    return type.file()->syntax() == std::remove_pointer_t<decltype(type.file())>::SYNTAX_PROTO2;
  }
}

size_t AddEnum(TypeGraph& graph, const pb::EnumDescriptor& type) {
  if (const auto known = graph.Find("enum", type.full_name())) return *known;
  TypeGraph::Node node{"enum", std::string(type.full_name())};
  for (int i = 0; i < type.value_count(); ++i) {
    node.fields.push_back({type.value(i)->number(), std::string(type.value(i)->name())});
    if (IsClosedEnum(type)) node.fields.back().omitted_value = TypeGraph::kClosedEnumValue;
  }
  return graph.Add(std::move(node));
}

// Of proto2. An enum counts by its number, so that it may be renamed.
std::string DefaultOf(const pb::FieldDescriptor& field) {
  pb::FieldDescriptorProto proto;
  field.CopyTo(&proto);
  if (field.cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING) return proto.default_value();
  const std::string value = field.enum_type() != nullptr
                                ? absl::StrCat(field.default_value_enum()->number())
                                : proto.default_value();
  return value == "0" || value == "false" ? "" : value;
}

size_t AddMessage(TypeGraph& graph, const pb::Descriptor& type, const std::string& kind) {
  if (const auto known = graph.Find(kind, type.full_name())) return *known;
  const size_t at = graph.Add({kind, std::string(type.full_name())});
  for (int i = 0; i < type.field_count(); ++i) {
    const pb::FieldDescriptor& field = *type.field(i);
    const std::string field_kind(field.type_name());
    TypeGraph::Field added{field.number(), std::string(field.name())};
    if (field.message_type() != nullptr) {
      added.node = AddMessage(graph, *field.message_type(), field_kind);
    } else if (field.enum_type() != nullptr) {
      added.node = AddEnum(graph, *field.enum_type());
    } else {
      added.node = graph.AddScalar(field_kind);
    }
    if (field.is_repeated()) added.label = TypeGraph::Label::kRepeated;
    if (field.is_required()) added.label = TypeGraph::Label::kRequired;
    if (const auto* oneof = field.real_containing_oneof()) added.oneof = oneof->name();
    if (field.has_presence() && field.message_type() == nullptr && added.oneof.empty())
      added.omitted_value = TypeGraph::DigestOf(DefaultOf(field));
    graph.AddField(at, std::move(added));
  }
  for (int i = 0; i < type.reserved_range_count(); ++i) {
    const auto& range = *type.reserved_range(i);
    for (int number = range.start; number < std::min(range.end, range.start + kReservedRunMax);
         ++number) {
      graph.nodes[at].fields.push_back({.number = number, .label = TypeGraph::Label::kReserved});
    }
  }
  return at;
}

std::string LastIdentifier(std::string_view text) {
  const auto is_part = [](char c) { return absl::ascii_isalnum(c) || c == '_'; };
  const auto last = std::find_if(text.rbegin(), text.rend(), is_part);
  return {std::find_if_not(last, text.rend(), is_part).base(), last.base()};
}

// It is never stored, and moves with each new value. A name such as kCount or kMax may be a value.
bool IsEndMarker(const std::string& name) { return absl::EndsWithIgnoreCase(name, "sentinel"); }

// A struct's initializers count when it is a field of another one.
void AddOmittedValues(const TypeInfo& type, TypeGraph::Node& node) {
  const std::vector<std::string> defaults = type.field_defaults();
  for (size_t at = 0; at < defaults.size(); ++at) {
    const TypeInfo::Kind kind = type.elements[at]->kind;
    if (kind != TypeInfo::Kind::kStruct && kind != TypeInfo::Kind::kTuple) continue;
    node.fields[at].omitted_value = TypeGraph::DigestOf(defaults[at]);
  }
}

// For programs up to 0.5.0, it has no name, and its values have a type. They then take it for any
// enum of theirs, and do not follow a value back to node 0.
size_t AddCppEnum(TypeGraph& graph, const TypeInfo& type) {
  TypeGraph::Node node{TypeGraph::kEnumKind};
  for (size_t value = 0; value < type.field_signatures.size(); ++value) {
    std::string name = LastIdentifier(type.field_signatures[value]);
    // In an enum that is based on bool, the names repeat.
    if (absl::ascii_isdigit(name.front()) ||
        std::ranges::count(node.fields, name, &TypeGraph::Field::name) > 0)
      continue;
    node.fields.push_back(
        {static_cast<int64_t>(value), std::move(name), graph.AddScalar("int64_t")});
  }
  if (!node.fields.empty() && IsEndMarker(node.fields.back().name)) node.fields.pop_back();
  return graph.Add(std::move(node));
}

size_t AddType(TypeGraph& graph, const TypeInfo& type) {
  TypeGraph::Node composite{absl::StrCat(TypeGraph::kTupleKind, type.elements.size())};
  switch (type.kind) {
    case TypeInfo::Kind::kSigned:
      return graph.AddScalar(absl::StrCat("int", type.bits, "_t"));
    case TypeInfo::Kind::kUnsigned:
      return graph.AddScalar(absl::StrCat("uint", type.bits, "_t"));
    case TypeInfo::Kind::kEnum:
      return AddCppEnum(graph, type);
    case TypeInfo::Kind::kString:
      return graph.AddScalar("std::string");
    case TypeInfo::Kind::kCapnp:
      return type.add_capnp(graph);
    case TypeInfo::Kind::kCustom:
      return graph.Add({"custom", type.stored_name.empty() ? TypeName(*type.custom)
                                                           : std::string(type.stored_name)});
    case TypeInfo::Kind::kProtobuf:
      if (const auto* message = dynamic_cast<const pb::Message*>(&type.prototype())) {
        return AddMessage(graph, *message->GetDescriptor(), "message");
      }
      return graph.Add({"message", std::string(type.prototype().GetTypeName())});
    case TypeInfo::Kind::kFloat:
      return graph.AddScalar(absl::StrCat("float", type.bits, "_t"));
    case TypeInfo::Kind::kStruct:
      composite = {TypeGraph::kStructKind, TypeName(*type.custom)};
      break;
    case TypeInfo::Kind::kVector:
      composite = {TypeGraph::kVectorKind};
      break;
    case TypeInfo::Kind::kOptional:
      composite = {TypeGraph::kOptionalKind};
      break;
    case TypeInfo::Kind::kTuple:
      break;
  }
  for (const TypeInfo* element : type.elements) {
    const size_t at = composite.fields.size();
    composite.fields.push_back({static_cast<int64_t>(at),
                                type.field_signatures.empty()
                                    ? absl::StrCat(at)
                                    : LastIdentifier(type.field_signatures[at]),
                                AddType(graph, *element)});
  }
  if (type.field_defaults != nullptr) AddOmittedValues(type, composite);
  return graph.Add(std::move(composite));
}

}  // namespace

TypeGraph TypeGraph::Of(internal::RowType type) {
  TypeGraph graph;
  graph.Add({"row"});
  const size_t key = AddType(graph, *type.key);
  const size_t value = AddType(graph, *type.value);
  graph.nodes[0].fields = {{0, "key", key}, {1, "value", value}};
  return graph;
}

std::string TypeGraph::DigestOf(std::string_view value) {
  return absl::StrCat("#", absl::Hex(base::Checksum64(value)));
}

// Without the mark, a record might be one of 0.5.0, which says nothing about defaults.
void TypeGraph::AddField(size_t parent, Field field) {
  if (nodes[parent].kind == "message" && field.label == Label::kSingular && field.oneof.empty() &&
      field.omitted_value.empty() && nodes[field.node].kind != "message") {
    field.omitted_value = kImplicitZero;
  }
  nodes[parent].fields.push_back(std::move(field));
}

size_t TypeGraph::Add(Node node) {
  nodes.push_back(std::move(node));
  return nodes.size() - 1;
}

std::optional<size_t> TypeGraph::Find(std::string_view kind, std::string_view name) const {
  for (size_t at = 0; at < nodes.size(); ++at) {
    if (nodes[at].kind == kind && nodes[at].name == name) return at;
  }
  return std::nullopt;
}

size_t TypeGraph::AddScalar(const std::string& kind) {
  const std::optional<size_t> known = Find(kind, "");
  return known ? *known : Add({kind});
}

std::string TypeGraph::Encode() const {
  std::string bytes;
  for (const Node& node : nodes) {
    std::string fields;
    for (const auto& [number, name, type, label, oneof, omitted] : node.fields) {
      // Programs up to 0.5.0 read five parts, and ignore the oneof of a struct's field.
      const std::string& note = omitted.empty() ? oneof : omitted;
      internal::AppendEscaped(
          FieldCodec::Encode({number, name, type, static_cast<int>(label), note}), fields);
    }
    internal::AppendEscaped(NodeCodec::Encode({node.kind, node.name, fields}), bytes);
  }
  return bytes;
}

std::optional<TypeGraph> TypeGraph::Decode(std::string_view bytes) {
  TypeGraph graph;
  size_t highest = 0;
  while (!bytes.empty()) {
    const auto node = NodeCodec::Decode(internal::TakeEscaped(bytes).value_or(""));
    if (!node) return std::nullopt;
    graph.Add({std::get<0>(*node), std::get<1>(*node)});
    for (std::string_view fields = std::get<2>(*node); !fields.empty();) {
      const auto field = FieldCodec::Decode(internal::TakeEscaped(fields).value_or(""));
      if (!field) return std::nullopt;
      const auto& [number, name, type, label, note] = *field;
      Field added{number, name, type, static_cast<Label>(label)};
      (note.starts_with('#') ? added.omitted_value : added.oneof) = note;
      graph.nodes.back().fields.push_back(std::move(added));
      highest = std::max(highest, type);
    }
  }
  if (highest >= graph.nodes.size()) return std::nullopt;
  return graph;
}

}  // namespace lockstep::service
