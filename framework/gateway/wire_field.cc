#include "framework/gateway/wire_field.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <cstdint>

namespace lockstep::gateway {

std::optional<WireField> FirstField(std::string_view message) {
  using WireFormat = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                                            static_cast<int>(message.size()));
  WireField field;
  const uint32_t tag = in.ReadTag();
  field.number = WireFormat::GetTagFieldNumber(tag);
  field.wire_type = WireFormat::GetTagWireType(tag);
  if (field.number != 0 && field.wire_type == WireFormat::WIRETYPE_VARINT) {
    if (!in.ReadVarint64(&field.value)) return std::nullopt;
  } else if (field.number != 0 && field.wire_type == WireFormat::WIRETYPE_FIXED64) {
    if (!in.ReadLittleEndian64(&field.value)) return std::nullopt;
  } else if (field.wire_type == WireFormat::WIRETYPE_LENGTH_DELIMITED) {
    uint32_t size = 0;
    if (!in.ReadVarint32(&size) || !in.Skip(static_cast<int>(size))) return std::nullopt;
    const auto end = static_cast<size_t>(in.CurrentPosition());
    field.payload = message.substr(end - size, size);
  } else if (tag == 0 || !WireFormat::SkipField(&in, tag)) {
    return std::nullopt;
  }
  field.bytes = message.substr(0, static_cast<size_t>(in.CurrentPosition()));
  return field;
}

}  // namespace lockstep::gateway
