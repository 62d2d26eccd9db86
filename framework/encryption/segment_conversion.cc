#include "framework/encryption/segment_conversion.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/log/flipped_bit.h"
#include "framework/log/log_read.h"
#include "framework/log/log_scan.h"
#include "framework/log/log_seal.h"

namespace lockstep::encryption {
namespace {

using replica::BatchHeader;
using replica::ScannedBatch;

// 0 for plaintext.
uint32_t KeyOfBatch(const ScannedBatch& batch) {
  replica::SealedBody body{};
  if (batch.sealed && batch.body.size() >= sizeof(body))
    std::memcpy(&body, batch.body.data(), sizeof(body));
  return body.key;
}

bool IsSegmentConverted(const replica::SegmentParts& parts, uint32_t target) {
  // A segment without batches may be a recycled file, which is full of old ones.
  if (parts.batches.empty()) return target == 0;
  return std::ranges::all_of(
      parts.batches, [target](const ScannedBatch& batch) { return KeyOfBatch(batch) == target; });
}

// Recovery tells an intact header, zeros and garbage apart. Garbage may be user data.
std::string HeaderWithoutData(std::string_view bytes) {
  replica::SegmentHeader header{};
  std::string start(bytes.substr(0, sizeof(header)));
  if (start.size() < sizeof(header)) return {};
  std::memcpy(&header, start.data(), sizeof(header));
  if (!replica::IsIntact(header) && start.find_first_not_of('\0') != std::string::npos)
    start.assign(sizeof(header), '\1');
  return start;
}

class SegmentBuilder final {
 public:
  SegmentBuilder(const FileRewriter& rewriter, const replica::LogIdentity& identity,
                 uint64_t sequence, std::string header)
      : identity_(identity),
        sequence_(sequence),
        opener_(&rewriter.keys()),
        sealer_(rewriter.target(), rewriter.random()),
        bytes_(std::move(header)) {}

  absl::Status Add(const ScannedBatch& batch) {
    const absl::StatusOr<std::string_view> body =
        batch.sealed ? opener_.Open(sequence_, batch) : batch.body;
    if (body.ok()) {
      Append(batch.batch, *body);
    } else if (absl::IsDataLoss(body.status())) {
      AddCorrupt(batch.batch);
    } else {
      return body.status();
    }
    return absl::OkStatus();
  }

  // An intact header, and a body that fails its checksum.
  void AddCorrupt(uint64_t number) {
    Append(number, std::string(replica::kLogAlignment, '\0'));
    bytes_.back() = static_cast<char>(~bytes_.back());
  }

  const std::string& bytes() const { return bytes_; }

 private:
  void Append(uint64_t number, std::string_view body) {
    const size_t offset = bytes_.size();
    const size_t body_at = offset + sizeof(BatchHeader);
    bytes_.resize(body_at);
    bytes_.append(body);
    sealer_.Seal({sequence_, offset, number}, body_at, &bytes_);
    const BatchHeader header =
        replica::MakeBatchHeader(replica::PlaceSeed(identity_, sequence_, offset), number,
                                 std::string_view(bytes_).substr(body_at), sealer_.seals());
    std::memcpy(bytes_.data() + offset, &header, sizeof(header));
  }

  const replica::LogIdentity identity_;
  const uint64_t sequence_;
  replica::BatchOpener opener_;
  replica::BatchSealer sealer_;
  std::string bytes_;
};

}  // namespace

absl::Status ConvertSegment(Fiber& fiber, const FileRewriter& rewriter, const std::string& path,
                            const replica::LogIdentity& identity, uint64_t sequence) {
  ASSIGN_OR_RETURN(replica::SegmentBytes file,
                   replica::ReadSegmentFile(fiber, rewriter.disk(), path));
  // Recovery could correct it, but not after the batch was converted as a corrupt one.
  if (const auto scanned = replica::ScanSegment(identity, sequence, 0, file.bytes); scanned.ok())
    replica::CorrectLastBatch(identity, sequence, *scanned, file.bytes);
  ASSIGN_OR_RETURN(const replica::SegmentParts parts,
                   replica::ScanParts(identity, sequence, file.bytes));
  // The disk may return those bytes later, so their key must not be dropped. All batches of a
  // segment have the same key.
  const bool is_converted = IsSegmentConverted(parts, rewriter.keys().current_key());
  if (!file.unreadable.empty() && (!is_converted || parts.batches.empty())) {
    return absl::UnavailableError(
        absl::StrCat("the disk cannot read offset ", file.unreadable.front()));
  }
  if (is_converted) return absl::OkStatus();
  std::multimap<uint64_t, const ScannedBatch*> by_number;  // null: corrupt
  for (const ScannedBatch& batch : parts.batches) by_number.emplace(batch.batch, &batch);
  for (const uint64_t number : parts.damaged) by_number.emplace(number, nullptr);
  SegmentBuilder builder(rewriter, identity, sequence, HeaderWithoutData(file.bytes));
  for (const auto& [number, batch] : by_number) {
    if (batch == nullptr) {
      builder.AddCorrupt(number);
    } else {
      RETURN_IF_ERROR(builder.Add(*batch));
    }
  }
  if (base::AreCostlyChecksOn()) {
    const absl::StatusOr<replica::SegmentParts> copied =
        replica::ScanParts(identity, sequence, builder.bytes());
    CHECK(copied.ok() && copied->batches.size() + copied->damaged.size() ==
                             parts.batches.size() + parts.damaged.size())
        << "the converted segment has another number of batches";
    for (const ScannedBatch& batch : copied->batches)
      CHECK_EQ(KeyOfBatch(batch), rewriter.keys().current_key()) << "a batch keeps its old key";
  }
  return rewriter.Replace(fiber, path, [&](std::unique_ptr<runtime::File> copy) {
    return copy->WriteAndSync(fiber, 0, builder.bytes());
  });
}

}  // namespace lockstep::encryption
