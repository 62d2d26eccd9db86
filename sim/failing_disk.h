// FailingDisk: a disk on which one chosen call fails.
#ifndef LOCKSTEP_SIM_FAILING_DISK_H_
#define LOCKSTEP_SIM_FAILING_DISK_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/runtime/disk.h"

namespace lockstep::sim {

// Each call of the disk or of one of its files counts. The call that fails has no effect.
class FailingDisk final : public runtime::Disk {
 public:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  // `disk` is borrowed. Files must not be used after this object is destroyed.
  explicit FailingDisk(runtime::Disk& disk, int64_t good_calls = kNever)
      : disk_(disk), left_(good_calls) {}

  // Counts from now, and forgets an earlier failure.
  void FailAfter(int64_t good_calls, absl::StatusCode code = absl::StatusCode::kUnavailable) {
    left_ = good_calls;
    code_ = code;
    failed_call_.clear();
  }
  bool has_failed() const { return left_ < 0; }
  // The method and its path, such as "Remove log/1". Empty until the failure.
  const std::string& failed_call() const { return failed_call_; }

  absl::StatusOr<std::unique_ptr<runtime::File>> Open(Fiber& fiber, const std::string& path,
                                                      runtime::OpenMode mode) override {
    RETURN_IF_ERROR(Count("Open", path));
    ASSIGN_OR_RETURN(std::unique_ptr<runtime::File> file, disk_.Open(fiber, path, mode));
    return std::make_unique<CountedFile>(*this, std::move(file), path);
  }
  absl::Status Rename(Fiber& fiber, const std::string& from, const std::string& to) override {
    RETURN_IF_ERROR(Count("Rename", from));
    return disk_.Rename(fiber, from, to);
  }
  absl::Status Remove(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("Remove", path));
    return disk_.Remove(fiber, path);
  }
  absl::Status CreateDirectory(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("CreateDirectory", path));
    return disk_.CreateDirectory(fiber, path);
  }
  absl::Status RemoveDirectory(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("RemoveDirectory", path));
    return disk_.RemoveDirectory(fiber, path);
  }
  absl::Status SyncDirectory(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("SyncDirectory", path));
    return disk_.SyncDirectory(fiber, path);
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("List", path));
    return disk_.List(fiber, path);
  }
  absl::StatusOr<bool> Exists(Fiber& fiber, const std::string& path) override {
    RETURN_IF_ERROR(Count("Exists", path));
    return disk_.Exists(fiber, path);
  }
  absl::StatusOr<runtime::Space> FreeSpace(Fiber& fiber) override {
    RETURN_IF_ERROR(Count("FreeSpace", "."));
    return disk_.FreeSpace(fiber);
  }
  uint64_t BootId() const override { return disk_.BootId(); }

 private:
  class CountedFile final : public runtime::File {
   public:
    CountedFile(FailingDisk& disk, std::unique_ptr<File> file, std::string path)
        : disk_(disk), file_(std::move(file)), path_(std::move(path)) {}

    absl::StatusOr<size_t> Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
      RETURN_IF_ERROR(disk_.Count("Read", path_));
      return file_->Read(fiber, offset, into);
    }
    absl::Status Write(Fiber& fiber, uint64_t offset, absl::string_view data) override {
      RETURN_IF_ERROR(disk_.Count("Write", path_));
      return file_->Write(fiber, offset, data);
    }
    absl::Status DataSync(Fiber& fiber) override {
      RETURN_IF_ERROR(disk_.Count("DataSync", path_));
      return file_->DataSync(fiber);
    }
    absl::Status WriteAndSync(Fiber& fiber, uint64_t offset, absl::string_view data) override {
      RETURN_IF_ERROR(disk_.Count("WriteAndSync", path_));
      return file_->WriteAndSync(fiber, offset, data);
    }
    absl::Status Truncate(Fiber& fiber, uint64_t bytes) override {
      RETURN_IF_ERROR(disk_.Count("Truncate", path_));
      return file_->Truncate(fiber, bytes);
    }
    absl::StatusOr<uint64_t> Size(Fiber& fiber) override {
      RETURN_IF_ERROR(disk_.Count("Size", path_));
      return file_->Size(fiber);
    }
    absl::Status WriteToCache(uint64_t offset, absl::string_view data) override {
      RETURN_IF_ERROR(disk_.Count("WriteToCache", path_));
      return file_->WriteToCache(offset, data);
    }

   private:
    FailingDisk& disk_;
    std::unique_ptr<File> file_;
    std::string path_;
  };

  absl::Status Count(const char* method, const std::string& path) {
    if (left_-- != 0) return absl::OkStatus();
    failed_call_ = absl::StrCat(method, " ", path);
    return {code_, absl::StrCat("injected: ", failed_call_)};
  }

  runtime::Disk& disk_;
  int64_t left_;
  absl::StatusCode code_ = absl::StatusCode::kUnavailable;
  std::string failed_call_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_FAILING_DISK_H_
