#include "framework/log/log_seal.h"

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "framework/log/log_names.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/memory_disk.h"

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

std::string SealedWithKey(uint32_t key) {
  const SealedBody header{key, 0, 0, 0, 0};
  return {reinterpret_cast<const char*>(&header), sizeof(header)};
}

TEST(BatchOpener, SaysWhyABatchDoesNotOpen) {
  RecordingCipher cipher;
  BatchOpener opener(&cipher);
  const std::string body = SealedWithKey(5);
  EXPECT_EQ(opener.Open(1, {64, 9, body, false}).status(),
            absl::FailedPreconditionError("the log is not sealed"));
  EXPECT_EQ(opener.Open(1, {64, 9, {body.data(), body.size() - 1}, true}).status(),
            absl::DataLossError("not a sealed batch"));
  EXPECT_EQ(opener.Open(1, {64, 9, body, true}).status(),
            absl::DataLossError("batch 9 is not what was sealed: it was changed"));
}

TEST(BatchOpener, AsksForAStreamOnlyWhenItChanges) {
  RecordingCipher cipher;
  BatchOpener opener(&cipher);
  for (const uint32_t key : {0U, 0U, 5U, 5U, 0U}) {
    opener.Open(1, {64, 9, SealedWithKey(key), true}).IgnoreError();
  }
  EXPECT_EQ(cipher.streams, (std::vector<runtime::SealedStreamId>{{0}, {5}, {0}}));
}

TEST(LogKeys, ComeOnlyFromSealedBatchesOfSegments) {
  const LogIdentity identity{};
  std::string bytes;
  for (const auto& [body, is_sealed] : {std::pair(SealedWithKey(1), false),
                                        {SealedWithKey(2).substr(0, 24), true},
                                        {SealedWithKey(3), true}}) {
    const BatchHeader header =
        MakeBatchHeader(PlaceSeed(identity, 1, bytes.size()), 1, body, is_sealed);
    bytes.append(reinterpret_cast<const char*>(&header), sizeof(header)).append(body);
  }
  MemoryDisk disk;
  disk.SetContents({{PathIn("wal", SegmentName(1)), bytes}, {"wal/other", ""}});
  disk.hook = [](const std::string&, const std::string& path) {
    return path == "wal/other" ? absl::PermissionDeniedError(path) : absl::OkStatus();
  };
  RunInFiber([&](Fiber& fiber) {
    EXPECT_EQ(KeysOfLog(fiber, disk, "wal", identity).value(), std::set<uint32_t>{3});
  });
}

}  // namespace
}  // namespace lockstep::replica
