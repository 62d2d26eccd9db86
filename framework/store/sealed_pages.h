// Encodes and decodes the pages of a sealed file (sealed_format.h).
#ifndef LOCKSTEP_FRAMEWORK_STORE_SEALED_PAGES_H_
#define LOCKSTEP_FRAMEWORK_STORE_SEALED_PAGES_H_

#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "framework/runtime/cipher.h"
#include "framework/store/sealed_format.h"

namespace lockstep::store {

inline std::string_view LengthBytes(const PageLength& length) {
  return {reinterpret_cast<const char*>(&length), sizeof(length)};
}

// Appends the sealed pages of `plain`.
inline void SealPages(const runtime::StreamCipher& stream, uint64_t* piece, std::string_view plain,
                      std::string* out) {
  while (!plain.empty()) {
    const std::string_view page = plain.substr(0, kPageBytes);
    plain.remove_prefix(page.size());
    const auto length = static_cast<PageLength>(page.size());
    out->append(LengthBytes(length));
    stream.Seal((*piece)++, LengthBytes(length), page, out);
  }
}

// The page at the start of `bytes`, appended to `out`; how many bytes it took, 0 if it is not all
// there, nothing if it is not what was sealed.
inline std::optional<size_t> OpenPage(const runtime::StreamCipher& stream, uint64_t piece,
                                      std::string_view bytes, std::string* out) {
  PageLength length = 0;
  if (bytes.size() < sizeof(length)) return 0;
  std::memcpy(&length, bytes.data(), sizeof(length));
  if (length == 0 || length > kPageBytes) return std::nullopt;
  const size_t size = length + kPageOverhead;
  if (bytes.size() < size) return 0;
  const std::string_view sealed = bytes.substr(sizeof(length), length + runtime::kSealBytes);
  if (!stream.Open(piece, LengthBytes(length), sealed, out)) return std::nullopt;
  return size;
}

// Whether a page that does not open was torn by a power loss: some file systems fill the unwritten
// end of a file with zeros. `rest` is the file from that page on.
inline bool IsTornPage(const runtime::StreamCipher& stream, uint64_t piece, std::string_view rest) {
  PageLength length = 0;
  rest.copy(reinterpret_cast<char*>(&length), sizeof(length));
  const size_t size = length + kPageOverhead;
  const size_t zeros_from = rest.find_last_not_of('\0') + 1;
  if (length > kPageBytes || zeros_from >= size) return false;
  if (zeros_from + 1 < size) return true;
  // One seal in 256 ends in a zero, which must not hide other damage.
  std::string page(rest.substr(0, size));
  std::string plain;
  for (int last = 1; last <= 0xff; ++last) {
    page.back() = static_cast<char>(last);
    if (OpenPage(stream, piece, page, &plain)) return true;
  }
  return false;
}

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_SEALED_PAGES_H_
