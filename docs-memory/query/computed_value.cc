#include "docs-memory/query/computed_value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool FitsDepth(ValueRef value, size_t levels) {
  constexpr size_t kLevelBytesMin = 5;
  if (!value.is_container() || value.bytes.size() <= levels * kLevelBytesMin) return true;
  if (levels == 0) return false;
  ElementReader reader(value);
  for (Element element; reader.Next(&element);) {
    if (!FitsDepth(element.value, levels - 1)) return false;
  }
  return true;
}

}  // namespace

std::vector<Element> ListElements(ValueRef container) {
  std::vector<Element> elements;
  ElementReader reader(container);
  for (Element element; reader.Next(&element);) elements.push_back(element);
  return elements;
}

std::optional<int64_t> WholeNumberOf(ValueRef value) {
  return IsNumber(value.type) ? ToInteger(value) : std::nullopt;
}

Value NarrowestInteger(int64_t number) {
  const auto narrow = static_cast<int32_t>(number);
  return narrow == number ? Value(narrow) : Value(number);
}

absl::Status CheckComputedBytes(size_t bytes) {
  if (bytes <= size_t{64} << 20) return absl::OkStatus();
  return Error(ErrorCode::kDocTooLarge, "", "",
               "computed values exceed 64 MiB: collect fewer or smaller elements");
}

absl::Status CheckComputed(ValueRef value) {
  RETURN_IF_ERROR(CheckComputedBytes(value.bytes.size()));
  if (FitsDepth(value, kDocumentDepthHardMax)) return absl::OkStatus();
  return Error(ErrorCode::kDocTooDeep, "", "", "a computed value has more than 180 levels");
}

void ArrayBuilder::Add(ValueRef element) { writer_.Append(std::to_string(count_++), element); }

Value ArrayBuilder::Finish() {
  writer_.Finish();
  return Value::Of(Type::kArray, std::move(bytes_));
}

void DocumentMerger::Set(std::string_view name, ValueRef value) {
  constexpr size_t kFieldOverheadBytes = 144;
  const auto [position, is_new] = positions_.emplace(name, fields_.size());
  if (is_new) {
    fields_.emplace_back(name, Value());
    bytes_ += kFieldOverheadBytes + 2 * name.size();
  }
  Value& field = fields_[position->second].second;
  bytes_ = bytes_ - field.ref().bytes.size() + value.bytes.size();
  field = value;
}

Value DocumentMerger::Finish() const {
  std::string bytes;
  Writer writer(bytes);
  for (const auto& [name, value] : fields_) writer.Append(name, value);
  writer.Finish();
  return Value::Of(Type::kDocument, std::move(bytes));
}

}  // namespace lockstep::docs
