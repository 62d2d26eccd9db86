#include "framework/encryption/store_conversion.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/store/sealed_format.h"
#include "framework/store/sealed_pages.h"

namespace lockstep::encryption {
namespace {

using store::kPageBytes;
using store::kSealedPageBytes;
using store::SealedHeader;

constexpr size_t kPagesAtOnce = 256;
// In a manifest, zeros would pass for padding and 0xff for a torn tail. Ones read as records with a
// wrong checksum, provided that they fill the rest of a 32 KiB block.
constexpr char kCorruptByte = '\1';
constexpr size_t kCorruptTailBytes = size_t{64} << 10;

// Writes a store's file. All parts but the last must be whole pages.
class StoreFileWriter final {
 public:
  StoreFileWriter(const FileRewriter& rewriter, runtime::File& file) : file_(file) {
    if (rewriter.target() == nullptr) return;
    const runtime::SealedStreamId id{rewriter.target()->current_key(),
                                     rewriter.random().Draw("rows.seal"),
                                     rewriter.random().Draw("rows.seal"), 0};
    stream_ = rewriter.target()->Stream(id);
    const SealedHeader header = store::MakeSealedHeader(id);
    buffer_.assign(reinterpret_cast<const char*>(&header), sizeof(header));
  }

  absl::Status Append(Fiber& fiber, std::string_view plain) {
    if (stream_ == nullptr) {
      buffer_ = plain;
    } else {
      store::SealPages(*stream_, &pieces_, plain, &buffer_);
    }
    RETURN_IF_ERROR(file_.Write(fiber, offset_, buffer_));
    offset_ += buffer_.size();
    buffer_.clear();
    return absl::OkStatus();
  }

 private:
  runtime::File& file_;
  std::unique_ptr<const runtime::StreamCipher> stream_;
  std::string buffer_;
  uint64_t offset_ = 0;
  uint64_t pieces_ = 0;
};

absl::Status CopyPlainFile(Fiber& fiber, runtime::File& from, uint64_t size, StoreFileWriter& to) {
  constexpr uint64_t kStep = kPagesAtOnce * kPageBytes;
  for (uint64_t offset = 0; offset < size; offset += kStep) {
    ASSIGN_OR_RETURN(const std::string bytes,
                     ReadConfirmed(fiber, from, offset, std::min(kStep, size - offset)));
    RETURN_IF_ERROR(to.Append(fiber, bytes));
  }
  return absl::OkStatus();
}

// Only the last page of a table is short, so the pages after a corrupt one are still found.
absl::Status CopySealedTable(Fiber& fiber, runtime::File& from, uint64_t size,
                             const runtime::StreamCipher& stream, StoreFileWriter& to) {
  constexpr uint64_t kStep = kPagesAtOnce * kSealedPageBytes;
  uint64_t piece = 0;
  for (uint64_t offset = sizeof(SealedHeader); offset < size; offset += kStep) {
    ASSIGN_OR_RETURN(const std::string bytes,
                     ReadConfirmed(fiber, from, offset, std::min(kStep, size - offset)));
    std::string plain;
    for (size_t at = 0; at < bytes.size(); at += kSealedPageBytes) {
      const std::string_view page = std::string_view(bytes).substr(at, kSealedPageBytes);
      const size_t end = plain.size() + page.size() - std::min(page.size(), store::kPageOverhead);
      store::OpenPage(stream, piece++, page, &plain);
      plain.resize(end, kCorruptByte);
    }
    RETURN_IF_ERROR(to.Append(fiber, plain));
  }
  return absl::OkStatus();
}

// A manifest has a short page at each sync. As for SealedEnv, a page that is cut off or torn ends
// it.
absl::Status CopySealedSequence(Fiber& fiber, runtime::File& from, uint64_t size,
                                const runtime::StreamCipher& stream, StoreFileWriter& to) {
  ASSIGN_OR_RETURN(const std::string bytes,
                   ReadConfirmed(fiber, from, sizeof(SealedHeader), size - sizeof(SealedHeader)));
  std::string_view rest = bytes;
  std::string plain;
  for (uint64_t piece = 0;; ++piece) {
    const std::optional<size_t> taken = store::OpenPage(stream, piece, rest, &plain);
    if (!taken && !store::IsTornPage(stream, piece, rest))
      plain.append(kCorruptTailBytes, kCorruptByte);
    if (taken.value_or(0) == 0) return to.Append(fiber, plain);
    rest.remove_prefix(*taken);
  }
}

}  // namespace

absl::StatusOr<std::optional<runtime::SealedStreamId>> StreamOfStoreFile(Fiber& fiber,
                                                                         runtime::File& file) {
  SealedHeader header{};
  ASSIGN_OR_RETURN(const std::string start, ReadConfirmed(fiber, file, 0, sizeof(header)));
  std::memcpy(&header, start.data(), start.size());
  const runtime::SealedStreamId id{header.key, header.high, header.low, header.number};
  const SealedHeader intact = store::MakeSealedHeader(id);
  if (start != std::string_view(reinterpret_cast<const char*>(&intact), sizeof(intact)))
    return std::nullopt;
  return id;
}

absl::Status ConvertStoreFile(Fiber& fiber, const FileRewriter& rewriter, const std::string& path) {
  ASSIGN_OR_RETURN(const auto file, rewriter.disk().Open(fiber, path, runtime::OpenMode::kRead));
  ASSIGN_OR_RETURN(const uint64_t size, file->Size(fiber));
  ASSIGN_OR_RETURN(const auto id, StreamOfStoreFile(fiber, *file));
  if (size == 0 || (id ? id->key : 0) == rewriter.keys().current_key()) return absl::OkStatus();
  const auto stream = id ? rewriter.keys().Stream(*id) : nullptr;
  if (id && stream == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("it is encrypted with data key ", id->key, ", which is not this node's"));
  }
  return rewriter.Replace(fiber, path, [&](std::unique_ptr<runtime::File> copy) {
    StoreFileWriter writer(rewriter, *copy);
    if (stream == nullptr) {
      RETURN_IF_ERROR(CopyPlainFile(fiber, *file, size, writer));
    } else if (path.ends_with(".sst")) {
      RETURN_IF_ERROR(CopySealedTable(fiber, *file, size, *stream, writer));
    } else {
      RETURN_IF_ERROR(CopySealedSequence(fiber, *file, size, *stream, writer));
    }
    return copy->DataSync(fiber);
  });
}

}  // namespace lockstep::encryption
