#include "lockstep/codec.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/message_lite.h>

#include <bit>
#include <climits>
#include <cmath>

#include "framework/base/varint.h"

namespace lockstep::internal {
namespace {

// Each follows a 0 byte. The end sorts before any byte that a longer element could go on with.
constexpr char kElementEnd = '\x01';
constexpr char kEscapedZero = '\xff';
constexpr uint64_t kDoubleSignBit = uint64_t{1} << 63;

}  // namespace

std::string SerializeDeterministically(const google::protobuf::MessageLite& message) {
  std::string bytes(message.ByteSizeLong(), '\0');
  CHECK_LE(bytes.size(), size_t{INT_MAX}) << "protobuf cannot serialize 2 GiB";
  {
    google::protobuf::io::ArrayOutputStream array(bytes.data(), static_cast<int>(bytes.size()));
    google::protobuf::io::CodedOutputStream out(&array);
    out.SetSerializationDeterministic(true);
    message.SerializeWithCachedSizes(&out);
  }
  return bytes;
}

void AppendEscaped(std::string_view element, std::string& out) {
  for (size_t zero = element.find('\0'); zero != std::string_view::npos;
       zero = element.find('\0')) {
    out.append(element.substr(0, zero + 1)).push_back(kEscapedZero);
    element.remove_prefix(zero + 1);
  }
  out.append(element);
  out.push_back('\0');
  out.push_back(kElementEnd);
}

std::optional<std::string> TakeEscaped(std::string_view& bytes) {
  std::string element;
  for (;;) {
    const size_t zero = bytes.find('\0');
    if (zero == std::string_view::npos || zero + 1 == bytes.size()) return std::nullopt;
    element += bytes.substr(0, zero);
    const char mark = bytes[zero + 1];
    bytes.remove_prefix(zero + 2);
    if (mark == kElementEnd) return element;
    if (mark != kEscapedZero) return std::nullopt;
    element.push_back('\0');
  }
}

void AppendSized(std::string_view element, std::string& out) {
  base::AppendVarint(element.size(), out);
  out += element;
}

std::optional<std::string_view> TakeSized(std::string_view& bytes) {
  const std::optional<uint64_t> size = base::TakeVarint(bytes);
  if (!size || *size > bytes.size()) return std::nullopt;
  const std::string_view element = bytes.substr(0, *size);
  bytes.remove_prefix(*size);
  return element;
}

std::string EncodeDouble(double value) {
  constexpr uint64_t kQuietNan = 0x7ff8'0000'0000'0000;
  uint64_t bits = std::isnan(value) ? kQuietNan : std::bit_cast<uint64_t>(value);
  if (bits == kDoubleSignBit) bits = 0;
  return base::BigEndian64((bits & kDoubleSignBit) != 0 ? ~bits : bits | kDoubleSignBit);
}

std::optional<double> DecodeDouble(std::string_view bytes) {
  if (bytes.size() != sizeof(uint64_t)) return std::nullopt;
  const uint64_t bits = base::ReadBigEndian(bytes);
  return std::bit_cast<double>((bits & kDoubleSignBit) != 0 ? bits ^ kDoubleSignBit : ~bits);
}

}  // namespace lockstep::internal
