// The text of a file as people, editors and shells save it.
#ifndef LOCKSTEP_CHECKERS_FORMATS_SAVED_TEXT_H_
#define LOCKSTEP_CHECKERS_FORMATS_SAVED_TEXT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace lockstep::checkers {

// The same text in UTF-8 without a byte-order mark, its lines ended by "\n". Reads UTF-8 with or
// without a mark, and UTF-16; bytes that are neither are kept as they are. Returns `bytes` itself
// where nothing has to change; otherwise a view of `storage`. INVALID_ARGUMENT: it is no text; the
// message says what it is and what to pass instead.
absl::StatusOr<std::string_view> PlainText(std::string_view bytes, std::string* storage);

// The same text as valid UTF-8: each byte that is part of no character becomes \xNN.
std::string EscapeInvalidUtf8(std::string_view text);

void AppendUtf8(uint32_t code, std::string* out);

}  // namespace lockstep::checkers

#endif  // LOCKSTEP_CHECKERS_FORMATS_SAVED_TEXT_H_
