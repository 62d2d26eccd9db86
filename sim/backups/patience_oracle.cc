#include "sim/backups/patience_oracle.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::sim {
namespace {

constexpr Duration kUploadPatienceMin = Seconds(2);

class WatchedUpload final : public backups::Upload {
 public:
  WatchedUpload(std::unique_ptr<Upload> upload, std::string name, BackupBucket& bucket)
      : upload_(std::move(upload)), name_(std::move(name)), bucket_(bucket) {}

  absl::Status Append(Fiber& fiber, std::string_view bytes) override {
    const MonoTime began = fiber.now();
    return Judge(fiber, began, upload_->Append(fiber, bytes));
  }
  absl::Status Commit(Fiber& fiber) override {
    const MonoTime began = fiber.now();
    return Judge(fiber, began, upload_->Commit(fiber));
  }
  void Abort(Fiber& fiber) override { upload_->Abort(fiber); }

 private:
  absl::Status Judge(Fiber& fiber, MonoTime began, absl::Status status) {
    if (status.ok() || !bucket_.violation.empty()) return status;
    // Another leader may have aborted the upload.
    const auto file = bucket_.files.find(name_);
    const bool is_wrong = absl::IsNotFound(status)
                              ? file != bucket_.files.end() && file->second.has_ended_upload &&
                                    !file->second.is_corrupt
                              : fiber.now() - began < kUploadPatienceMin;
    marks::Sometimes(!is_wrong, {absl::IsNotFound(status) ? "exemption.upload_aborted"
                                                          : "exemption.upload_given_up"});
    if (is_wrong)
      bucket_.violation = absl::StrCat("a good upload was given up: ", status.message());
    return status;
  }

  const std::unique_ptr<Upload> upload_;
  const std::string name_;
  BackupBucket& bucket_;
};

class WatchedTarget final : public backups::Target {
 public:
  WatchedTarget(std::unique_ptr<Target> target, BackupBucket& bucket)
      : target_(std::move(target)), bucket_(bucket) {}

  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber& fiber,
                                                          const std::string& name) override {
    ASSIGN_OR_RETURN(auto upload, target_->Create(fiber, name));
    return std::make_unique<WatchedUpload>(std::move(upload), name, bucket_);
  }
  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override {
    return target_->Open(fiber, name);
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override {
    return target_->List(fiber, prefix);
  }
  absl::Status Remove(Fiber& fiber, const std::string& name) override {
    return target_->Remove(fiber, name);
  }
  absl::Status AbortUploads(Fiber& fiber, const NameFilter& is_chosen) override {
    return target_->AbortUploads(fiber, is_chosen);
  }

 private:
  const std::unique_ptr<Target> target_;
  BackupBucket& bucket_;
};

}  // namespace

std::unique_ptr<backups::Target> CheckPatience(std::unique_ptr<backups::Target> target,
                                               BackupBucket& bucket) {
  return std::make_unique<WatchedTarget>(std::move(target), bucket);
}

}  // namespace lockstep::sim
