#include "framework/backups/s3/s3_target.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/backups/s3/xml.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::backups {
namespace {

// S3 takes 10,000 parts. They grow by this size after every thousand, which allows 429 GiB.
constexpr limits::Tunable<size_t> kPartBytes{"s3.part_bytes", size_t{8} << 20, 1024, 8192};
constexpr size_t kPartsPerSize = 1000;
// The first read is small, because listings need only the manifest.
constexpr limits::Tunable<uint64_t> kFirstReadBytes{"s3.first_read_bytes", uint64_t{512} << 10, 16,
                                                    4096};
constexpr uint64_t kRangeReadBytes = uint64_t{4} << 20;
constexpr int kListPagesMax = 200;
constexpr size_t kComparedEndBytes = 4096;
constexpr int kCompletionChecks = 8;
constexpr Duration kCompletionCheckPauseMax = Seconds(4);

absl::Status BadS3Response(const std::string& key, const char* lacking) {
  return absl::UnknownError(
      absl::StrCat("the S3 response for '", key, "' lacks ", lacking, "; check AWS_ENDPOINT_URL"));
}

absl::Status SendDelete(Fiber& fiber, S3Client& client, const std::string& key,
                        std::map<std::string, std::string> query = {}) {
  const absl::Status status = client.Send(fiber, {"DELETE", key, std::move(query)}).status();
  return absl::IsNotFound(status) ? absl::OkStatus() : status;
}

class S3Source final : public runtime::ByteSource {
 public:
  S3Source(S3Client& client, std::string key) : client_(client), key_(std::move(key)) {}

  absl::Status Open(Fiber& fiber) {
    const absl::StatusOr<uint64_t> total = Fetch(fiber, 0, kFirstReadBytes());
    size_ = total.value_or(0);
    // An empty object has no range.
    return absl::IsOutOfRange(total.status()) ? absl::OkStatus() : total.status();
  }

  absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
    // The caller checks and decrypts the window on a thread that also serves clients.
    fiber.Yield();
    while (!into.empty()) {
      if (offset < window_at_ || offset >= window_at_ + window_.size()) {
        ASSIGN_OR_RETURN(
            const uint64_t total,
            Fetch(fiber, offset, offset < kFirstReadBytes() ? kFirstReadBytes() : kRangeReadBytes));
        if (total != size_ || window_.empty())
          return absl::DataLossError(key_ + " changed while it was being read");
      }
      const size_t count = window_.copy(into.data(), into.size(), offset - window_at_);
      offset += count;
      into.remove_prefix(count);
    }
    return absl::OkStatus();
  }

  uint64_t size() const override { return size_; }

 private:
  // Returns the size of the object.
  absl::StatusOr<uint64_t> Fetch(Fiber& fiber, uint64_t offset, uint64_t bytes) {
    ASSIGN_OR_RETURN(
        auto response,
        client_.Send(fiber, {"GET",
                             key_,
                             {},
                             {{"range", absl::StrCat("bytes=", offset, "-", offset + bytes - 1)}},
                             "",
                             size_ == 0 ? bytes : std::min(bytes, size_)}));
    window_ = std::move(response.body);
    window_at_ = offset;
    if (response.status == 200 && offset == 0) return window_.size();
    const std::string range(response.headers.Find("Content-Range").value_or(""));
    uint64_t total = 0;
    if (absl::SimpleAtoi(range.substr(range.rfind('/') + 1), &total)) return total;
    return BadS3Response(key_, "a Content-Range");
  }

  S3Client& client_;
  const std::string key_;
  uint64_t size_ = 0;
  std::string window_;
  uint64_t window_at_ = 0;
};

class S3Upload final : public Upload {
 public:
  S3Upload(S3Client& client, std::string key) : client_(client), key_(std::move(key)) {}

  absl::Status Append(Fiber& fiber, std::string_view bytes) override {
    while (!bytes.empty()) {
      if (part_.size() == part_bytes()) RETURN_IF_ERROR(SendPart(fiber));
      part_.reserve(part_bytes());
      const std::string_view taken = bytes.substr(0, part_bytes() - part_.size());
      part_ += taken;
      bytes.remove_prefix(taken.size());
    }
    return absl::OkStatus();
  }

  absl::Status Commit(Fiber& fiber) override {
    if (id_.empty()) return client_.Send(fiber, {"PUT", key_, {}, {}, std::move(part_)}).status();
    RETURN_IF_ERROR(SendPart(fiber));
    const std::string body =
        "<CompleteMultipartUpload>" + part_list_ + "</CompleteMultipartUpload>";
    absl::Status completed =
        client_
            .Send(fiber,
                  {"POST", key_, {{"uploadId", id_}}, {{"content-type", "application/xml"}}, body})
            .status();
    if (completed.ok()) return completed;
    // If a response was lost, the retry finds no upload, and the object exists or is about to.
    for (edge::Backoff backoff(kCompletionCheckPauseMax, size_);;) {
      const absl::StatusOr<bool> is_stored = IsStored(fiber);
      if (is_stored.value_or(false)) return absl::OkStatus();
      if (!absl::IsNotFound(completed) || backoff.failures() == kCompletionChecks) return completed;
      if (!is_stored.ok() && !absl::IsNotFound(is_stored.status())) {
        return absl::UnknownError(absl::StrCat(
            completed.message(),
            "; the upload may be complete, but reading it failed: ", is_stored.status().message()));
      }
      fiber.SleepFor(backoff.After(completed));
    }
  }

  void Abort(Fiber& fiber) override {
    if (!id_.empty()) SendDelete(fiber, client_, key_, {{"uploadId", id_}}).IgnoreError();
  }

 private:
  size_t part_bytes() const { return kPartBytes() * (1 + parts_ / kPartsPerSize); }

  // An older object may have the same name and size. The ends tell them apart, because a backup
  // starts with an id, a timestamp or a salt. ETags do not, because encryption makes them opaque.
  absl::StatusOr<bool> IsStored(Fiber& fiber) {
    S3Source object(client_, key_);
    RETURN_IF_ERROR(object.Open(fiber));
    if (object.size() != size_) return false;
    std::string head(head_.size(), '\0');
    std::string tail(tail_.size(), '\0');
    RETURN_IF_ERROR(object.Read(fiber, 0, absl::MakeSpan(head)));
    RETURN_IF_ERROR(object.Read(fiber, size_ - tail.size(), absl::MakeSpan(tail)));
    return head == head_ && tail == tail_;
  }

  absl::Status SendPart(Fiber& fiber) {
    if (size_ == 0) head_ = part_.substr(0, kComparedEndBytes);
    tail_ = part_.substr(part_.size() - std::min(part_.size(), kComparedEndBytes));
    size_ += part_.size();
    if (id_.empty()) {
      ASSIGN_OR_RETURN(const auto created, client_.Send(fiber, {"POST", key_, {{"uploads", ""}}}));
      id_ = XmlText(created.body, "UploadId");
      if (id_.empty()) return BadS3Response(key_, "an UploadId");
    }
    const std::string number = absl::StrCat(++parts_);
    ASSIGN_OR_RETURN(const auto response,
                     client_.Send(fiber, {"PUT",
                                          key_,
                                          {{"partNumber", number}, {"uploadId", id_}},
                                          {},
                                          std::exchange(part_, {})}));
    const std::string tag(response.headers.Find("ETag").value_or(""));
    if (tag.empty()) return BadS3Response(key_, "an ETag");
    absl::StrAppend(&part_list_, "<Part><PartNumber>", number, "</PartNumber><ETag>",
                    absl::StrReplaceAll(tag, {{"&", "&amp;"}, {"<", "&lt;"}}), "</ETag></Part>");
    return absl::OkStatus();
  }

  S3Client& client_;
  const std::string key_;
  std::string id_;  // empty until there is more than one part
  std::string part_;
  size_t parts_ = 0;
  std::string part_list_;
  uint64_t size_ = 0;  // of the parts that were sent
  std::string head_;
  std::string tail_;
};

class S3Target final : public Target {
 public:
  S3Target(std::unique_ptr<edge::OutsideRoute> route, runtime::Clock& clock, const S3Config& config,
           S3Credentials credentials, std::string prefix)
      : route_(std::move(route)),
        client_(*route_, clock, config, std::move(credentials)),
        prefix_(std::move(prefix)) {}

  absl::StatusOr<std::unique_ptr<Upload>> Create(Fiber&, const std::string& name) override {
    return std::make_unique<S3Upload>(client_, prefix_ + name);
  }

  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override {
    auto source = std::make_unique<S3Source>(client_, prefix_ + name);
    RETURN_IF_ERROR(source->Open(fiber));
    return source;
  }

  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override {
    S3Request request{
        "GET", "", {{"list-type", "2"}, {"delimiter", "/"}, {"prefix", prefix_ + prefix}}};
    std::vector<std::string> names;
    for (int page = 0; page < kListPagesMax; ++page) {
      ASSIGN_OR_RETURN(const auto response, client_.Send(fiber, request));
      for (const std::string_view object : XmlElements(response.body, "Contents")) {
        std::string name = NameOf(object);
        if (!name.empty() && name.starts_with(prefix)) names.push_back(std::move(name));
      }
      if (XmlText(response.body, "IsTruncated") == "false") {
        std::ranges::sort(names);
        // Retention must not count a backup twice.
        names.erase(std::unique(names.begin(), names.end()), names.end());
        return names;
      }
      const std::string token = XmlText(response.body, "NextContinuationToken");
      if (token.empty()) return BadS3Response(prefix_, "a complete listing");
      request.query["continuation-token"] = token;
    }
    return absl::ResourceExhaustedError(absl::StrCat("the listing of '", prefix_,
                                                     "' has more than ", kListPagesMax,
                                                     " pages: use a prefix that has only backups"));
  }

  absl::Status Remove(Fiber& fiber, const std::string& name) override {
    return SendDelete(fiber, client_, prefix_ + name);
  }

  // Reads one page of a thousand uploads; the next call finds the rest.
  absl::Status AbortUploads(Fiber& fiber, const NameFilter& is_chosen) override {
    ASSIGN_OR_RETURN(const auto response,
                     client_.Send(fiber, {"GET", "", {{"uploads", ""}, {"prefix", prefix_}}}));
    for (const std::string_view upload : XmlElements(response.body, "Upload")) {
      const std::string name = NameOf(upload);
      const std::string id = XmlText(upload, "UploadId");
      if (id.empty() || !is_chosen(name)) continue;
      RETURN_IF_ERROR(SendDelete(fiber, client_, prefix_ + name, {{"uploadId", id}}));
    }
    return absl::OkStatus();
  }

 private:
  // Empty unless the element's key is directly below the prefix.
  std::string NameOf(std::string_view element) const {
    const std::string key = XmlText(element, "Key");
    return key.starts_with(prefix_) && key.find('/', prefix_.size()) == std::string::npos
               ? key.substr(prefix_.size())
               : "";
  }

  const std::unique_ptr<edge::OutsideRoute> route_;
  S3Client client_;
  const std::string prefix_;
};

}  // namespace

std::unique_ptr<Target> MakeS3Target(std::unique_ptr<edge::OutsideRoute> route,
                                     runtime::Clock& clock, const S3Config& config,
                                     S3Credentials credentials, const std::string& prefix) {
  return std::make_unique<S3Target>(std::move(route), clock, config, std::move(credentials),
                                    prefix);
}

}  // namespace lockstep::backups
