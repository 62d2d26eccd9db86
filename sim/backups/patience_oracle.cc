#include "sim/backups/patience_oracle.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::sim {
namespace {

constexpr Duration kUploadPatienceMin = Seconds(2);

class WatchedUpload final : public backups::Upload {
 public:
  WatchedUpload(std::unique_ptr<Upload> upload, std::string name, BackupBucket& bucket)
      : upload_(std::move(upload)), name_(std::move(name)), bucket_(bucket) {}

  absl::Status Append(Fiber& fiber, std::string_view bytes) override {
    return Judge(fiber, [&] { return upload_->Append(fiber, bytes); });
  }
  absl::Status Commit(Fiber& fiber) override {
    return Judge(fiber, [&] { return upload_->Commit(fiber); });
  }
  void Abort(Fiber& fiber) override { upload_->Abort(fiber); }

 private:
  // Another leader may have aborted the upload, or pruned its file.
  bool IsGone() const {
    const auto file = bucket_.files.find(name_);
    return bucket_.discarded.contains(name_) ||
           (file != bucket_.files.end() && file->second.is_corrupt);
  }

  absl::Status Judge(Fiber& fiber, absl::FunctionRef<absl::Status()> call) {
    const MonoTime began = fiber.now();
    const uint64_t refusals = bucket_.refusals;
    absl::Status status = call();
    if (status.ok() || !bucket_.violation.empty()) return status;
    const bool was_patient = fiber.now() - began >= kUploadPatienceMin;
    const bool has_cause =
        absl::IsNotFound(status)
            ? Exempts(IsGone(), {"exemption.upload_aborted"})
            : was_patient && (Exempts(bucket_.refusals > refusals, {"exemption.upload_refused"}) ||
                              Exempts(bucket_.may_be_unreachable(), {"exemption.upload_cut_off"}));
    if (!has_cause)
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
