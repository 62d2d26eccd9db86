#include "docs-memory/vector/graph_files.h"

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "docs-memory/vector/number_reader.h"
#include "docs-memory/vector/vector_platform.h"
#include "framework/base/checksum.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kGraphMagic = "LSVECT01";
constexpr std::string_view kGraphSuffix = ".graph";
constexpr std::string_view kUnfinishedSuffix = ".graph-new";
constexpr size_t kSealedPieceBytes = size_t{1} << 20;
constexpr size_t kChecksumBytes = 8;

std::string SealGraphs(const runtime::Cipher& cipher, VectorPlatform& platform,
                       std::string_view plain) {
  const runtime::SealedStreamId id{cipher.current_key(), platform.DrawEntropy(),
                                   platform.DrawEntropy(), 0};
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
  const runtime::SealedStreamId id{static_cast<uint32_t>(reader.Read(8, uint64_t{1} << 32)),
                                   reader.Read(8), reader.Read(8), 0};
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

GraphFiles::GraphFiles(const std::string& store_directory, const runtime::Cipher* cipher)
    : GraphFiles(store_directory, cipher, SystemVectorPlatform()) {}

std::string GraphFiles::PathOf(uint32_t index) const {
  return absl::StrCat(directory_, "/", index).append(kGraphSuffix);
}

std::string GraphFiles::Read(uint32_t index) const {
  runtime::WholeFiles& files = platform_.files();
  std::string bytes(files.Size(PathOf(index)).value_or(0), '\0');
  if (bytes.empty() || !files.Read(PathOf(index), bytes) || !bytes.starts_with(kGraphMagic))
    return "";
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
  if (cipher_ != nullptr) graphs = SealGraphs(*cipher_, platform_, graphs);
  runtime::WholeFiles& files = platform_.files();
  const std::string unfinished = absl::StrCat(directory_, "/", index).append(kUnfinishedSuffix);
  if (files.Write(unfinished, {kGraphMagic, graphs}) && files.Rename(unfinished, PathOf(index)))
    return absl::OkStatus();
  files.Remove(unfinished);
  return absl::UnavailableError("cannot write " + PathOf(index));
}

void GraphFiles::KeepOnly(const std::set<uint32_t>& indexes) const {
  std::set<std::string> kept;
  for (const uint32_t index : indexes) kept.insert(PathOf(index));
  for (const std::string& name : platform_.files().List(directory_)) {
    const std::string path = absl::StrCat(directory_, "/", name);
    if ((name.ends_with(kGraphSuffix) || name.ends_with(kUnfinishedSuffix)) && !kept.contains(path))
      platform_.files().Remove(path);
  }
}

}  // namespace lockstep::docs
