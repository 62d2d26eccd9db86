// The check that all decoders of rows and local messages share.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_DECODER_CHECK_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_DECODER_CHECK_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"

namespace lockstep::replication {

// Decodes the bytes and encodes the value again. Nothing: the decoder refuses them.
using Reencoder = absl::FunctionRef<std::optional<std::string>(std::string_view)>;

// The encoding must survive a round trip. If it is truncated or has a further byte, it must be
// refused or survive one too, so that the decoder neither invents nor drops anything. Returns what
// is wrong, or "".
inline std::string FindDecoderFlaw(const std::string& encoding, Reencoder reencode) {
  if (reencode(encoding) != encoding)
    return "changes in a round trip: " + absl::CHexEscape(encoding);
  const std::string longer = encoding + '\xff';
  // Lengths and flags are near the start, so the stride grows.
  for (size_t size = 0; size <= longer.size(); size += 1 + size / 48) {
    for (const size_t kept : {size, longer.size() - size}) {
      const std::string bytes = longer.substr(0, kept);
      if (reencode(bytes).value_or(bytes) != bytes)
        return "is accepted as another value: " + absl::CHexEscape(bytes);
    }
  }
  return "";
}

// A Reencoder of a decoder that returns a std::optional or an absl::StatusOr.
template <typename Decode, typename Encode>
auto Reencoding(Decode decode, Encode encode) {
  return [=](std::string_view bytes) -> std::optional<std::string> {
    const auto value = decode(bytes);
    if constexpr (requires { value.ok(); }) {
      if (!value.ok()) return std::nullopt;
    } else {
      if (!value) return std::nullopt;
    }
    return std::invoke(encode, *value);
  };
}

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_DECODER_CHECK_H_
