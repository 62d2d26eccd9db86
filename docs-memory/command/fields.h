// What a command document may say: rules for its fields, their check, and the fields as values.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_FIELDS_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_FIELDS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/store/revision.h"

namespace lockstep::docs {

enum class FieldType : uint8_t {
  kAny,
  kString,
  kBool,
  kCount,      // a whole number from 0 on, of any numeric type: JavaScript sends doubles
  kDate,       // a BSON date
  kRevision,   // a string as Revision::ToText makes it
  kDocument,   // FieldRule::inner says what may be in it; without, anything
  kDocuments,  // an array of these
  kCounts,     // an array of whole numbers
  kRevisions,  // an array of revisions
  kStrings,    // a string, or an array of strings
  kUpdate,     // a document, or an array of documents
};

struct FieldRule final {
  std::string_view name;
  FieldType type = FieldType::kAny;
  bool is_required = false;
  std::string_view choices = {};          // of a string: "sync|async"
  std::span<const FieldRule> inner = {};  // of documents
};

// E_COMMAND: the first field that is unknown, of another type or there twice, or one that is
// missing. The error names it, and says what is possible. `where`: names what the document is in,
// "updates.0."; empty at the top.
absl::Status CheckFields(std::string_view document, std::span<const FieldRule> rules,
                         const std::string& where = "");

// The fields of a document that CheckFields has passed. A getter REQUIRES the type of its rule; a
// field that is not there has the value after `otherwise`, or an empty one. The document outlives
// it.
class Fields final {
 public:
  explicit Fields(std::string_view document) : document_(document) {}

  bool Has(std::string_view name) const { return Get(name).has_value(); }
  std::optional<ValueRef> Get(std::string_view name) const { return FindField(document_, name); }
  std::string String(std::string_view name, std::string_view otherwise = {}) const;
  bool Bool(std::string_view name, bool otherwise = false) const;
  int64_t Count(std::string_view name, int64_t otherwise = 0) const;
  std::optional<int64_t> OptionalCount(std::string_view name) const;
  std::optional<int64_t> DateMs(std::string_view name) const;
  std::optional<docs::Revision> Revision(std::string_view name) const;
  Document Inner(std::string_view name) const;
  std::vector<Document> Documents(std::string_view name) const;
  std::vector<int64_t> Counts(std::string_view name) const;
  std::vector<docs::Revision> Revisions(std::string_view name) const;
  std::vector<std::string> Strings(std::string_view name) const;

 private:
  std::string_view document_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_FIELDS_H_
