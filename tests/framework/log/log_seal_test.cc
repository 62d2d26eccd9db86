#include "framework/log/log_seal.h"

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

namespace lockstep::replica {
namespace {

// Remembers the streams that were asked for. Its streams copy the text.
class RecordingCipher final : public runtime::Cipher {
 public:
  uint32_t current_key() const override { return 5; }
  std::unique_ptr<const runtime::StreamCipher> Stream(
      const runtime::SealedStreamId& id) const override {
    streams.push_back(id);
    return std::make_unique<Copying>();
  }

  mutable std::vector<runtime::SealedStreamId> streams;

 private:
  class Copying final : public runtime::StreamCipher {
    void Seal(uint64_t, std::string_view, std::string_view plain, std::string* out) const override {
      out->append(plain);
    }
    bool Open(uint64_t, std::string_view, std::string_view, std::string*) const override {
      return false;
    }
  };
};

class CountingDraws final : public runtime::Random {
 public:
  uint64_t Draw(std::string_view) override { return ++drawn_; }

 private:
  uint64_t drawn_ = 100;
};

SealedBody HeaderOfNextBatch(BatchSealer& sealer) {
  std::string buffer = "body";
  sealer.Seal({}, 0, &buffer);
  SealedBody header{};
  std::memcpy(&header, buffer.data(), sizeof(header));
  return header;
}

// A nonce that is used twice gives the text away, so all 128 bits of a stream's id must be random.
TEST(BatchSealer, EachStartDrawsBothHalvesOfItsStream) {
  RecordingCipher cipher;
  CountingDraws random;
  for (int start = 0; start < 2; ++start) {
    BatchSealer sealer(&cipher, random);
    const SealedBody header = HeaderOfNextBatch(sealer);
    EXPECT_EQ((runtime::SealedStreamId{header.key, header.high, header.low}),
              cipher.streams.back());
  }
  EXPECT_EQ(cipher.streams, (std::vector<runtime::SealedStreamId>{{5, 101, 102}, {5, 103, 104}}));
}

TEST(BatchSealer, BatchesOfOneStartShareAStreamAndNoPiece) {
  RecordingCipher cipher;
  CountingDraws random;
  BatchSealer sealer(&cipher, random);
  for (uint64_t piece = 0; piece < 3; ++piece) EXPECT_EQ(HeaderOfNextBatch(sealer).piece, piece);
  EXPECT_EQ(cipher.streams.size(), 1u);
}

}  // namespace
}  // namespace lockstep::replica
