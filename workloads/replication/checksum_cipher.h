// ChecksumCipher: detects changed and misplaced pieces as a real cipher does, but hides nothing.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_CHECKSUM_CIPHER_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_CHECKSUM_CIPHER_H_

#include <memory>
#include <string>
#include <string_view>

#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/runtime/cipher.h"
#include "sim/draws.h"

namespace lockstep::replication {

class ChecksumCipher final : public runtime::Cipher {
 public:
  uint32_t current_key() const override { return 1; }
  std::unique_ptr<const runtime::StreamCipher> Stream(
      const runtime::SealedStreamId& id) const override {
    if (id.key != current_key()) return nullptr;
    return std::make_unique<Pieces>(sim::KeyOf(id.high, id.low, id.number));
  }

 private:
  class Pieces final : public runtime::StreamCipher {
   public:
    explicit Pieces(uint64_t stream) : stream_(stream) {}

    void Seal(uint64_t piece, std::string_view associated, std::string_view plain,
              std::string* out) const override {
      out->append(plain).append(Tag(piece, associated, plain));
    }
    bool Open(uint64_t piece, std::string_view associated, std::string_view sealed,
              std::string* out) const override {
      const std::string_view plain = sealed.substr(0, sealed.size() - runtime::kSealBytes);
      if (sealed.substr(plain.size()) != Tag(piece, associated, plain)) return false;
      out->append(plain);
      return true;
    }

   private:
    std::string Tag(uint64_t piece, std::string_view associated, std::string_view plain) const {
      return base::BigEndian64(base::Checksum64(associated, stream_)) +
             base::BigEndian64(base::Checksum64(plain, piece));
    }

    const uint64_t stream_;
  };
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_CHECKSUM_CIPHER_H_
