#include "server/backups/directory_target.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/file_thread.h"
#include "disk/plain_file.h"
#include "framework/base/status_macros.h"

namespace lockstep::server {
namespace {

constexpr char kUploadSuffix[] = ".part";  // of disk::OutputFile
constexpr uint64_t kReadAheadBytes = uint64_t{1} << 20;

absl::Status CheckReserveBlocking(const std::string& path, const DiskReserve& reserve,
                                  size_t bytes) {
  struct stat file {};
  struct stat data {};
  struct statvfs space {};
  const bool is_shared = reserve.bytes > 0 && stat(path.c_str(), &file) == 0 &&
                         stat(reserve.data_dir.c_str(), &data) == 0 && file.st_dev == data.st_dev;
  if (!is_shared || statvfs(path.c_str(), &space) != 0 || space.f_blocks == 0 ||
      space.f_bavail * space.f_frsize >= reserve.bytes + bytes) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(absl::StrCat(
      path, " would leave less than ", reserve.bytes,
      " bytes on the disk of --data-dir: free space, or use a target on another disk"));
}

// Verification should read the medium, not the page cache.
void DropFromCacheBlocking(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  close(fd);
}

// Closing a file can hang like any other call.
template <typename File>
void CloseApart(std::shared_ptr<File> file) {
  disk::FileThread::Leave([file = std::move(file)]() mutable { file.reset(); });
}

class FileUpload final : public backups::Upload {
 public:
  FileUpload(runtime::Offload& offload, std::string path, const DiskReserve& reserve,
             std::unique_ptr<disk::OutputFile> file)
      : offload_(offload), path_(std::move(path)), reserve_(reserve), file_(std::move(file)) {}
  ~FileUpload() override {
    if (file_ == nullptr) return;
    CloseApart(std::move(file_));
    // A command that is interrupted must not exit before the part is deleted.
    disk::FileThread::IsAnyLeftAfter(Milliseconds(200));
  }

  absl::Status Append(Fiber& fiber, std::string_view bytes) override {
    return thread_.Run(
        fiber, offload_,
        [file = file_, path = path_, reserve = reserve_, copy = std::string(bytes)] {
          RETURN_IF_ERROR(CheckReserveBlocking(path + kUploadSuffix, reserve, copy.size()));
          return file->AppendBlocking(copy);
        });
  }
  absl::Status Commit(Fiber& fiber) override {
    return thread_.Run(fiber, offload_, [file = std::move(file_), path = path_]() mutable {
      RETURN_IF_ERROR(std::exchange(file, nullptr)->CommitBlocking());
      DropFromCacheBlocking(path);
      return absl::OkStatus();
    });
  }
  void Abort(Fiber& fiber) override {
    auto drop = [file = std::move(file_)]() mutable {
      file.reset();
      return absl::OkStatus();
    };
    thread_.Run(fiber, offload_, std::move(drop)).IgnoreError();
  }

 private:
  runtime::Offload& offload_;
  const std::string path_;
  const DiskReserve& reserve_;
  const disk::FileThread thread_;
  std::shared_ptr<disk::OutputFile> file_;
};

class FileSource final : public runtime::ByteSource {
 public:
  FileSource(runtime::Offload& offload, std::unique_ptr<disk::InputFile> file)
      : offload_(offload), file_(std::move(file)) {}
  ~FileSource() override { CloseApart(std::move(file_)); }

  absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
    if (offset < read_from_ || offset + into.size() > read_from_ + read_.size()) {
      // Each read starts a thread, so a reader that goes on in small pieces gets a large one.
      const bool goes_on =
          offset > 0 && offset <= read_from_ + read_.size() && offset >= read_from_;
      const uint64_t ahead = goes_on ? std::min(kReadAheadBytes, size() - offset) : 0;
      const auto read =
          [file = file_, offset,
           size = std::max<uint64_t>(into.size(), ahead)]() -> absl::StatusOr<std::string> {
        std::string bytes(size, '\0');
        RETURN_IF_ERROR(file->ReadBlocking(offset, absl::MakeSpan(bytes)));
        return bytes;
      };
      ASSIGN_OR_RETURN(read_, thread_.Run(fiber, offload_, read));
      read_from_ = offset;
    }
    read_.copy(into.data(), into.size(), offset - read_from_);
    return absl::OkStatus();
  }
  uint64_t size() const override { return file_->size(); }

 private:
  runtime::Offload& offload_;
  const disk::FileThread thread_;
  std::shared_ptr<disk::InputFile> file_;
  uint64_t read_from_ = 0;
  std::string read_;
};

class DirectoryTarget final : public backups::Target {
 public:
  DirectoryTarget(runtime::Offload& offload, std::string prefix, DiskReserve reserve)
      : offload_(offload), prefix_(std::move(prefix)), reserve_(std::move(reserve)) {}

  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber& fiber,
                                                          const std::string& name) override {
    const auto create = [path = prefix_ + name] { return disk::OutputFile::CreateBlocking(path); };
    ASSIGN_OR_RETURN(auto file, thread_.Run(fiber, offload_, create));
    return std::make_unique<FileUpload>(offload_, prefix_ + name, reserve_, std::move(file));
  }

  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override {
    const auto open_file = [path = prefix_ + name] { return disk::InputFile::OpenBlocking(path); };
    ASSIGN_OR_RETURN(auto file, thread_.Run(fiber, offload_, open_file));
    return std::make_unique<FileSource>(offload_, std::move(file));
  }

  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override {
    return Files(fiber, [prefix](const std::string& name) {
      return name.starts_with(prefix) && !name.ends_with(kUploadSuffix);
    });
  }

  absl::StatusOr<int64_t> ModifiedAt(Fiber& fiber, const std::string& name) override {
    return thread_.Run(fiber, offload_, [path = prefix_ + name]() -> absl::StatusOr<int64_t> {
      struct stat file {};
      if (stat(path.c_str(), &file) != 0) return disk::ErrnoStatus(errno, "stat", path);
      return (Seconds(file.st_mtim.tv_sec) + Nanoseconds(file.st_mtim.tv_nsec)).count();
    });
  }

  absl::Status Remove(Fiber& fiber, const std::string& name) override {
    return thread_.Run(fiber, offload_, [path = prefix_ + name] {
      if (unlink(path.c_str()) == 0 || errno == ENOENT) return absl::OkStatus();
      return disk::ErrnoStatus(errno, "remove", path);
    });
  }

  absl::Status AbortUploads(Fiber& fiber, const NameFilter& is_chosen) override {
    const auto is_upload = [](const std::string& name) { return name.ends_with(kUploadSuffix); };
    ASSIGN_OR_RETURN(const std::vector<std::string> names, Files(fiber, is_upload));
    for (const std::string& name : names) {
      if (is_chosen(std::string(absl::StripSuffix(name, kUploadSuffix))))
        RETURN_IF_ERROR(Remove(fiber, name));
    }
    return absl::OkStatus();
  }

 private:
  // `is_chosen` must borrow nothing.
  absl::StatusOr<std::vector<std::string>> Files(Fiber& fiber, const NameFilter& is_chosen) {
    return thread_.Run(fiber, offload_,
                       [prefix = prefix_, is_chosen]() -> absl::StatusOr<std::vector<std::string>> {
                         std::vector<std::string> names;
                         if (const int error = disk::ListNames(AT_FDCWD, prefix + ".", names);
                             error != 0)
                           return disk::ErrnoStatus(error, "list", prefix);
                         std::erase_if(names, [&](const std::string& name) {
                           struct stat file {};
                           return !is_chosen(name) || stat((prefix + name).c_str(), &file) != 0 ||
                                  !S_ISREG(file.st_mode);
                         });
                         std::ranges::sort(names);
                         return names;
                       });
  }

  runtime::Offload& offload_;
  const std::string prefix_;
  const DiskReserve reserve_;
  const disk::FileThread thread_;
};

}  // namespace

std::unique_ptr<backups::Target> MakeDirectoryTarget(runtime::Offload& offload,
                                                     const std::string& prefix,
                                                     const DiskReserve& reserve) {
  return std::make_unique<DirectoryTarget>(offload, prefix, reserve);
}

}  // namespace lockstep::server
