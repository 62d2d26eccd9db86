#include "sim/backups/backup_bucket.h"

#include <utility>
#include <vector>

#include "absl/strings/strip.h"
#include "framework/backups/archive.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::sim {
namespace {

using backups::kVerifiedSuffix;

constexpr marks::Mark kMarkBackupVerified{"backup.verified"};
constexpr marks::Mark kMarkBackupPruned{"backup.pruned"};
constexpr marks::Mark kMarkBackupCorrupt{"backup.corrupt"};

// A request or a response on its way. The rare long delay lets an old leader overlap a new one.
absl::Status Travel(Fiber& fiber, BackupBucket& bucket) {
  if (!bucket.has_delays) return absl::OkStatus();
  const bool is_late = bucket.random.Below(100) < bucket.fault_percent;
  fiber.SleepFor(Milliseconds(static_cast<int64_t>(bucket.random.Below(is_late ? 3000 : 20))));
  return bucket.random.Below(100) < bucket.fault_percent
             ? absl::UnavailableError("the target is full or away")
             : absl::OkStatus();
}

void Require(BackupBucket& bucket, bool holds, const std::string& otherwise) {
  if (!holds && bucket.violation.empty()) bucket.violation = otherwise;
}

std::string BackupOf(const std::string& name) {
  return std::string(absl::StripSuffix(name, kVerifiedSuffix));
}

class BucketUpload final : public backups::Upload {
 public:
  BucketUpload(BackupBucket& bucket, std::string name, uint64_t owner)
      : bucket_(bucket), name_(std::move(name)), file_{"", owner} {}

  absl::Status Append(Fiber& fiber, std::string_view bytes) override {
    file_.bytes += bytes;
    // Ever more rarely, so that a backup of many tiny records can succeed too.
    return bucket_.random.Below(++appends_) == 0 ? Travel(fiber, bucket_) : absl::OkStatus();
  }

  absl::Status Commit(Fiber& fiber) override {
    RETURN_IF_ERROR(Travel(fiber, bucket_));
    file_.sent = file_.bytes;
    // The S3 client repeats a request whose response was lost.
    const auto stored = bucket_.files.find(name_);
    if (stored != bucket_.files.end() && stored->second.sent == file_.sent)
      return Travel(fiber, bucket_);
    if (name_.ends_with(kVerifiedSuffix)) {
      const auto backup = bucket_.files.find(BackupOf(name_));
      Require(bucket_, backup == bucket_.files.end() || !backup->second.is_corrupt,
              name_ + " marks a corrupt backup");
      ++bucket_.verified;
      marks::Reach(kMarkBackupVerified);
    } else if (bucket_.random.Below(20) < bucket_.fault_percent) {
      Corrupt();
    }
    Require(bucket_, bucket_.files.emplace(name_, std::move(file_)).second,
            name_ + " was overwritten");
    return Travel(fiber, bucket_);
  }

  void Abort(Fiber&) override {}

 private:
  void Corrupt() {
    const size_t at = bucket_.random.Below(file_.bytes.size());
    file_.bytes[at] ^= 1;
    if (bucket_.random.Below(2) == 0) file_.bytes.resize(at);
    file_.is_corrupt = true;
    marks::Reach(kMarkBackupCorrupt);
  }

  BackupBucket& bucket_;
  const std::string name_;
  BackupBucket::File file_;
  uint64_t appends_ = 0;
};

class BucketSource final : public runtime::ByteSource {
 public:
  BucketSource(BackupBucket& bucket, std::string bytes)
      : bucket_(bucket), bytes_(std::move(bytes)) {}

  absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
    CHECK(bytes_.copy(into.data(), into.size(), offset) == into.size());
    return Travel(fiber, bucket_);
  }
  uint64_t size() const override { return bytes_.size(); }

 private:
  BackupBucket& bucket_;
  const std::string bytes_;
};

class BucketTarget final : public backups::Target {
 public:
  BucketTarget(BackupBucket& bucket, uint64_t owner) : bucket_(bucket), owner_(owner) {}

  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber&,
                                                          const std::string& name) override {
    return std::make_unique<BucketUpload>(bucket_, name, owner_);
  }

  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override {
    RETURN_IF_ERROR(Travel(fiber, bucket_));
    if (!bucket_.files.contains(name)) return absl::NotFoundError(name);
    return std::make_unique<BucketSource>(bucket_, bucket_.files.at(name).bytes);
  }

  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override {
    std::vector<std::string> names;
    for (const auto& [name, file] : bucket_.files) {
      if (name.starts_with(prefix)) names.push_back(name);
    }
    RETURN_IF_ERROR(Travel(fiber, bucket_));
    return names;
  }

  absl::Status Remove(Fiber& fiber, const std::string& name) override {
    RETURN_IF_ERROR(Travel(fiber, bucket_));
    const size_t before = bucket_.CountVerified(owner_);
    const auto removed = bucket_.files.extract(name);
    if (!removed.empty()) bucket_.discarded.insert(name);
    const size_t after = bucket_.CountVerified(owner_);
    Require(bucket_, removed.empty() || removed.mapped().owner == owner_,
            name + " was deleted by another cluster");
    Require(bucket_, after == before || after >= bucket_.keep,
            "too few verified backups remain without " + name);
    marks::Sometimes(after < before, kMarkBackupPruned);
    return Travel(fiber, bucket_);
  }

  absl::Status AbortUploads(Fiber& fiber, const NameFilter&) override {
    return Travel(fiber, bucket_);
  }

 private:
  BackupBucket& bucket_;
  const uint64_t owner_;
};

}  // namespace

std::unique_ptr<backups::Target> BackupBucket::Connect(uint64_t owner) {
  return std::make_unique<BucketTarget>(*this, owner);
}

size_t BackupBucket::CountVerified(uint64_t owner) const {
  size_t count = 0;
  for (const auto& [name, file] : files) {
    if (file.owner == owner && !file.is_corrupt && files.contains(name + kVerifiedSuffix)) ++count;
  }
  return count;
}

}  // namespace lockstep::sim
