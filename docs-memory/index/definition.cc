#include "docs-memory/index/definition.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

namespace {

bool AsksForText(const Document& fields) {
  ElementReader reader(fields.view());
  Element element;
  while (reader.Next(&element)) {
    if (!element.value.is(Type::kString) || element.value.string() != "text") return false;
  }
  return !fields.empty();
}

// In the order of Metric.
constexpr std::string_view kVectorKinds[] = {"vector", "vector:dot", "vector:euclidean"};

std::optional<Metric> VectorMetricOf(ValueRef kind) {
  if (!kind.is(Type::kString)) return std::nullopt;
  if (kind.string() == "vector:cosine") return Metric::kCosine;
  for (size_t i = 0; i < std::size(kVectorKinds); ++i) {
    if (kind.string() == kVectorKinds[i]) return static_cast<Metric>(i);
  }
  return std::nullopt;
}

// What the key of the index says of this field.
Value KindOf(const IndexDefinition& index, const SortField& field) {
  if (index.vector_metric) return kVectorKinds[static_cast<size_t>(*index.vector_metric)];
  return index.is_text ? Value("text") : Value(field.ascending ? 1 : -1);
}

// The same fields with an order, which a sort can be made of.
Document Ascending(const Document& fields) {
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(fields.view());
  Element element;
  while (reader.Next(&element)) writer.Append(element.name, Value(1));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

bool MayChoose(const FilterNode& node) {
  switch (node.op) {
    case FilterOp::kAnd:
      return std::all_of(node.children.begin(), node.children.end(), MayChoose);
    case FilterOp::kEq:
    case FilterOp::kGt:
    case FilterOp::kGte:
    case FilterOp::kLt:
    case FilterOp::kLte:
    case FilterOp::kExists:
      return true;
    default:
      return false;
  }
}

// Which documents are in the index.
absl::StatusOr<std::shared_ptr<const Filter>> ParseOnly(const Document& only) {
  if (only.empty()) return std::shared_ptr<const Filter>();
  ASSIGN_OR_RETURN(Filter filter, Filter::Parse(only.view()));
  if (!std::all_of(filter.conjuncts().begin(), filter.conjuncts().end(), MayChoose)) {
    return Error(ErrorCode::kIndex, "only", ToText(only.ref()),
                 "an index chooses by values, ranges, {$exists: true} and $and");
  }
  return std::make_shared<const Filter>(std::move(filter));
}

absl::Status CheckOptions(const IndexDefinition& index) {
  for (size_t i = 0; i < index.fields.size(); ++i) {
    for (size_t j = 0; j < i; ++j) {
      if (index.fields[i].field == index.fields[j].field) {
        return Error(ErrorCode::kIndex, index.fields[i].field, "", "the field is there twice");
      }
    }
  }
  const IndexOptions& options = index.options;
  const bool is_partial = !options.only.empty();
  if (options.unique || options.sparse || is_partial || options.expire_after_seconds) {
    if (index.is_text)
      return Error(ErrorCode::kIndex, "", "text", "an index of words has no other properties");
    if (index.vector_metric)
      return Error(ErrorCode::kIndex, "", "vector", "a vector index takes no option but a name");
  }
  if (options.sparse && is_partial)
    return Error(ErrorCode::kIndex, "only", "", "{$exists: true} says what 'sparse' does");
  if (!index.is_text && !options.words.is_plain())
    return Error(ErrorCode::kIndex, "", "", "forms of words are those of an index of words");
  if (options.expire_after_seconds &&
      (index.fields.size() != 1 || *options.expire_after_seconds < 0)) {
    return Error(ErrorCode::kIndex, "", "",
                 "documents expire by one field and after at least 0 seconds");
  }
  return absl::OkStatus();
}

}  // namespace

const char* NameOf(IndexState state) {
  switch (state) {
    case IndexState::kBuilding:
      return "building";
    case IndexState::kReady:
      return "ready";
    case IndexState::kFailed:
      return "failed";
  }
  return "unknown";
}

absl::StatusOr<IndexDefinition> IndexDefinition::Make(const Document& fields,
                                                      const IndexOptions& options) {
  IndexDefinition index;
  index.is_text = AsksForText(fields);
  if (Element only; CountElements(fields.ref()) == 1 && ElementReader(fields.ref()).Next(&only))
    index.vector_metric = VectorMetricOf(only.value);
  auto spec =
      SortSpec::Parse((index.is_text || index.vector_metric ? Ascending(fields) : fields).view());
  if (!spec.ok() || spec->empty()) {
    return Error(ErrorCode::kIndex, "", ToText(fields.ref()),
                 "an index needs one to eight {field: 1 or -1}, or {field: \"text\"}, or one "
                 "{field: \"vector\", \"vector:dot\" or \"vector:euclidean\"}");
  }
  index.fields = spec->fields();
  index.options = options;
  RETURN_IF_ERROR(CheckOptions(index));
  ASSIGN_OR_RETURN(index.only, ParseOnly(options.only));
  if (index.options.name.empty()) {
    for (const SortField& field : index.fields) {
      if (!index.options.name.empty()) index.options.name += '_';
      const Value kind = KindOf(index, field);
      index.options.name += field.field + '_';
      index.options.name += IsNumber(kind.type()) ? ToText(kind) : std::string(kind.ref().string());
    }
  }
  return index;
}

std::vector<Path> IndexDefinition::Paths() const {
  std::vector<Path> paths;
  for (const SortField& field : fields) paths.push_back(field.path);
  return paths;
}

Document IndexDefinition::Key() const {
  std::string bytes;
  Writer writer(bytes);
  for (const SortField& field : fields) writer.Append(field.field, KindOf(*this, field));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Document IndexDefinition::Describe() const {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendString("name", options.name);
  const size_t inner = writer.Begin("fields", Type::kDocument);
  for (const SortField& field : fields) writer.Append(field.field, Value(field.ascending ? 1 : -1));
  writer.End(inner);
  writer.AppendInt64("id", id);
  writer.AppendBool("text", is_text);
  writer.AppendBool("unique", options.unique);
  writer.AppendBool("sparse", options.sparse);
  if (options.expire_after_seconds)
    writer.AppendInt64("expire_after_seconds", *options.expire_after_seconds);
  if (options.words.is_stemmed) writer.AppendString("language", options.words.language_name());
  if (options.words.is_folded) writer.AppendBool("fold_accents", true);
  if (!options.only.empty()) writer.Append("only", options.only.ref());
  if (misfits != 0) writer.AppendInt64("misfits", misfits);
  if (vector_metric) writer.Append("vector", KindOf(*this, fields[0]));
  // A version without vector indexes sees a failed ordinary index, which it never reads or writes.
  writer.AppendInt64("state", static_cast<int64_t>(vector_metric ? IndexState::kFailed : state));
  writer.AppendBool("multikey", multikey);
  writer.Append("cursor", Value::Binary(0, build_cursor));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

IndexDefinition IndexDefinition::FromDocument(std::string_view document) {
  IndexDefinition index;
  const auto spec = SortSpec::Parse(FindField(document, "fields")->bytes);
  CHECK_OK(spec.status());
  index.fields = spec->fields();
  index.options.name = FindField(document, "name")->string();
  index.id = static_cast<uint32_t>(FindField(document, "id")->int64());
  if (const auto text = FindField(document, "text")) index.is_text = text->boolean();
  index.options.unique = FindField(document, "unique")->boolean();
  index.options.sparse = FindField(document, "sparse")->boolean();
  if (const auto after = FindField(document, "expire_after_seconds"))
    index.options.expire_after_seconds = after->int64();
  if (const auto language = FindField(document, "language"))
    index.options.words.SetLanguage(language->string());
  index.options.words.is_folded = FindField(document, "fold_accents").has_value();
  if (const auto only = FindField(document, "only")) {
    index.options.only = Document::FromBytes(std::string(only->bytes));
    auto parsed = ParseOnly(index.options.only);
    CHECK_OK(parsed.status());
    index.only = *std::move(parsed);
  }
  if (const auto misfits = FindField(document, "misfits")) index.misfits = misfits->int64();
  index.state = static_cast<IndexState>(FindField(document, "state")->int64());
  if (const auto kind = FindField(document, "vector")) index.vector_metric = VectorMetricOf(*kind);
  if (index.vector_metric) index.state = IndexState::kReady;
  index.multikey = FindField(document, "multikey")->boolean();
  index.build_cursor = BinaryContent(*FindField(document, "cursor"));
  return index;
}

}  // namespace lockstep::docs
