// TypeGraph: the structure of a stored type, in a form that outlives its program (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_CALLS_TYPE_GRAPH_H_
#define LOCKSTEP_FRAMEWORK_CALLS_TYPE_GRAPH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lockstep/type_info.h"

namespace lockstep::service {

// Node 0 has the fields "key" and "value". Messages may refer to themselves.
struct TypeGraph final {
  // The numbers are stored.
  enum class Label { kSingular = 0, kRepeated = 1, kRequired = 2, kReserved = 3 };
  // Of a message or struct. Also an element of a tuple or a list, or a value of an enum.
  struct Field {
    int64_t number = 0;
    std::string name{};
    size_t node = 0;  // 0: it has no type
    Label label = Label::kSingular;
    std::string oneof{};
    // DigestOf the value that rows leave out. Empty if that is always zero, or unknown.
    std::string omitted_value{};
  };
  struct Node {
    std::string kind;    // as its language spells it: "int64_t", "sint32", "message", "Text"
    std::string name{};  // of a message, struct, enum or custom type
    std::vector<Field> fields{};
  };

  static constexpr char kTupleKind[] = "tuple of ";  // and the number of elements
  static constexpr char kStructKind[] = "C++ struct";
  static constexpr char kEnumKind[] = "C++ enum";
  // In the place of an omitted_value: a protobuf scalar leaves out even a zero that is set, and an
  // enum reads a number that it lacks as its default.
  static constexpr char kImplicitZero[] = "#";
  static constexpr char kClosedEnumValue[] = "#closed";
  static constexpr char kVectorKind[] = "std::vector";
  static constexpr char kOptionalKind[] = "std::optional";

  // "#" and a checksum.
  static std::string DigestOf(std::string_view value);

  static TypeGraph Of(internal::RowType type);
  static std::optional<TypeGraph> Decode(std::string_view bytes);
  std::string Encode() const;

  // Adds kImplicitZero where it belongs.
  void AddField(size_t parent, Field field);

  // These return the node's position.
  size_t Add(Node node);
  std::optional<size_t> Find(std::string_view kind, std::string_view name) const;
  size_t AddScalar(const std::string& kind);

  std::vector<Node> nodes;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_TYPE_GRAPH_H_
