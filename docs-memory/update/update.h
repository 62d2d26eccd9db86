// Update: how documents are changed, in MongoDB's language.
#ifndef LOCKSTEP_DOCS_MEMORY_UPDATE_UPDATE_H_
#define LOCKSTEP_DOCS_MEMORY_UPDATE_UPDATE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/aggregate/transform.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/update/place.h"

namespace lockstep::docs {

class TreeNode;

// What the update sees besides the document.
struct UpdateContext final {
  int64_t now_ms = 0;
  bool inserting = false;          // an upsert makes the document: $setOnInsert counts
  const Filter* filter = nullptr;  // that found the document, and the element that `$` stands for
};

// Immutable.
class Update final {
 public:
  // {$set: {...}, ...}; `array_filters` say which elements `$[name]` stands for (place.h).
  // E_UPDATE: no operators, unknown ones, bad operands, an array filter that is not used;
  // E_UPDATE_CONFLICT: a path twice, or a path and its prefix; E_FIELD_NAME.
  static absl::StatusOr<Update> Parse(std::string_view document,
                                      const std::vector<Document>& array_filters = {});
  // Also takes {$pipeline: [stages]}, with the errors of aggregate/transform.h.
  static absl::StatusOr<Update> ParseWithPipeline(std::string_view document,
                                                  const std::vector<Document>& array_filters = {});
  Update(Update&&) noexcept;
  Update& operator=(Update&&) noexcept;
  ~Update();

  // The changed document, which may be equal. E_PATH_TYPE, E_TYPE, E_OVERFLOW, E_ID_IMMUTABLE, and
  // E_UPDATE or E_UPDATE_CONFLICT for elements of arrays: nothing is changed then. The result still
  // has to pass Canonicalize.
  absl::StatusOr<Document> Apply(const Document& document, const UpdateContext& context) const;

 private:
  struct Step;
  Update();
  absl::Status AddStep(std::string_view op, const Element& element);
  absl::Status CheckFiltersAreUsed() const;
  absl::StatusOr<Document> ApplyOperators(const Document& document,
                                          const UpdateContext& context) const;
  absl::Status ApplyToElements(const Document& document, const UpdateContext& context,
                               TreeNode& root) const;

  std::vector<std::unique_ptr<const Step>> steps_;
  ArrayFilters array_filters_;
  DocumentTransform pipeline_;  // instead of steps
};

// Whether it is an update, {$set: {...}}, and no document that somebody means to store. (Names that
// begin with $ are names like others.)
bool IsUpdate(const Document& document);

// The document that an upsert starts from: the filter's equalities. E_UPDATE if they contradict.
absl::StatusOr<Document> UpsertSeed(const Filter& filter);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_UPDATE_UPDATE_H_
