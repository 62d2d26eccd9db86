// FileRewriter: replaces one file by its converted copy, atomically.
#ifndef LOCKSTEP_FRAMEWORK_ENCRYPTION_FILE_REWRITER_H_
#define LOCKSTEP_FRAMEWORK_ENCRYPTION_FILE_REWRITER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/runtime/cipher.h"
#include "framework/runtime/environment.h"

namespace lockstep::encryption {

// The unfinished copy, in the directory of its original.
inline constexpr char kCopyInProgress[] = "converting.tmp";

// Up to `size` bytes, read until two reads agree: a wrong read would become permanent. Suspends.
absl::StatusOr<std::string> ReadConfirmed(Fiber& fiber, runtime::File& file, uint64_t offset,
                                          size_t size);

// Borrows its arguments.
class FileRewriter final {
 public:
  // `keys` open what is there. Its current key is the target, or 0 for plaintext.
  FileRewriter(runtime::Environment& environment, const runtime::Cipher& keys)
      : environment_(environment), keys_(keys) {}

  runtime::Disk& disk() const { return environment_.disk; }
  runtime::Random& random() const { return environment_.random; }
  const runtime::Cipher& keys() const { return keys_; }
  // Null for plaintext.
  const runtime::Cipher* target() const { return keys_.current_key() == 0 ? nullptr : &keys_; }

  // `fill` writes and syncs the new content. Durable on return. After an error or a crash the file
  // is the old or the new one. Suspends.
  using Fill = std::function<absl::Status(std::unique_ptr<runtime::File>)>;
  absl::Status Replace(Fiber& fiber, const std::string& path, const Fill& fill) const;

 private:
  runtime::Environment& environment_;
  const runtime::Cipher& keys_;
};

}  // namespace lockstep::encryption

#endif  // LOCKSTEP_FRAMEWORK_ENCRYPTION_FILE_REWRITER_H_
