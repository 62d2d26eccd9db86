#include "lockstep/codec.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/message_lite.h>

#include <climits>

namespace lockstep::internal {
namespace {

// Each follows a 0 byte. The end sorts before any byte that a longer element could go on with.
constexpr char kElementEnd = '\x01';
constexpr char kEscapedZero = '\xff';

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

}  // namespace lockstep::internal
