// Whether the files of a closed database are whole, with proof if they are not.
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/store/manifest_check.h"
#include "framework/store/rocks_database.h"
#include "framework/store/rocks_store.h"

namespace lockstep::store {
namespace {

constexpr int kExaminationAttempts = 5;
// Damage is proven when it is met so often.
constexpr int kProofs = 2;

constexpr size_t kChunkBytes = size_t{256} * 1024;
constexpr size_t kPieceBytes = 4096;
// So often a piece is read that fails, and so often another one has to be read meanwhile.
constexpr int kPieceAttempts = 12;
constexpr int kSignsOfLife = 6;

using FileSystem = rocksdb::FileSystem;
using File = std::unique_ptr<rocksdb::FSRandomAccessFile>;

std::vector<std::string> PathsIn(FileSystem& files, const std::string& directory) {
  std::vector<std::string> names;
  if (!files.GetChildren(directory, {}, &names, nullptr).ok()) return {};
  std::sort(names.begin(), names.end());
  std::vector<std::string> paths;
  for (const std::string& name : names) {
    const bool is_of_use =
        name == "CURRENT" || name.starts_with("MANIFEST-") || name.ends_with(".sst");
    if (is_of_use && !name.starts_with(kSpillPrefix))
      paths.push_back(absl::StrCat(directory, "/", name));
  }
  return paths;
}

// What is read next comes from the medium, where that can be had.
void DropCaches(FileSystem& files, const std::string& directory) {
  for (const std::string& path : PathsIn(files, directory)) {
    File file;
    if (files.NewRandomAccessFile(path, {}, &file, nullptr).ok()) (void)file->InvalidateCache(0, 0);
  }
}

// DB::VerifyChecksum takes a table whose stat fails for an empty one, and calls that corruption.
absl::Status VerifyLiveTables(rocksdb::DB& db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    rocksdb::SstFileReader file(db.GetOptions());
    RETURN_IF_ERROR(FromRocks(file.Open(table.db_path + table.name)));
    RETURN_IF_ERROR(FromRocks(file.VerifyChecksum()));
  }
  return absl::OkStatus();
}

absl::Status CheckOnce(const RocksStoreOptions& options) {
  ASSIGN_OR_RETURN(const auto database, OpenToRead(options));
  RETURN_IF_ERROR(VerifyLiveTables(*database->db));
  return CheckManifest(*database->db->GetEnv(), options.path, options.seal.cipher != nullptr)
      .status();
}

struct Piece final {
  std::string path;
  uint64_t offset = 0;
};

bool CanRead(FileSystem& files, const Piece& piece, size_t bytes) {
  File file;
  if (!files.NewRandomAccessFile(piece.path, {}, &file, nullptr).ok()) return false;
  (void)file->InvalidateCache(piece.offset, bytes);
  std::string scratch(bytes, '\0');
  rocksdb::Slice found;
  return file->Read(piece.offset, bytes, {}, &found, scratch.data(), nullptr).ok();
}

// A piece is lost if it cannot be read however often one tries, while the device gives back others.
bool IsLost(FileSystem& files, const Piece& piece, const Piece& other) {
  int signs_of_life = 0;
  for (int attempt = 0; attempt < kPieceAttempts; ++attempt) {
    if (CanRead(files, piece, kPieceBytes)) return false;
    if (CanRead(files, other, kPieceBytes)) ++signs_of_life;
  }
  return signs_of_life >= kSignsOfLife;
}

// Something that the device should give back, where nothing of the store can be read. Empty if it
// takes nothing. The caller removes the file; after a crash RocksDB does, because of its name.
std::optional<Piece> WriteTrial(FileSystem& files, const std::string& path) {
  const std::string text(kPieceBytes, 'x');
  if (!rocksdb::WriteStringToFile(&files, text, path, true).ok()) return std::nullopt;
  return Piece{path, 0};
}

std::optional<Piece> FindLostPiece(FileSystem& files, const std::string& directory) {
  std::optional<Piece> good;
  std::vector<Piece> bad;
  for (const std::string& path : PathsIn(files, directory)) {
    uint64_t size = 0;
    if (!files.GetFileSize(path, {}, &size, nullptr).ok()) continue;
    for (uint64_t chunk = 0; chunk < size; chunk += kChunkBytes) {
      if (CanRead(files, {path, chunk}, kChunkBytes)) continue;
      for (uint64_t at = chunk; at < std::min(size, chunk + kChunkBytes); at += kPieceBytes) {
        if (CanRead(files, {path, at}, kPieceBytes)) {
          good = {path, at};
        } else {
          bad.push_back({path, at});
        }
      }
    }
    if (!good && CanRead(files, {path, 0}, kPieceBytes)) good = {path, 0};
  }
  const std::string trial = absl::StrCat(directory, "/000000.dbtmp");
  const absl::Cleanup remove = [&] { (void)files.DeleteFile(trial, {}, nullptr); };
  if (!good) good = WriteTrial(files, trial);
  if (!good) return std::nullopt;
  for (const Piece& piece : bad) {
    if (IsLost(files, piece, *good)) return piece;
  }
  return std::nullopt;
}

}  // namespace

absl::Status RocksStore::VerifyFiles(const RocksStoreOptions& options) {
  ASSIGN_OR_RETURN(const auto database, OpenToRead(options));
  return VerifyLiveTables(*database->db);
}

absl::Status RocksStore::Examine(const RocksStoreOptions& options) {
  FileSystem& files = *options.env->GetFileSystem();
  absl::Status status;
  int damages = 0;
  for (int attempt = 0; attempt < kExaminationAttempts; ++attempt) {
    DropCaches(files, options.path);
    status = CheckOnce(options);
    if (status.ok() || absl::IsNotFound(status)) return status;
    if (absl::IsDataLoss(status) && ++damages == kProofs) return status;
  }
  const std::optional<Piece> lost = FindLostPiece(files, options.path);
  if (!lost) return absl::UnavailableError(status.message());
  return absl::DataLossError(absl::StrCat("the device does not give back ", lost->path, " at ",
                                          lost->offset, ", while it gives back others"));
}

}  // namespace lockstep::store
