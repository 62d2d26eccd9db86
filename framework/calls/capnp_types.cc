// Cap'n Proto schemas as type graphs.
#include <capnp/message.h>

#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/calls/type_graph.h"
#include "lockstep/capnp.h"

namespace lockstep::internal {
namespace {

// In the order of capnp::schema::Type::Which.
constexpr std::array kCapnpKinds{"Void",    "Bool",    "Int8",      "Int16",     "Int32",
                                 "Int64",   "UInt8",   "UInt16",    "UInt32",    "UInt64",
                                 "Float32", "Float64", "Text",      "Data",      "List",
                                 "Enum",    "struct",  "Interface", "AnyPointer"};

// A field or group may become the first member of a new union, which changes no bytes.
std::string PlaceInUnion(capnp::schema::Field::Reader field) {
  const uint16_t member = field.getDiscriminantValue();
  const bool is_first = member == 0 || member == capnp::schema::Field::NO_DISCRIMINANT;
  return is_first ? "" : absl::StrCat(member, ".");
}

// A number is stored as its XOR with the default.
std::string DigestOfSlot(capnp::schema::Field::Slot::Reader slot, const std::string& unions) {
  const kj::Array<capnp::word> value = capnp::canonicalize(slot.getDefaultValue());
  const auto bytes = value.asChars();
  return service::TypeGraph::DigestOf(absl::StrCat(unions, " ", slot.getOffset(), " ",
                                                   absl::string_view(bytes.begin(), bytes.size())));
}

size_t AddCapnpEnum(service::TypeGraph& graph, capnp::EnumSchema schema, const std::string& kind) {
  service::TypeGraph::Node node{kind};
  for (const auto value : schema.getEnumerants())
    node.fields.push_back({value.getOrdinal(), value.getProto().getName().cStr()});
  return graph.Add(std::move(node));
}

// A group shares the ordinals of its struct.
void AddCapnpFields(service::TypeGraph& graph, size_t at, capnp::StructSchema schema,
                    const std::string& group, const std::string& outer_unions) {
  for (const auto field : schema.getFields()) {
    const auto proto = field.getProto();
    const std::string name = group + proto.getName().cStr();
    const std::string unions = outer_unions + PlaceInUnion(proto);
    if (proto.isGroup()) {
      AddCapnpFields(graph, at, field.getType().asStruct(), name + ".", unions);
      continue;
    }
    const size_t node = AddCapnpType(graph, field.getType());
    const auto ordinal = proto.getOrdinal();
    graph.nodes[at].fields.push_back(
        {.number = ordinal.isExplicit() ? ordinal.getExplicit() : field.getIndex(),
         .name = name,
         .node = node,
         .omitted_value = DigestOfSlot(proto.getSlot(), unions)});
  }
}

}  // namespace

size_t AddCapnpType(service::TypeGraph& graph, capnp::Type type) {
  const std::string kind = kCapnpKinds.at(type.which());
  if (type.isList()) {
    const size_t element = AddCapnpType(graph, type.asList().getElementType());
    return graph.Add({kind, "", {{0, "element", element}}});
  }
  if (type.isEnum()) return AddCapnpEnum(graph, type.asEnum(), kind);
  if (!type.isStruct()) return graph.AddScalar(kind);
  const std::string name = type.asStruct().getProto().getDisplayName().cStr();
  if (const auto known = graph.Find(kind, name)) return *known;
  const size_t at = graph.Add({kind, name});
  AddCapnpFields(graph, at, type.asStruct(), "", "");
  return at;
}

}  // namespace lockstep::internal
