#include "framework/encryption/key_file.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/crypto/keyed_stream.h"

namespace lockstep::encryption {
namespace {

constexpr uint32_t kKeyFileVersion = 1;
constexpr size_t kWrappingSaltBytes = 16;

std::string RandomBytes(size_t count, runtime::Random& random) {
  std::string bytes;
  while (bytes.size() < count) {
    const uint64_t drawn = random.Draw("node.key");
    bytes.append(reinterpret_cast<const char*>(&drawn), sizeof(drawn));
  }
  bytes.resize(count);
  return bytes;
}

// The salt makes it unique to one data key, so its nonce can be constant.
crypto::SecretKey WrappingKey(const crypto::SecretKey& master, const WrappedKey& key) {
  return crypto::HmacSha256(master, absl::StrCat("lockstep node key ", key.id, " ", key.salt));
}

bool IsHexOf(const std::string& text, size_t bytes) {
  return text.size() == 2 * bytes &&
         text.find_first_not_of("0123456789abcdef") == std::string::npos;
}

std::optional<WrappedKey> ParseWrappedKey(const std::string& word) {
  const std::vector<std::string> parts = absl::StrSplit(word, ':');
  uint32_t id = 0;
  if (parts.size() != 3 || !absl::SimpleAtoi(parts[0], &id) || id == 0 ||
      !IsHexOf(parts[1], kWrappingSaltBytes) ||
      !IsHexOf(parts[2], crypto::kKeyBytes + crypto::kTagBytes)) {
    return std::nullopt;
  }
  return WrappedKey{id, absl::HexStringToBytes(parts[1]), absl::HexStringToBytes(parts[2])};
}

bool HasKeyId(const KeyFile& file, uint32_t id) {
  return std::ranges::count(file.keys, id, &WrappedKey::id) > 0;
}

}  // namespace

std::string EncodeKeyFile(const KeyFile& file) {
  std::string body =
      absl::StrCat("keys ", kKeyFileVersion, file.is_converting ? " converting" : " settled");
  for (const WrappedKey& key : file.keys) {
    absl::StrAppend(&body, " ", key.id, ":", absl::BytesToHexString(key.salt), ":",
                    absl::BytesToHexString(key.sealed));
  }
  return body;
}

absl::StatusOr<KeyFile> DecodeKeyFile(std::string_view body) {
  const auto malformed = [] { return absl::DataLossError("the file of data keys is malformed"); };
  const std::vector<std::string> words = absl::StrSplit(std::string(body), ' ');
  uint32_t version = 0;
  if (words.size() < 2 || words[0] != "keys" || !absl::SimpleAtoi(words[1], &version))
    return malformed();
  if (version > kKeyFileVersion) {
    return absl::FailedPreconditionError(
        "a newer release has encrypted the data directory: use that program");
  }
  if (words.size() < 4) return malformed();
  KeyFile file{.is_converting = words[2] == "converting", .keys = {}};
  if (!file.is_converting && (words[2] != "settled" || words.size() != 4)) return malformed();
  for (size_t i = 3; i < words.size(); ++i) {
    std::optional<WrappedKey> key = ParseWrappedKey(words[i]);
    if (!key || HasKeyId(file, key->id)) return malformed();
    file.keys.push_back(*std::move(key));
  }
  return file;
}

crypto::SecretKey RandomKey(runtime::Random& random) {
  return crypto::SecretKey(RandomBytes(crypto::kKeyBytes, random));
}

WrappedKey NewDataKey(const crypto::SecretKey& master, const KeyFile& file,
                      runtime::Random& random) {
  WrappedKey key;
  key.id = static_cast<uint32_t>(random.Draw("node.key"));
  while (key.id == 0 || HasKeyId(file, key.id)) ++key.id;
  key.salt = RandomBytes(kWrappingSaltBytes, random);
  crypto::AesGcm(WrappingKey(master, key)).Seal(0, "", RandomKey(random).bytes(), &key.sealed);
  return key;
}

std::optional<crypto::SecretKey> Unwrap(const WrappedKey& key, const crypto::SecretKey& master) {
  std::string bytes;
  if (!crypto::AesGcm(WrappingKey(master, key)).Open(0, "", key.sealed, &bytes))
    return std::nullopt;
  return crypto::SecretKey(bytes);
}

std::unique_ptr<const runtime::StreamCipher> DataKeys::Stream(
    const runtime::SealedStreamId& id) const {
  const auto key = keys_.find(id.key);
  return key == keys_.end() ? nullptr : crypto::StreamUnder(key->second, id);
}

}  // namespace lockstep::encryption
