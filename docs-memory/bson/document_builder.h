// Builds documents and arrays whose fields are known only at run time.
#ifndef LOCKSTEP_DOCS_MEMORY_BSON_DOCUMENT_BUILDER_H_
#define LOCKSTEP_DOCS_MEMORY_BSON_DOCUMENT_BUILDER_H_

#include <string>
#include <string_view>
#include <utility>

#include "docs-memory/bson/value.h"

namespace lockstep::docs {

class DocumentBuilder final {
 public:
  void Add(std::string_view name, const Value& value) { writer_.Append(name, value); }
  void AddAll(const Document& fields) {
    ElementReader reader(fields.view());
    for (Element field; reader.Next(&field);) writer_.Append(field);
  }
  // Copies the field if `from` has it.
  void Copy(const Document& from, std::string_view name) {
    if (const auto value = from.Find(name)) writer_.Append(name, *value);
  }
  // Call it once, last.
  Document Build() {
    writer_.Finish();
    return Document::FromBytes(std::move(bytes_));
  }

 private:
  std::string bytes_;
  Writer writer_{bytes_};
};

// An array of elements that convert to Value.
template <typename Range>
Value BuildArray(const Range& elements) {
  DocumentBuilder array;
  size_t index = 0;
  for (const auto& element : elements) array.Add(std::to_string(index++), element);
  return Value::Of(Type::kArray, array.Build().bytes());
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BSON_DOCUMENT_BUILDER_H_
