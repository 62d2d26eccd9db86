// The data keys of a node, and the file that holds them (docs/formats.md, "Keys of a node").
#ifndef LOCKSTEP_FRAMEWORK_ENCRYPTION_KEY_FILE_H_
#define LOCKSTEP_FRAMEWORK_ENCRYPTION_KEY_FILE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/crypto/primitives.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/runtime/random.h"

namespace lockstep::encryption {

// A data key, encrypted under one master key.
struct WrappedKey final {
  uint32_t id = 0;  // random, so that the keys of another directory are recognized as such
  std::string salt;
  std::string sealed;

  bool operator==(const WrappedKey&) const = default;
};

struct KeyFile final {
  // Files may be under any of the keys, or plaintext. Otherwise there is one key, and all use it.
  bool is_converting = false;
  std::vector<WrappedKey> keys;

  bool operator==(const KeyFile&) const = default;
};

std::string EncodeKeyFile(const KeyFile& file);
// FAILED_PRECONDITION: a newer release wrote it. DATA_LOSS: it is malformed.
absl::StatusOr<KeyFile> DecodeKeyFile(std::string_view body);

crypto::SecretKey RandomKey(runtime::Random& random);
// A random data key whose id is not in `file`.
WrappedKey NewDataKey(const crypto::SecretKey& master, const KeyFile& file,
                      runtime::Random& random);
// Nothing if it belongs to another master key.
std::optional<crypto::SecretKey> Unwrap(const WrappedKey& key, const crypto::SecretKey& master);

// Immutable.
class DataKeys final : public replica::NodeCipher {
 public:
  // `current` is 0 while a directory is being decrypted, and nothing may be encrypted then.
  DataKeys(std::map<uint32_t, crypto::SecretKey> keys, uint32_t current)
      : keys_(std::move(keys)), current_(current) {}

  uint32_t current_key() const override { return current_; }
  std::unique_ptr<const runtime::StreamCipher> Stream(
      const runtime::SealedStreamId& id) const override;

 private:
  const std::map<uint32_t, crypto::SecretKey> keys_;
  const uint32_t current_;
};

}  // namespace lockstep::encryption

#endif  // LOCKSTEP_FRAMEWORK_ENCRYPTION_KEY_FILE_H_
