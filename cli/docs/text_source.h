// Text of files and standard input as UTF-8, whatever encoding it was saved in, some at a time.
#ifndef LOCKSTEP_CLI_DOCS_TEXT_SOURCE_H_
#define LOCKSTEP_CLI_DOCS_TEXT_SOURCE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/json_cursor.h"

namespace lockstep::cli {

class TextSource final : public docs::JsonSource {
 public:
  // "-" is standard input. Without an encoding the text is UTF-8, or UTF-16 or UTF-32, which every
  // text of JSON shows in its first bytes; code pages show nowhere, and have to be named as iconv
  // does ("windows-1252"). INVALID_ARGUMENT: it cannot be read, is no text (compressed, BSON), or
  // nobody knows the encoding.
  static absl::StatusOr<std::unique_ptr<TextSource>> Open(const std::string& file,
                                                          const std::string& encoding);
  ~TextSource() override;

  // INVALID_ARGUMENT: bytes that the encoding does not have. UNAVAILABLE: reading failed.
  absl::StatusOr<std::string_view> Next() override;

  // Of the file's bytes, how many were read, and how many there are (0: nobody knows).
  uint64_t bytes_read() const { return bytes_read_; }
  uint64_t bytes() const { return bytes_; }

 private:
  TextSource(std::string name, int file);
  absl::Status Begin(std::string encoding);
  absl::Status Read(size_t at_least);
  absl::StatusOr<std::string_view> Convert();

  const std::string name_;
  const int file_;
  void* converter_ = nullptr;  // iconv's; nullptr: the text is UTF-8
  std::string encoding_;
  std::string input_;  // what was read and not given out yet
  std::string output_;
  bool at_end_ = false;
  bool needs_more_ = false;  // a character was cut off where input_ ends
  uint64_t bytes_read_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_TEXT_SOURCE_H_
