#include "framework/node/encryption/record_file.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kSealedRecordMagic = "LKSTSREC";
constexpr size_t kSealedRecordBytesMax = size_t{64} << 10;
constexpr size_t kRecordWindowBytes = 4 * kSealedRecordBytesMax;
// A read may return wrong bytes once.
constexpr int kRecordReadAttempts = 3;

struct SealedRecordHeader final {
  char magic[8];
  uint32_t key;
  uint32_t length;
  uint64_t high;
  uint64_t low;
  uint64_t piece;
};
static_assert(sizeof(SealedRecordHeader) == kRecordHeaderBytes);

std::optional<SealedRecordHeader> ParseRecordHeader(std::string_view bytes) {
  SealedRecordHeader header{};
  if (bytes.size() < sizeof(header) || !bytes.starts_with(kSealedRecordMagic)) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof(header));
  return header;
}

// A record that is moved within its file does not open.
std::string_view AssociatedOffset(const uint64_t& offset) {
  return {reinterpret_cast<const char*>(&offset), sizeof(offset)};
}

class RecordFile final : public runtime::File {
 public:
  RecordFile(std::unique_ptr<runtime::File> file, const runtime::Cipher& cipher,
             runtime::Random& random)
      : file_(std::move(file)), cipher_(cipher), random_(random) {}

  absl::StatusOr<size_t> Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
    size_t copied = 0;
    while (copied < into.size()) {
      const uint64_t wanted = offset + copied;
      RETURN_IF_ERROR(AdvanceTo(fiber, wanted + 1));
      if (plain_end_ <= wanted) break;
      copied += record_.copy(into.data() + copied, into.size() - copied, wanted - plain_begin());
    }
    return copied;
  }

  absl::StatusOr<uint64_t> Size(Fiber& fiber) override {
    RETURN_IF_ERROR(AdvanceTo(fiber, UINT64_MAX));
    return plain_end_;
  }

  absl::Status Truncate(Fiber& fiber, uint64_t bytes) override {
    RETURN_IF_ERROR(AdvanceTo(fiber, bytes));
    if (plain_end_ != bytes)
      return absl::InvalidArgumentError("an encrypted file can be truncated only after a record");
    window_.clear();
    return file_->Truncate(fiber, file_end_);
  }

  absl::Status Write(Fiber& fiber, uint64_t offset, absl::string_view data) override {
    return Append(offset, data,
                  [&](const std::string& bytes) { return file_->Write(fiber, file_end_, bytes); });
  }
  absl::Status WriteAndSync(Fiber& fiber, uint64_t offset, absl::string_view data) override {
    return Append(offset, data, [&](const std::string& bytes) {
      return file_->WriteAndSync(fiber, file_end_, bytes);
    });
  }
  absl::Status WriteToCache(uint64_t offset, absl::string_view data) override {
    return Append(offset, data,
                  [&](const std::string& bytes) { return file_->WriteToCache(file_end_, bytes); });
  }
  absl::Status DataSync(Fiber& fiber) override { return file_->DataSync(fiber); }

 private:
  uint64_t plain_begin() const { return plain_end_ - record_.size(); }

  template <typename Writer>
  absl::Status Append(uint64_t offset, absl::string_view data, const Writer& write) {
    if (offset != plain_end_)
      return absl::InvalidArgumentError("an encrypted file can only be appended to");
    const std::string sealed = SealRecords({data.data(), data.size()});
    RETURN_IF_ERROR(write(sealed));
    plain_end_ += data.size();
    file_end_ += sealed.size();
    record_.clear();
    window_.clear();
    return absl::OkStatus();
  }

  // Each handle has its own stream, and a failed write uses up its pieces, so no nonce is repeated
  // where a file is truncated and continued.
  std::string SealRecords(std::string_view data) {
    if (sealer_ == nullptr) {
      std::memcpy(next_.magic, kSealedRecordMagic.data(), sizeof(next_.magic));
      next_.key = cipher_.current_key();
      next_.high = random_.Draw("file.seal");
      next_.low = random_.Draw("file.seal");
      sealer_ = cipher_.Stream({next_.key, next_.high, next_.low, 0});
      CHECK(sealer_ != nullptr) << "the current key is not known";
    }
    std::string sealed;
    sealed.reserve(data.size() + (data.size() / kSealedRecordBytesMax + 1) *
                                     (kRecordHeaderBytes + runtime::kSealBytes));
    for (size_t done = 0; done < data.size(); done += next_.length, ++next_.piece) {
      const std::string_view part = data.substr(done, kSealedRecordBytesMax);
      const uint64_t offset = plain_end_ + done;
      next_.length = static_cast<uint32_t>(part.size());
      sealed.append(reinterpret_cast<const char*>(&next_), sizeof(next_));
      sealer_->Seal(next_.piece, AssociatedOffset(offset), part, &sealed);
    }
    return sealed;
  }

  // Stops at the first record that ends at or after `end`, or at the last one.
  absl::Status AdvanceTo(Fiber& fiber, uint64_t end) {
    if (end <= plain_begin()) {
      plain_end_ = file_end_ = 0;
      record_.clear();
      window_.clear();
    }
    for (int reads = 0; plain_end_ < end;) {
      if (OpenNextRecord()) {
        reads = 0;
        continue;
      }
      if (reads++ == kRecordReadAttempts) break;
      RETURN_IF_ERROR(FillWindow(fiber));
      if (window_.empty()) break;
    }
    return absl::OkStatus();
  }

  absl::Status FillWindow(Fiber& fiber) {
    window_.resize(kRecordWindowBytes);
    window_at_ = file_end_;
    const absl::StatusOr<size_t> read = file_->Read(fiber, window_at_, absl::MakeSpan(window_));
    window_.resize(read.value_or(0));
    return read.status();
  }

  // False if the window has no intact record at `file_end_`.
  bool OpenNextRecord() {
    if (window_.empty()) return false;
    const std::string_view rest = std::string_view(window_).substr(file_end_ - window_at_);
    const std::optional<SealedRecordHeader> header = ParseRecordHeader(rest);
    if (!header || header->length > kSealedRecordBytesMax) return false;
    const size_t body_bytes = header->length + runtime::kSealBytes;
    if (rest.size() < kRecordHeaderBytes + body_bytes) return false;
    const runtime::SealedStreamId id{header->key, header->high, header->low, 0};
    if (opener_ == nullptr || id != opener_id_) opener_ = cipher_.Stream(id);
    opener_id_ = id;
    std::string plain;
    if (opener_ == nullptr || !opener_->Open(header->piece, AssociatedOffset(plain_end_),
                                             rest.substr(kRecordHeaderBytes, body_bytes), &plain)) {
      return false;
    }
    record_ = std::move(plain);
    plain_end_ += record_.size();
    file_end_ += kRecordHeaderBytes + body_bytes;
    return true;
  }

  const std::unique_ptr<runtime::File> file_;
  const runtime::Cipher& cipher_;
  runtime::Random& random_;
  // The end of the record that was last read or written, in the plaintext and in the file.
  uint64_t plain_end_ = 0;
  uint64_t file_end_ = 0;
  std::string record_;  // its plaintext, if it was read
  std::string window_;  // the file's bytes from `window_at_` on
  uint64_t window_at_ = 0;
  runtime::SealedStreamId opener_id_;
  std::unique_ptr<const runtime::StreamCipher> opener_;
  SealedRecordHeader next_{};
  std::unique_ptr<const runtime::StreamCipher> sealer_;
};

}  // namespace

std::optional<uint32_t> KeyOfRecordFile(std::string_view start) {
  const std::optional<SealedRecordHeader> header = ParseRecordHeader(start);
  return header ? std::optional(header->key) : std::nullopt;
}

std::unique_ptr<runtime::File> AsRecordFile(std::unique_ptr<runtime::File> file,
                                            const runtime::Cipher& cipher,
                                            runtime::Random& random) {
  return std::make_unique<RecordFile>(std::move(file), cipher, random);
}

}  // namespace lockstep::replica
