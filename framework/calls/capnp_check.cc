#include <capnp/dynamic.h>
#include <kj/exception.h>

#include <cstring>

#include "lockstep/capnp.h"

namespace lockstep::internal {
namespace {

// Throws where a pointer does not have the schema's type.
void VisitPointers(const capnp::DynamicValue::Reader& value) {
  if (value.getType() == capnp::DynamicValue::LIST) {
    for (const auto& element : value.as<capnp::DynamicList>()) VisitPointers(element);
  } else if (value.getType() == capnp::DynamicValue::STRUCT) {
    const auto reader = value.as<capnp::DynamicStruct>();
    for (const auto field : reader.getSchema().getFields()) {
      if (reader.has(field)) VisitPointers(reader.get(field));
    }
  }
}

}  // namespace

kj::Array<capnp::word> CheckedCapnp(std::string_view bytes, capnp::StructSchema schema) {
  if (bytes.empty() || bytes.size() % sizeof(capnp::word) != 0) return {};
  auto words = kj::heapArray<capnp::word>(bytes.size() / sizeof(capnp::word));
  std::memcpy(words.asBytes().begin(), bytes.data(), bytes.size());
  const kj::ArrayPtr<const capnp::word> segment = words;
  // Lists of empty structs count as a word per element, although they take no bytes.
  constexpr uint64_t kSpareWords = uint64_t{1} << 17;
  try {
    capnp::SegmentArrayMessageReader message(
        {&segment, 1}, {.traversalLimitInWords = 4 * words.size() + kSpareWords});
    if (!message.isCanonical()) return {};
    VisitPointers(message.getRoot<capnp::DynamicStruct>(schema));
  } catch (const kj::Exception&) {
    return {};
  }
  return words;
}

}  // namespace lockstep::internal
