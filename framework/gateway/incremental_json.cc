#include "framework/gateway/incremental_json.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/base/varint.h"
#include "framework/gateway/wire_field.h"

namespace lockstep::gateway {
namespace {

// A nested message up to this size is converted when all of it is there, which costs less.
constexpr limits::Tunable<size_t> kBufferedObjectBytes{"gateway.buffered_object_bytes",
                                                       size_t{64} * 1024, 0, 64};

absl::Status MalformedResponse() { return absl::InternalError("the response is malformed"); }

}  // namespace

IncrementalJson::IncrementalJson(const MessageJson& json, std::string type, size_t message_bytes)
    : json_(json), open_{{std::move(type), message_bytes}} {}

absl::StatusOr<std::string> IncrementalJson::Add(Fiber& fiber, std::string_view bytes) {
  pending_ += bytes;
  size_t consumed = 0;
  while (!open_.empty()) {
    const size_t left = open_.back().bytes_left;
    if (left == 0) {
      text_ += open_.back().is_in_array ? "]}" : "}";
      open_.pop_back();
      continue;
    }
    const std::string_view next = std::string_view(pending_).substr(consumed, left);
    ASSIGN_OR_RETURN(const size_t taken,
                     FirstField(next) ? WriteFields(fiber, next) : OpenObject(next));
    if (taken == 0 && next.size() == left) return MalformedResponse();
    if (taken == 0) break;
    consumed += taken;
  }
  pending_.erase(0, consumed);
  return std::exchange(text_, {});
}

absl::StatusOr<size_t> IncrementalJson::WriteFields(Fiber& fiber, std::string_view bytes) {
  int number = 0;
  size_t size = 0;
  while (const std::optional<WireField> field = FirstField(bytes.substr(size))) {
    if (size > 0 && field->number != number) break;
    number = field->number;
    size += field->bytes.size();
  }
  Object& object = open_.back();
  object.bytes_left -= size;
  const std::optional<FieldShape> shape = json_.ShapeOf(object.type, number);
  if (!shape) return size;
  ASSIGN_OR_RETURN(const std::string alone,
                   json_.ToJson(fiber, object.type, bytes.substr(0, size)));
  // That is {"name":value} or {"name":[values]}, or {} for a default value.
  const size_t after = shape->is_repeated ? 2 : 1;
  const size_t before = shape->name.size() + 3 + after;
  if (alone.size() <= before + after) return size;
  BeginValue(number, *shape);
  text_.append(alone, before, alone.size() - before - after);
  return size;
}

absl::StatusOr<size_t> IncrementalJson::OpenObject(std::string_view bytes) {
  std::string_view rest = bytes;
  const std::optional<uint64_t> tag = base::TakeVarint(rest);
  if (!tag) return 0;
  const std::optional<uint64_t> length = base::TakeVarint(rest);
  if (!length || *length <= kBufferedObjectBytes()) return 0;
  const auto number = static_cast<int>(*tag >> 3);
  const std::optional<FieldShape> shape = json_.ShapeOf(open_.back().type, number);
  if (!shape || shape->message_type.empty()) return 0;
  const size_t taken = bytes.size() - rest.size();
  if (*length > open_.back().bytes_left - taken) return MalformedResponse();
  open_.back().bytes_left -= taken + *length;
  BeginValue(number, *shape);
  text_ += '{';
  open_.push_back({shape->message_type, *length});
  return taken;
}

void IncrementalJson::BeginValue(int number, const FieldShape& shape) {
  Object& object = open_.back();
  const int previous = std::exchange(object.last_field, number);
  if (object.is_in_array && previous != number) text_ += ']';
  if (previous != 0) text_ += ',';
  if (object.is_in_array && previous == number) return;
  absl::StrAppend(&text_, "\"", shape.name, "\":", shape.is_repeated ? "[" : "");
  object.is_in_array = shape.is_repeated;
}

}  // namespace lockstep::gateway
