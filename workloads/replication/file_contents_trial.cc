// Encrypted files and direct reads against a string. A read returns what was written. After a power
// loss it returns at least what was synced, and after corruption never other bytes.
#include <rocksdb/file_system.h>  // lint: allow(home) this tests the layers below RocksDB

#include <algorithm>
#include <cerrno>

#include "framework/store/plain_files.h"
#include "framework/store/rocks_env.h"
#include "framework/store/sealed_env.h"
#include "framework/store/sealed_format.h"
#include "sim/rocks_env.h"
#include "sim/rocks_files.h"
#include "workloads/replication/checksum_cipher.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using rocksdb::IOStatus;
using rocksdb::Slice;
using RandomAccessRef = std::unique_ptr<rocksdb::FSRandomAccessFile>;

constexpr uint64_t kContentSteps = 60;
constexpr char kContentPath[] = "/db/file";

// As with O_DIRECT, a read fails unless its offset, size and buffer are aligned.
class AlignedFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "AlignedFiles"; }
  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions& options,
                               RandomAccessRef* file, rocksdb::IODebugContext* debug) override {
    IOStatus opened = target()->NewRandomAccessFile(name, options, file, debug);
    has_used_cache |= !options.use_direct_reads;
    if (opened.ok() && options.use_direct_reads)
      *file = std::make_unique<File>(std::move(*file), refuses_reads);
    return opened;
  }

  bool refuses_reads = false;  // direct ones
  bool has_used_cache = false;

 private:
  class File final : public rocksdb::FSRandomAccessFile {
   public:
    File(RandomAccessRef file, bool refuses) : file_(std::move(file)), refuses_(refuses) {}
    bool use_direct_io() const override { return true; }
    size_t GetRequiredBufferAlignment() const override { return sim::kSectorBytes; }
    IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options, Slice* result,
                  char* scratch, rocksdb::IODebugContext* debug) const override {
      if (refuses_ || (offset | n | reinterpret_cast<uintptr_t>(scratch)) % sim::kSectorBytes != 0)
        return sim::RocksError("read", kContentPath, EINVAL);
      return file_->Read(offset, n, options, result, scratch, debug);
    }

   private:
    const RandomAccessRef file_;
    const bool refuses_;
  };
};

class FileContentsTrial final {
 public:
  FileContentsTrial(Trial& trial, sim::SimNode& node)
      : trial_(trial), disk_(node.disk()), env_(sim::MakeRocksEnv(node, ShardId(0), "")) {}

  void Step() {
    CHECK_OK(disk_.RemoveDirectory("db"));
    CHECK_OK(disk_.CreateDirectory("db"));
    contents_.clear();
    synced_ = 0;
    is_corrupt_ = false;
    trial_.OneIn(3) ? UseDirectFile() : UseEncryptedFile();
  }

 private:
  // Often at or next to the end of a page.
  size_t DrawSize() {
    if (trial_.OneIn(2)) return trial_.Below(trial_.OneIn(2) ? 3 : 6000);
    const size_t pages = 1 + trial_.Below(2);
    return pages * store::kPageBytes - 1 + trial_.Below(3);
  }

  bool Succeeds(const IOStatus& status) {
    trial_.Expect(status.ok() || (is_corrupt_ && status.IsCorruption()),
                  "a file's call fails: ", status.ToString());
    return status.ok();
  }

  void Write(rocksdb::FileSystem& files, bool syncs) {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    if (!Succeeds(files.NewWritableFile(kContentPath, {}, &file, nullptr))) return;
    for (uint64_t count = trial_.Below(4); count > 0; --count) {
      const size_t size = DrawSize();
      std::string bytes;
      while (bytes.size() < size) bytes += base::BigEndian64(trial_.Number());
      bytes.resize(size);
      contents_ += bytes;
      Succeeds(file->Append(bytes, {}, nullptr));
      Succeeds(file->RangeSync(0, size, {}, nullptr));
      if (!syncs || trial_.OneIn(2)) continue;
      Succeeds(trial_.OneIn(2) ? file->Sync({}, nullptr) : file->Fsync({}, nullptr));
      synced_ = contents_.size();
    }
    trial_.Expect(file->GetFileSize({}, nullptr) == contents_.size(), "a writer has a wrong size");
    Succeeds(file->Truncate(contents_.size(), {}, nullptr));
    Succeeds(file->Close({}, nullptr));
  }

  std::string Expected(size_t offset, size_t size) const {
    return contents_.substr(std::min(offset, contents_.size()), size);
  }

  void ReadAnywhere(rocksdb::FileSystem& files, const rocksdb::FileOptions& options) {
    uint64_t size = 0;
    Succeeds(files.GetFileSize(kContentPath, {}, &size, nullptr));
    trial_.Expect(size == contents_.size(), "a file has a wrong size");
    RandomAccessRef file;
    if (!Succeeds(files.NewRandomAccessFile(kContentPath, options, &file, nullptr))) return;
    for (int count = 0; count < 8; ++count) {
      const size_t offset = DrawSize();
      std::string room(DrawSize(), '\0');
      Slice read = "stale";
      if (Succeeds(file->Read(offset, room.size(), {}, &read, room.data(), nullptr)))
        trial_.Expect(read == Expected(offset, room.size()), "a read returns wrong bytes");
    }
  }

  void ReadInOrder(rocksdb::FileSystem& files) {
    std::unique_ptr<rocksdb::FSSequentialFile> file;
    if (!Succeeds(files.NewSequentialFile(kContentPath, {}, &file, nullptr))) return;
    for (size_t offset = 0; offset <= contents_.size();) {
      std::string room(DrawSize(), '\0');
      Slice read;
      const bool skips = trial_.OneIn(3);
      if (!Succeeds(skips ? file->Skip(room.size())
                          : file->Read(room.size(), {}, &read, room.data(), nullptr)))
        return;
      trial_.Expect(skips || read == Expected(offset, room.size()), "a scan returns wrong bytes");
      offset += room.size();
    }
  }

  void UseDirectFile() {
    const auto aligned = std::make_shared<AlignedFiles>(env_->GetFileSystem());
    aligned->refuses_reads = trial_.OneIn(4);
    const auto below = store::WithFiles(*env_, aligned);
    const auto plain = store::WithPlainErrors(*below);
    Write(*plain->GetFileSystem(), /*syncs=*/true);
    rocksdb::FileOptions direct;
    direct.use_direct_reads = true;
    ReadAnywhere(*plain->GetFileSystem(), direct);
    trial_.Expect(aligned->has_used_cache == aligned->refuses_reads,
                  "a direct read uses the cache");
  }

  void UseEncryptedFile() {
    const auto sealed = store::SealedEnv(*env_, {&cipher_, trial_.Number(), 0});
    rocksdb::FileSystem& files = *sealed->GetFileSystem();
    const bool is_table = trial_.OneIn(2);
    Write(files, /*syncs=*/!is_table);
    if (trial_.has_failed()) return;
    ExpectNoRawAccess(files);
    const auto keys = store::KeysOfFiles(*env_, "/db");
    trial_.Expect(keys.ok() && keys->contains(cipher_.current_key()) != contents_.empty(),
                  "a file's key is not listed");
    ReadInOrder(files);
    if (!is_table) return LoseTail(files);
    ReadAnywhere(files, {});
    if (contents_.empty()) return;
    Corrupt();
    ReadAnywhere(files, {});
    // A longer last page looks like a torn one.
    std::string read;
    if (Succeeds(rocksdb::ReadFileToString(&files, kContentPath, &read)))
      trial_.Expect(read == Expected(0, contents_.size() / store::kPageBytes * store::kPageBytes) &&
                        has_corrupt_length_,
                    "corruption is not noticed");
  }

  void ExpectNoRawAccess(rocksdb::FileSystem& files) {
    std::unique_ptr<rocksdb::FSWritableFile> writable;
    std::unique_ptr<rocksdb::FSRandomRWFile> updatable;
    std::unique_ptr<rocksdb::MemoryMappedFileBuffer> mapped;
    for (const IOStatus& status :
         {files.ReopenWritableFile(kContentPath, {}, &writable, nullptr),
          files.ReuseWritableFile("/db/new", kContentPath, {}, &writable, nullptr),
          files.NewRandomRWFile(kContentPath, {}, &updatable, nullptr),
          files.NewMemoryMappedFileBuffer(kContentPath, &mapped)})
      trial_.Expect(status.IsNotSupported(), "a file is opened past its encryption");
  }

  void Corrupt() {
    const sim::InodeRef file = disk_.Find(kContentPath);
    constexpr size_t kHeader = sizeof(store::SealedHeader);
    is_corrupt_ = true;
    has_corrupt_length_ = false;
    if (trial_.OneIn(6)) {
      const store::SealedHeader foreign =
          store::MakeSealedHeader({cipher_.current_key() + 1, 0, 0, 0});
      CHECK_OK(disk_.Write(file, 0, {reinterpret_cast<const char*>(&foreign), kHeader}));
      return;
    }
    const uint64_t offset = trial_.Below(trial_.OneIn(2) ? kHeader + 8 : file->image.size());
    has_corrupt_length_ = offset >= kHeader &&
                          (offset - kHeader) % store::kSealedPageBytes < sizeof(store::PageLength);
    file->damage.FlipBit(offset, static_cast<uint32_t>(trial_.Below(8)));
  }

  // A file system cuts the unsynced end anywhere, or fills it with zeros.
  void LoseTail(rocksdb::FileSystem& files) {
    const sim::InodeRef file = disk_.Find(kContentPath);
    const uint64_t durable = file->image.durable_size();
    const uint64_t unsynced = file->image.size() - durable;
    const std::array losses{unsynced, std::min<uint64_t>(unsynced, 1), trial_.Below(unsynced + 1)};
    const uint64_t lost = trial_.OneOf(losses);
    const uint64_t kept = file->image.size() - lost;
    CHECK_OK(kept >= sizeof(store::SealedHeader) && trial_.OneIn(2)
                 ? disk_.Write(file, kept, std::string(lost, '\0'))
                 : disk_.Truncate(file, kept));
    std::string read;
    Succeeds(rocksdb::ReadFileToString(&files, kContentPath, &read));
    trial_.Expect(contents_.starts_with(read) && read.size() >= synced_, "synced bytes are lost");
  }

  Trial& trial_;
  sim::SimDiskCore& disk_;
  const std::unique_ptr<rocksdb::Env> env_;
  const ChecksumCipher cipher_{};
  std::string contents_;
  size_t synced_ = 0;
  bool is_corrupt_ = false;
  bool has_corrupt_length_ = false;  // of a page
};

}  // namespace

void TryFileContents(Trial& trial) {
  Host host(trial);
  host.RunProcess([&](Fiber&, runtime::Environment&) {
    FileContentsTrial files(trial, host.node());
    while (trial.NextStep(kContentSteps)) files.Step();
  });
  TryStoreParts(trial);
}

}  // namespace lockstep::replication
