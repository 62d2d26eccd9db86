// Filter: which documents are meant, in MongoDB's language.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_FILTER_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_FILTER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/expression.h"
#include "docs-memory/query/path.h"
#include "docs-memory/query/regex.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs {

class Schema;

enum class FilterOp : uint8_t {
  // Of children.
  kAnd,
  kOr,
  kNor,
  kNot,
  // Of what the path reaches.
  kEq,
  kGt,
  kGte,
  kLt,
  kLte,
  kIn,
  kType,
  kRegex,
  kMod,
  kExists,
  kSize,
  kElemMatchDocument,
  kElemMatchValue,
  kNothing,  // matches no document ($all: [])
  kText,     // words in the fields that Filter::BindText names; only at the top
  kBits,     // some or all of these are set, or are not
  // Of documents.
  kExpression,
  kSchema,
};

// Which operators are known.
enum class FilterWords : uint8_t {
  kAll,
  // Those that hubs of every version know. Nodes of a hub may be of two, and have to agree on what
  // a filter that they keep says.
  kPortable,
};

// One condition. $ne, $nin, $all and the like are made of these.
struct FilterNode final {
  FilterOp op = FilterOp::kAnd;
  std::string field;  // as it was written; of leaves
  Path path;
  Value operand;                                      // kEq to kLte
  std::vector<Value> list;                            // kIn: sorted, without regexes
  std::vector<std::shared_ptr<const Regex>> regexes;  // kIn, kRegex
  std::shared_ptr<const TextSearch> text;             // kText
  std::vector<Path> text_paths;                       // kText
  std::vector<uint64_t> bits;                         // kBits: positions, from the lowest on
  std::shared_ptr<const Expression> expression;       // kExpression
  std::shared_ptr<const Schema> schema;               // kSchema
  std::vector<FilterNode> children;
  int64_t number = 0;     // kSize; kMod: the divisor; kBits: 0 if they are clear, 1 if they are set
  int64_t remainder = 0;  // kMod; kBits: 1 if one of them is enough
  uint32_t types = 0;     // kType: bit i for the class of types i (TypeBit)
};

// Whether every document that meets one condition meets the other, which is kEq to kLte or kExists;
// false: perhaps not.
bool Implies(const FilterNode& known, const FilterNode& wanted);

// Immutable; may be shared by threads that do not write.
class Filter final {
 public:
  static constexpr size_t kDepthMax = 32;
  static constexpr size_t kPredicatesMax = 1000;
  static constexpr size_t kInMax = 10'000;
  // The work that $expr may do on one document outside a pipeline.
  static constexpr uint64_t kExpressionStepsMax = 10'000'000;

  // E_QUERY {path, operator}, E_REGEX: before any document is looked at.
  static absl::StatusOr<Filter> Parse(std::string_view document,
                                      FilterWords words = FilterWords::kAll,
                                      const VariableNames& variables = {});
  // Every document.
  Filter() = default;

  // Whether the document matches. Fails if a $expr does (Expression::Evaluate).
  absl::StatusOr<bool> Test(std::string_view document, ExpressionContext& context) const;
  // The same with a context of its own. `now_ms` is $$NOW.
  absl::StatusOr<bool> Test(std::string_view document, std::optional<int64_t> now_ms) const;
  // For callers that cannot report an error: a $expr that fails is false.
  bool Matches(std::string_view document) const;
  bool has_expression() const { return has_expression_; }
  // Of the array at that path: the first element that makes a condition of the filter true, by the
  // last one that is about the array. Nothing if none is, or the document does not match.
  std::optional<size_t> ElementFor(std::string_view document, const Path& array) const;
  // Whether some condition is about the array or what is in it: then ElementFor may find something.
  bool IsAbout(const Path& array) const;
  // The conditions, all of which must hold.
  const std::vector<FilterNode>& conjuncts() const { return root_.children; }
  bool empty() const { return root_.children.empty(); }
  // What $text asks for; null if the filter has none.
  const TextSearch* text() const;
  // Where $text looks for words, and for which form of them. Before that it matches nothing.
  void BindText(const std::vector<Path>& paths, const WordForm& form);

 private:
  friend class Projection;
  friend class ValueFilter;
  FilterNode root_;  // kAnd
  bool has_expression_ = false;
};

// The condition of $elemMatch and $pull: on one value, not on a document's field.
class ValueFilter final {
 public:
  // {field: ...} for documents, {$gt: ...} for values.
  static absl::StatusOr<ValueFilter> Parse(std::string_view condition);
  bool Matches(ValueRef value) const;

 private:
  FilterNode node_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_FILTER_H_
