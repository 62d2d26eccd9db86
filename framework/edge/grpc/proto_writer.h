// ProtoWriter: writes protobuf's wire format, so that a node does not need the protobuf library.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_PROTO_WRITER_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_PROTO_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "framework/base/varint.h"
#include "framework/edge/grpc/grpc_types.h"

namespace lockstep::edge {

class ProtoWriter final {
 public:
  void Number(uint64_t field, uint64_t value) {
    base::AppendVarint(field << 3, bytes_);
    base::AppendVarint(value, bytes_);
  }
  void Fixed64(uint64_t field, uint64_t value) {
    base::AppendVarint(field << 3 | 1, bytes_);
    for (int shift = 0; shift < 64; shift += 8) bytes_ += static_cast<char>(value >> shift);
  }
  // Parsers reject the whole message if one string is not UTF-8.
  void Text(uint64_t field, std::string_view text) {
    if (IsValidUtf8({text.data(), text.size()})) return Nested(field, text);
    Nested(field, absl::CHexEscape({text.data(), text.size()}));
  }
  // Also for a field of bytes.
  void Nested(uint64_t field, std::string_view message) {
    base::AppendVarint(field << 3 | 2, bytes_);
    base::AppendVarint(message.size(), bytes_);
    bytes_ += message;
  }
  const std::string& bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_PROTO_WRITER_H_
