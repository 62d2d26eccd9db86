#include "docs-memory/aggregate/field_paths.h"

#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

void WriteWithField(ValueRef parent, std::span<const std::string> path,
                    std::optional<ValueRef> value, Writer& writer) {
  const auto write_target = [&](ValueRef old) {
    if (path.size() > 1) {
      const size_t inner = writer.Begin(path[0], Type::kDocument);
      WriteWithField(old, path.subspan(1), value, writer);
      writer.End(inner);
    } else if (value) {
      writer.Append(path[0], *value);
    }
  };
  bool is_written = false;
  if (parent.is(Type::kDocument)) {
    ElementReader reader(parent);
    for (Element field; reader.Next(&field);) {
      if (field.name != path[0]) {
        writer.Append(field);
      } else if (!std::exchange(is_written, true)) {
        write_target(field.value);
      }
    }
  }
  if (!is_written) write_target(ValueRef());
}

}  // namespace

absl::StatusOr<Path> ParseFieldPath(std::string_view stage, ValueRef text) {
  if (!text.is(Type::kString)) return BadOperand({stage, text}, "needs the name of a field");
  ASSIGN_OR_RETURN(Path path, ParsePath(text.string()));
  for (const std::string& part : path) {
    if (part.starts_with('$'))
      return BadOperand({stage, text}, "needs the name of a field, without a leading '$'");
  }
  return path;
}

absl::Status CheckOutputNames(std::string_view stage, ValueRef document) {
  std::set<std::string_view> names;
  for (const Element& field : ListElements(document)) {
    const Value name(field.name);
    ASSIGN_OR_RETURN(const Path path, ParseFieldPath(stage, name));
    if (path.size() > 1 || !names.insert(field.name).second)
      return BadOperand({stage, name}, "needs distinct names without '.'");
  }
  return absl::OkStatus();
}

Document WithFieldAt(const Document& document, const Path& path, std::optional<ValueRef> value) {
  std::string bytes;
  Writer writer(bytes);
  WriteWithField(document.ref(), path, value, writer);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

}  // namespace lockstep::docs
