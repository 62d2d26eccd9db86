#include "framework/service/value_json.h"

#include <google/protobuf/descriptor.h>

#include <cmath>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "framework/base/json_text.h"
#include "framework/base/utf8.h"
#include "framework/service/handlers.h"

namespace lockstep::service {
namespace {

using TypeNode = TypeGraph::Node;

constexpr uint64_t kExactInJavaScript = uint64_t{1} << 53;

bool IsTupleNode(const TypeNode& node) { return node.kind.starts_with(TypeGraph::kTupleKind); }
bool IsSignedNode(const TypeNode& node) {
  return node.kind.starts_with("int") || node.kind == "C++ enum";
}
bool IsUnsignedNode(const TypeNode& node) { return node.kind.starts_with("uint"); }
// In a tuple these take 8 bytes, and all others are escaped.
bool IsIntegerNode(const TypeNode& node) {
  return node.kind.starts_with("int") || IsUnsignedNode(node);
}

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    const size_t length = base::Utf8Length(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

std::string JsonBytes(std::string_view bytes) {
  return absl::StrCat(R"({"base64":")", absl::Base64Escape({bytes.data(), bytes.size()}), "\"}");
}

std::string JsonDouble(double number) {
  if (std::isnan(number)) return R"("NaN")";
  if (std::isinf(number)) return number > 0 ? R"("Infinity")" : R"("-Infinity")";
  const std::string brief = absl::StrFormat("%.15g", number);
  double back = 0;
  return absl::SimpleAtod(brief, &back) && back == number ? brief
                                                          : absl::StrFormat("%.17g", number);
}

std::optional<std::string> RenderScalar(const TypeNode& node, std::string_view bytes) {
  if (node.kind == "std::string") return IsUtf8(bytes) ? JsonString(bytes) : JsonBytes(bytes);
  const std::optional<uint64_t> bits = Codec<uint64_t>::Decode(bytes);
  if (!bits) return std::nullopt;
  if (IsUnsignedNode(node)) return JsonNumber(*bits);
  if (node.kind.starts_with("float")) return JsonDouble(internal::DecodeDouble(bytes).value_or(0));
  if (!IsSignedNode(node)) return std::nullopt;
  const int64_t number = Codec<int64_t>::Decode(bytes).value_or(0);
  constexpr auto kExact = static_cast<int64_t>(kExactInJavaScript);
  return number >= -kExact && number <= kExact ? absl::StrCat(number)
                                               : JsonString(absl::StrCat(number));
}

std::optional<std::string> TakeElement(const TypeNode& parent, const TypeNode& element,
                                       std::string_view& bytes) {
  if (!IsTupleNode(parent)) {
    const auto sized = internal::TakeSized(bytes);
    return sized ? std::optional(std::string(*sized)) : std::nullopt;
  }
  if (!IsIntegerNode(element)) return internal::TakeEscaped(bytes);
  std::string own(bytes.substr(0, sizeof(uint64_t)));
  bytes.remove_prefix(own.size());
  return own;
}

std::string NodeText(const TypeGraph& graph, size_t at) {
  const TypeNode& node = graph.nodes[at];
  if (!node.name.empty()) return node.name;
  if (IsSignedNode(node)) return node.kind;
  std::vector<std::string> elements;
  elements.reserve(node.fields.size());
  for (const TypeGraph::Field& field : node.fields) elements.push_back(NodeText(graph, field.node));
  if (IsTupleNode(node)) return absl::StrCat("(", absl::StrJoin(elements, ", "), ")");
  return elements.empty() ? node.kind : absl::StrCat(node.kind, "<", elements.front(), ">");
}

std::optional<std::string> EncodeWord(const TypeNode& node, const std::string& word) {
  int64_t number = 0;
  uint64_t natural = 0;
  double real = 0;
  if (node.kind == "std::string") return word;
  if (IsSignedNode(node) && absl::SimpleAtoi(word, &number)) return Codec<int64_t>::Encode(number);
  if (IsUnsignedNode(node) && absl::SimpleAtoi(word, &natural))
    return Codec<uint64_t>::Encode(natural);
  if (node.kind.starts_with("float") && absl::SimpleAtod(word, &real))
    return internal::EncodeDouble(real);
  return std::nullopt;
}

size_t NodeOf(const TypeGraph& graph, ValueJson::Part part) {
  return graph.nodes.at(0).fields.at(static_cast<size_t>(part)).node;
}

}  // namespace

std::string JsonString(std::string_view text) {
  std::string json;
  base::AppendJsonString(json, text);
  return json;
}

std::string JsonNumber(uint64_t number) {
  return number <= kExactInJavaScript ? absl::StrCat(number) : JsonString(absl::StrCat(number));
}

std::string JsonTime(WallTime time) {
  return absl::FormatTime("\"%Y-%m-%dT%H:%M:%E3SZ\"", absl::FromUnixNanos(time.ns),
                          absl::UTCTimeZone());
}

std::string ValueJson::Render(const std::optional<TypeGraph>& type, Part part,
                              std::string_view bytes) {
  const auto json = type ? RenderNode(*type, NodeOf(*type, part), bytes) : std::nullopt;
  return json ? *json : JsonBytes(bytes);
}

std::optional<std::string> ValueJson::RenderNode(const TypeGraph& graph, size_t at,
                                                 std::string_view bytes) {
  const TypeNode& node = graph.nodes[at];
  if (node.kind == "message") return RenderMessage(node.name, bytes);
  if (node.kind == TypeGraph::kOptionalKind && bytes.empty()) return "null";
  const bool is_list = node.kind == TypeGraph::kVectorKind || node.kind == TypeGraph::kOptionalKind;
  if (is_list || IsTupleNode(node) || node.kind == TypeGraph::kStructKind)
    return RenderFields(graph, node, bytes);
  return node.name.empty() ? RenderScalar(node, bytes) : std::nullopt;
}

std::optional<std::string> ValueJson::RenderFields(const TypeGraph& graph, const TypeNode& node,
                                                   std::string_view bytes) {
  const bool is_struct = node.kind == TypeGraph::kStructKind;
  const bool repeats = node.kind == TypeGraph::kVectorKind;
  std::vector<std::string> elements;
  // Like protobuf's JSON, a struct omits its last fields if they are zero.
  for (size_t i = 0; !bytes.empty() && (repeats || i < node.fields.size()); ++i) {
    const TypeGraph::Field& field = node.fields.at(repeats ? 0 : i);
    const std::optional<std::string> own = TakeElement(node, graph.nodes[field.node], bytes);
    if (!own) return std::nullopt;
    const std::optional<std::string> json = RenderNode(graph, field.node, *own);
    elements.push_back((is_struct ? JsonString(field.name) + ":" : "") +
                       (json ? *json : JsonBytes(*own)));
  }
  std::string list = absl::StrJoin(elements, ",");
  if (node.kind == TypeGraph::kOptionalKind) return list;
  return is_struct ? "{" + list + "}" : "[" + list + "]";
}

std::optional<std::string> ValueJson::RenderMessage(const std::string& name,
                                                    std::string_view bytes) {
  if (google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name) == nullptr)
    return std::nullopt;
  if (messages_ == nullptr)
    messages_ = std::make_unique<gateway::MessageJson>(
        gateway::JsonSchema{.descriptors = "", .uses_linked_types = true});
  absl::StatusOr<std::string> json = messages_->ToJson(fiber_, name, bytes);
  return json.ok() ? std::optional(*std::move(json)) : std::nullopt;
}

std::string TypeText(const TypeGraph& graph, ValueJson::Part part) {
  return NodeText(graph, NodeOf(graph, part));
}

absl::StatusOr<internal::RowRange> RangeOfKey(const TypeGraph& graph,
                                              const std::vector<std::string>& words) {
  const TypeNode& key = graph.nodes[NodeOf(graph, ValueJson::Part::kKey)];
  const bool is_tuple = IsTupleNode(key);
  std::string bytes;
  for (size_t i = 0; i < words.size(); ++i) {
    const bool fits = i < (is_tuple ? key.fields.size() : 1);
    const TypeNode& element = fits && is_tuple ? graph.nodes[key.fields[i].node] : key;
    const std::optional<std::string> own = fits ? EncodeWord(element, words[i]) : std::nullopt;
    if (!own) {
      return absl::InvalidArgumentError(absl::StrCat(Quoted(words[i]),
                                                     " does not fit the table's key, which is ",
                                                     TypeText(graph, ValueJson::Part::kKey)));
    }
    if (is_tuple && !IsIntegerNode(element)) {
      internal::AppendEscaped(*own, bytes);
    } else {
      bytes += *own;
    }
  }
  if (is_tuple || words.empty()) return internal::RowRange{.prefix = bytes};
  return internal::RowRange{.from = bytes, .to = bytes + '\0'};
}

}  // namespace lockstep::service
