#include "docs-memory/vector/graph_files.h"

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <random>
#include <set>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "docs-memory/vector/number_reader.h"
#include "framework/base/checksum.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kGraphMagic = "LSVECT01";
constexpr std::string_view kGraphSuffix = ".graph";
constexpr std::string_view kUnfinishedSuffix = ".graph-new";
constexpr size_t kSealedPieceBytes = size_t{1} << 20;
constexpr size_t kChecksumBytes = 8;

std::string SealGraphs(const runtime::Cipher& cipher, std::string_view plain) {
  std::random_device entropy;
  std::uniform_int_distribution<uint64_t> draw;
  const runtime::SealedStreamId id{cipher.current_key(), draw(entropy), draw(entropy), 0};
  const auto stream = cipher.Stream(id);
  std::string sealed =
      base::BigEndian64(id.key) + base::BigEndian64(id.high) + base::BigEndian64(id.low);
  for (size_t piece = 0; piece * kSealedPieceBytes < plain.size(); ++piece)
    stream->Seal(piece, kGraphMagic, plain.substr(piece * kSealedPieceBytes, kSealedPieceBytes),
                 &sealed);
  return sealed;
}

std::string UnsealGraphs(const runtime::Cipher& cipher, std::string_view sealed) {
  NumberReader reader(sealed);
  const runtime::SealedStreamId id{static_cast<uint32_t>(reader.Read(8)), reader.Read(8),
                                   reader.Read(8), 0};
  const auto stream = reader.ok() ? cipher.Stream(id) : nullptr;
  if (stream == nullptr) return "";
  constexpr size_t kStride = kSealedPieceBytes + runtime::kSealBytes;
  std::string plain;
  for (size_t piece = 0; piece * kStride < reader.rest().size(); ++piece) {
    if (!stream->Open(piece, kGraphMagic, reader.rest().substr(piece * kStride, kStride), &plain))
      return "";
  }
  return plain;
}

}  // namespace

std::string GraphFiles::PathOf(uint32_t index) const {
  return absl::StrCat(directory_, "/", index).append(kGraphSuffix);
}

std::string GraphFiles::Read(uint32_t index) const {
  std::error_code error;
  const size_t size = std::filesystem::file_size(PathOf(index), error);
  if (error) return "";
  std::string bytes(size, '\0');
  std::ifstream file(PathOf(index), std::ios::binary);
  if (!file.read(bytes.data(), std::ssize(bytes)) || !bytes.starts_with(kGraphMagic)) return "";
  bytes.erase(0, kGraphMagic.size());
  if (cipher_ != nullptr) bytes = UnsealGraphs(*cipher_, bytes);
  if (bytes.size() < kChecksumBytes) return "";
  const uint64_t checksum = base::ReadBigEndian(bytes.substr(bytes.size() - kChecksumBytes));
  bytes.resize(bytes.size() - kChecksumBytes);
  if (checksum != base::Checksum64(bytes, index)) return "";
  return bytes;
}

// There is no data sync: the checksum detects a file that a power loss has torn.
absl::Status GraphFiles::Write(uint32_t index, std::string graphs) const {
  graphs += base::BigEndian64(base::Checksum64(graphs, index));
  if (cipher_ != nullptr) graphs = SealGraphs(*cipher_, graphs);
  std::error_code error;
  if (std::filesystem::create_directory(directory_, error))
    std::filesystem::permissions(directory_, std::filesystem::perms::owner_all, error);
  const auto unfinished = std::filesystem::path(PathOf(index)).replace_extension(kUnfinishedSuffix);
  std::ofstream file(unfinished, std::ios::binary);
  file << kGraphMagic << graphs;
  file.close();
  if (file) std::filesystem::rename(unfinished, PathOf(index), error);
  if (file && !error) return absl::OkStatus();
  std::filesystem::remove(unfinished, error);
  return absl::UnavailableError("cannot write " + PathOf(index));
}

void GraphFiles::KeepOnly(const std::set<uint32_t>& indexes) const {
  std::set<std::filesystem::path> kept;
  for (const uint32_t index : indexes) kept.insert(PathOf(index));
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory_, error), end; file != end;
       file.increment(error)) {
    const std::string suffix = file->path().extension();
    if ((suffix == kGraphSuffix || suffix == kUnfinishedSuffix) && !kept.contains(file->path()))
      std::filesystem::remove(file->path(), error);
  }
}

}  // namespace lockstep::docs
