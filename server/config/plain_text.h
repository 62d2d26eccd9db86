// Text files as people and their editors save them.
#ifndef LOCKSTEP_SERVER_CONFIG_PLAIN_TEXT_H_
#define LOCKSTEP_SERVER_CONFIG_PLAIN_TEXT_H_

#include <string>

#include "absl/status/statusor.h"

namespace lockstep::server {

// The text of a file in UTF-8, UTF-16 or UTF-32, with or without a byte-order mark and with any
// line ends, as UTF-8 without a mark whose lines end in '\n'. INVALID_ARGUMENT names the line that
// is none of these, as "line 3 of NAME".
absl::StatusOr<std::string> PlainText(const std::string& bytes, const std::string& name);

// The same for text that may have bytes of any kind in it: UTF-16 and UTF-32 become UTF-8 without a
// mark, everything else stays as it is.
absl::StatusOr<std::string> NarrowText(const std::string& bytes, const std::string& name);

// As PlainText, of a first line that was read up to '\n', for a password or a token.
absl::StatusOr<std::string> PlainLine(const std::string& line, const std::string& name);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_PLAIN_TEXT_H_
