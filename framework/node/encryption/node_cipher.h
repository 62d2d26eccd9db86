// How a node knows that its data directory is encrypted. framework/encryption manages the keys.
#ifndef LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_NODE_CIPHER_H_
#define LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_NODE_CIPHER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "framework/log/log.h"
#include "framework/runtime/cipher.h"

namespace lockstep::replica {

// As NodeOptions::log.cipher, it encrypts the whole directory, and the store must be opened with it
// too. Any other Cipher there encrypts only the log.
class NodeCipher : public runtime::Cipher {};

// Null unless the whole directory is encrypted.
inline const NodeCipher* NodeCipherOf(const LogOptions& log) {
  return dynamic_cast<const NodeCipher*>(log.cipher);
}

// Added to Identity::format_version. A release without encryption then refuses the directory as too
// new, and does not take its files for corrupt ones.
inline constexpr uint32_t kEncryptedFormatOffset = 1000;

constexpr bool IsEncryptedFormat(uint32_t format) { return format >= kEncryptedFormatOffset; }
constexpr uint32_t FormatWithEncryption(uint32_t format, bool is_encrypted) {
  return (IsEncryptedFormat(format) ? format - kEncryptedFormatOffset : format) +
         (is_encrypted ? kEncryptedFormatOffset : 0);
}
constexpr uint32_t BaseFormat(uint32_t format) { return FormatWithEncryption(format, false); }

// FAILED_PRECONDITION: a directory of that format is encrypted and there is no key, or the reverse.
inline absl::Status CheckKeyFitsFormat(uint32_t format, bool has_key) {
  if (IsEncryptedFormat(format) == has_key) return absl::OkStatus();
  return absl::FailedPreconditionError(
      has_key ? "the data directory is not encrypted: leave out --encryption-key-file"
              : "the data directory is encrypted: pass its key with --encryption-key-file");
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_NODE_CIPHER_H_
