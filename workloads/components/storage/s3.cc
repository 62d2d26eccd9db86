// The S3 target against the simulated server, which checks signatures and fails from the n-th
// request on.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/backups/s3/s3_target.h"
#include "framework/backups/s3/xml.h"
#include "framework/backups/transfer.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "framework/edge/tls/md5.h"
#include "sim/backups/s3_server.h"
#include "sim/scenario/stage.h"
#include "workloads/components/http_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// AWS Signature Version 4, from the request as it has arrived.
std::string AuthorizationOf(const edge::HttpRequest& request) {
  std::map<std::string, std::string> headers(request.headers.all().begin(),
                                             request.headers.all().end());
  headers["host"] = headers["Host"];
  std::erase_if(headers, [](const auto& one) { return absl::ascii_isupper(one.first[0]); });
  const std::string names =
      absl::StrJoin(headers, ";", [](std::string* out, const auto& one) { *out += one.first; });
  const auto hash = [](const std::string& bytes) {
    return absl::BytesToHexString(edge::Sha256(bytes));
  };
  const std::pair<std::string, std::string> target = absl::StrSplit(request.target, '?');
  const std::string canonical = Text(request.method, "\n", target.first, "\n", target.second, "\n",
                                     absl::StrJoin(headers, "\n", absl::PairFormatter(":")), "\n\n",
                                     names, "\n", hash(request.body));
  const std::string scope = headers["x-amz-date"].substr(0, 8) + "/north/s3/aws4_request";
  std::string key = "AWS4secret";
  for (const auto part : absl::StrSplit(scope, '/')) key = edge::HmacSha256(key, std::string(part));
  key = edge::HmacSha256(
      key, Text("AWS4-HMAC-SHA256\n", headers["x-amz-date"], "\n", scope, "\n", hash(canonical)));
  return Text("AWS4-HMAC-SHA256 Credential=id/", scope, ",SignedHeaders=", names,
              ",Signature=", absl::BytesToHexString(key));
}

class S3Trial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = S3Trial;
    UseProductionLimits();
    setup_.stage.world().draws().FixLimit("s3.part_bytes", kPartBytes);
    setup_.stage.world().draws().FixLimit("s3.first_read_bytes", 30 + Below(200));
    port_.handler.answer = std::bind_front(&Self::Answer, this);
    bucket_.files[prefix_ + "a/below"] = {};
    Steps(40, [this] {
      Connect();
      (this->*Pick({&Self::Upload, &Self::Upload, &Self::Download, &Self::List, &Self::Remove,
                    &Self::AbortUploads}))();
      Equal("the bucket's verdict", bucket_.violation, "");
    });
    Steps(30, [this] {
      Connect();
      trouble_ = {};
      (this->*Pick(
                  {&Self::LoseUpload, &Self::LoseUpload, &Self::IgnoreRanges, &Self::ListOddly}))();
      odd_ = nullptr;
    });
    Equal("XML text",
          backups::XmlText("<a>&amp;&lt;&gt;&quot;&apos;&#127;&#128;&x;&#x;&#z;&</a><a>", "a"),
          "&<>\"'\x7f&#128;&x;&#x;&#z;&");
  }

 private:
  using enum absl::StatusCode;
  static constexpr size_t kPartBytes = 100;

  struct Trouble final {
    int status = 0;
    std::string code{};
    absl::StatusCode result = kOk;  // if it lasts
    int retry_after = 0;
    int64_t good_requests = 0;
    int64_t bad_requests = 0;
    bool loses_response = false;
    std::optional<MonoTime> began{};
  };

  void Connect() {
    backups::S3Credentials credentials(backups::S3Keys{"id", "secret", token_});
    if (renews_)
      credentials = backups::S3Credentials([this](Fiber&) {
        return backups::IssuedKeys{{"id", "secret", token_}, Seconds(9000)};
      });
    auto route = edge::OutsideRoute::Open(
        fiber_, {environment_.scheduler, environment_.network, environment_.clock, trace_},
        {false, "server", "80", "/"});
    target_ =
        backups::MakeS3Target(*std::move(route), environment_.clock,
                              {"server", "bucket", is_path_style_, "north"}, credentials, prefix_);
    has_served_ = false;
    not_before_ = {};
    trouble_ =
        Pick<Trouble>({{Pick({408, 429, 500, 503}), "", kUnavailable, Pick({0, 7})},
                       {400, PickText({"RequestTimeout", "BadDigest", "SlowDown"}), kUnavailable},
                       {503, "", kUnavailable, 301},
                       {403, "AccessDenied", kPermissionDenied},
                       {Pick({301, 400, 413}), "Other", kFailedPrecondition},
                       {501, "", kUnknown}});
    trouble_.good_requests = Between(0, OneIn(2) ? 1 : 5);
    const bool is_brief =
        trouble_.result == kUnavailable && trouble_.retry_after < 300 && !OneIn(3);
    trouble_.bad_requests = is_brief ? Between(1, 4) : Pick({0, 1000});
    trouble_.loses_response = is_brief && OneIn(2);
    if (is_brief) trouble_.result = kOk;
    Given(
        Text(trouble_.bad_requests, " times ", trouble_.status, " after ", trouble_.good_requests));
  }

  edge::HttpResponse Error(int status, const std::string& code) {
    edge::HttpResponse response{
        status, {}, Text("<Code>", code, "</Code><Message>bad ", token_, "</Message>")};
    response.headers.Add("Date", ServerTime("%a, %d %b %Y %H:%M:%S GMT", Duration(0)));
    return response;
  }

  std::string ServerTime(const char* format, Duration later) const {
    return absl::FormatTime(format,
                            absl::FromUnixNanos((environment_.clock.Wall() + skew_ + later).ns),
                            absl::UTCTimeZone());
  }

  edge::HttpResponse Answer(Fiber& fiber, edge::HttpRequest request) {
    Equal("the S3 signature", request.headers.Find("Authorization").value_or(""),
          AuthorizationOf(request));
    if (request.method == "PUT")
      Equal("the checksum", request.headers.Find("Content-MD5").value_or(""),
            absl::Base64Escape(edge::Md5(fiber, request.body).value_or("")));
    Equal("whether the path names the bucket", request.target.starts_with("/bucket"),
          is_path_style_);
    if (is_path_style_) request.target.replace(0, request.path() == "/bucket" ? 7 : 8, "/");
    const std::string_view date = request.headers.Find("x-amz-date").value_or("");
    if (date < ServerTime("%Y%m%dT%H%M%SZ", -Seconds(60)) ||
        date > ServerTime("%Y%m%dT%H%M%SZ", Seconds(60)))
      return Error(403, "RequestTimeTooSkewed");
    if (renews_ && has_served_ && !trouble_.began && OneIn(10)) token_ = "token-" + Word();
    if (request.headers.Find("x-amz-security-token") != token_)
      return Error(400, PickText({"ExpiredToken", "TokenRefreshRequired", "InvalidAccessKeyId",
                                  "InvalidToken", "InvalidTokenId"}));
    Expect("the client obeys Retry-After", trouble_.result != kOk || now() >= not_before_);
    if (trouble_.good_requests-- > 0 || trouble_.bad_requests-- <= 0) return Serve(fiber, request);
    if (trouble_.loses_response) server_.Handle(fiber, request);
    trouble_.began = trouble_.began.value_or(now());
    not_before_ = now() + Seconds(trouble_.retry_after);
    edge::HttpResponse response = Error(trouble_.status, trouble_.code);
    response.headers.Add("Retry-After", Text(trouble_.retry_after));
    return response;
  }

  edge::HttpResponse Serve(Fiber& fiber, const edge::HttpRequest& request) {
    if (auto odd = odd_ ? odd_(request) : std::nullopt) return *std::move(odd);
    edge::HttpResponse response = server_.Handle(fiber, request);
    has_served_ |= response.status < 300;
    const bool completes =
        request.method == "POST" && !request.body.empty() && response.status == 200;
    // With lasting trouble ahead, the client could not find out that its upload is complete.
    if (completes && OneIn(3) && (trouble_.result == kOk || trouble_.bad_requests <= 0))
      return OneIn(2) ? sim::AfterWhiteSpace(response, 30) : edge::HttpResponse{200, {}, " "};
    // A server that is not S3 lacks what the client needs.
    const bool is_needed = absl::StrContains(request.target, "partNumber") ||
                           absl::StrContains(request.target, "list-type") ||
                           request.target.ends_with("?uploads=");
    if (!is_needed || trouble_.began || trouble_.bad_requests > 0 || trouble_.status == 0 ||
        !OneIn(10))
      return response;
    trouble_ = {.result = kUnknown, .began = now()};
    return {};
  }

  // Returns whether the operation has succeeded.
  bool Judge(const absl::Status& status) {
    HasCode("an S3 operation", status, trouble_.began ? trouble_.result : kOk);
    if (status.ok()) return true;
    Expect("an S3 error has no token", !absl::StrContains(status.message(), "token-"));
    const int64_t seconds = (now() - *trouble_.began) / Seconds(1);
    const bool retries = trouble_.result == kUnavailable && trouble_.retry_after < 300;
    Expect("only transient errors are retried, for a minute",
           retries ? seconds >= 50 && seconds < 85 : seconds < 1, Text(seconds, " s"));
    return false;
  }

  std::string NewName() {
    const std::string start = PickText({"a", "b +%"});
    return start + Word(8);
  }
  std::string AnyFile() {
    std::string name = NewName();
    bucket_.files[prefix_ + name] = {Bytes(OneIn(6) ? 0 : Below(600))};
    return name;
  }

  void Upload() {
    const std::string name = NewName();
    const std::string bytes =
        Bytes(Pick<size_t>({0, kPartBytes, kPartBytes + 1, 3 * kPartBytes, 350}));
    const bool is_done =
        Judge(backups::Store(fiber_, *target_, name, {}, environment_.random,
                             [&](Fiber& own, const replica::BackupOutput& output) {
                               const size_t middle = UpTo(bytes.size());
                               RETURN_IF_ERROR(output(own, bytes.substr(0, middle)));
                               return output(own, bytes.substr(middle));
                             }));
    const auto stored = bucket_.files.find(prefix_ + name);
    Expect("an upload is stored as a whole or not at all",
           stored == bucket_.files.end() ? !is_done : stored->second.bytes == bytes);
  }

  void Download() {
    const std::string name = AnyFile();
    std::string& bytes = bucket_.files[prefix_ + name].bytes;
    const auto source = target_->Open(fiber_, name);
    if (!Judge(source.status())) return;
    Equal("an object's size", (*source)->size(), bytes.size());
    if (bytes.size() > 300 && OneIn(3)) {
      std::string part(bytes.size(), '\0');
      bytes += "more";
      return Expect("a changed object is refused",
                    !(*source)->Read(fiber_, 0, absl::MakeSpan(part)).ok());
    }
    for (int i = 0; i < 3; ++i) {
      const size_t offset = Below(bytes.size() + 1);
      std::string part(UpTo(bytes.size() - offset), '\0');
      if (!Judge((*source)->Read(fiber_, offset, absl::MakeSpan(part)))) return;
      Equal("an object's bytes", part, bytes.substr(offset, part.size()));
    }
  }

  void List() {
    const std::string start = PickText({"", "a", "b +", "c"});
    std::vector<std::string> wanted;
    for (const auto& [key, file] : bucket_.files) {
      if (key.starts_with(prefix_ + start) && !key.ends_with("/below"))
        wanted.push_back(key.substr(prefix_.size()));
    }
    const auto names = target_->List(fiber_, start);
    if (Judge(names.status()))
      Equal("a listing", absl::StrJoin(*names, ","), absl::StrJoin(wanted, ","));
  }

  void Remove() {
    const std::string name = AnyFile();
    if (!Judge(target_->Remove(fiber_, name))) return;
    trouble_ = {};
    HasCode("a removed object", target_->Open(fiber_, name).status(), kNotFound);
  }

  void AbortUploads() {
    trouble_ = {};
    std::map<std::string, std::unique_ptr<backups::Upload>> uploads;
    for (int i = 0; i < 2; ++i) {
      const std::string name = NewName();
      uploads[name] = target_->Create(fiber_, name).value();
      Ok("a part", uploads[name]->Append(fiber_, Bytes(kPartBytes + 1)));
    }
    const std::string chosen = OneIn(2) ? uploads.begin()->first : uploads.rbegin()->first;
    OneIn(3) ? uploads[chosen]->Abort(fiber_)
             : Ok("aborting uploads", target_->AbortUploads(fiber_, [&](const std::string& name) {
                 return name == chosen;
               }));
    for (const auto& [name, upload] : uploads)
      HasCode("a commit after an abort", upload->Commit(fiber_), name == chosen ? kNotFound : kOk);
    uploads[chosen]->Abort(fiber_);
  }

  // The upload cannot be completed. Only an object with the same bytes may pass for its result.
  void LoseUpload() {
    const std::string name = NewName();
    const std::string bytes = Bytes(350);
    std::string stored = bytes;
    const uint64_t flaw = Below(7);
    if (flaw == 0) stored += 'x';
    if (flaw == 1) stored.front() ^= 1;
    if (flaw == 2) stored.back() ^= 1;
    const int status = Pick({404, 404, 400, 200});
    int64_t absent_reads = flaw == 3 ? 1000 : status == 200 ? 0 : Between(0, 2);
    int64_t good_reads = flaw >= 5 ? Between(0, 2) : 1000;
    Given(Text("flaw ", flaw, " after ", status));
    odd_ = [&](const edge::HttpRequest& request) -> std::optional<edge::HttpResponse> {
      if (request.method == "POST" && !request.body.empty())
        return Error(status, status == 200 ? "Other" : "NoSuchUpload");
      if (request.method != "GET" || absent_reads-- > 0) return std::nullopt;
      if (good_reads-- == 0) return Error(403, "AccessDenied");
      bucket_.files[prefix_ + name] = {stored};
      return std::nullopt;
    };
    const absl::Status result = backups::Store(
        fiber_, *target_, name, {}, environment_.random,
        [&](Fiber& own, const replica::BackupOutput& output) { return output(own, bytes); });
    Equal("whether a lost upload counts as stored", result.ok(), flaw > 3 && good_reads >= 0);
  }

  void IgnoreRanges() {
    const std::string name = NewName();
    const std::string bytes = Bytes(300);
    bucket_.files[prefix_ + name] = {bytes};
    int64_t good_reads = Between(0, 1);
    const bool is_whole_at_once = good_reads == 0;
    edge::HttpResponse answer{200, {}, bytes};
    if (!is_whole_at_once)
      answer = Pick<edge::HttpResponse>({answer, {206, {}, ""}, Error(403, "AccessDenied")});
    if (answer.status == 206) answer.headers.Add("Content-Range", "bytes 0-0/300");
    odd_ = [&](const edge::HttpRequest&) {
      return good_reads-- > 0 ? std::nullopt : std::optional(answer);
    };
    std::string read(bytes.size(), '\0');
    const absl::Status status =
        Ok("an object", target_->Open(fiber_, name))->Read(fiber_, 0, absl::MakeSpan(read));
    Expect("an object is read faithfully or not at all",
           status.ok() ? read == bytes : !is_whole_at_once);
  }

  // The server ignores the prefix, and may never come to an end.
  void ListOddly() {
    const bool is_endless = OneIn(8);
    const std::string keys =
        Text("<Contents><Key>", prefix_, "a1</Key></Contents><Contents><Key>", prefix_,
             "b1</Key></Contents><Contents><Key>other</Key></Contents>");
    const std::string uploads = Text("<Upload><Key>", prefix_, "a1</Key></Upload><Upload><Key>",
                                     prefix_, "a2</Key><UploadId>7</UploadId></Upload>");
    const std::string refused = PickText({"", "GET", "DELETE"});
    std::string deleted;
    bool lists_uploads = false;
    odd_ = [&](const edge::HttpRequest& request) {
      if (lists_uploads && request.method == refused) return Error(403, "AccessDenied");
      if (request.method == "DELETE") deleted += request.target.substr(request.target.rfind('/'));
      return edge::HttpResponse{200,
                                {},
                                Text(keys, uploads,
                                     is_endless ? "<NextContinuationToken>t</NextContinuationToken>"
                                                : "<IsTruncated>false</IsTruncated>")};
    };
    const auto names = target_->List(fiber_, "a");
    if (is_endless) return HasCode("an endless listing", names.status(), kResourceExhausted);
    Equal("a listing", absl::StrJoin(Ok("a listing", names), ","), "a1");
    lists_uploads = true;
    HasCode("aborting uploads",
            target_->AbortUploads(fiber_, [](const std::string&) { return true; }),
            refused.empty() ? kOk : kPermissionDenied);
    Equal("the aborted uploads", deleted, refused.empty() ? "/a2?uploadId=7" : "");
  }

  // If it answers, the server does not.
  std::function<std::optional<edge::HttpResponse>(const edge::HttpRequest&)> odd_;
  const bool is_path_style_ = OneIn(2);
  const bool renews_ = OneIn(2);
  const std::string prefix_ = PickText({"", "x y/z/"});
  const Duration skew_ = Seconds(Pick({0, 0, -4000, 4000}));
  std::string token_ = "token-first";
  Trouble trouble_;
  MonoTime not_before_;
  bool has_served_ = false;
  sim::BackupBucket bucket_;
  sim::S3Server server_{bucket_, 0, 1 + Below(5)};
  HttpPort port_{environment_, server_network_};
  std::unique_ptr<backups::Target> target_;
};

}  // namespace

void TryS3(const Setup& setup) { S3Trial(setup).Run(); }

}  // namespace lockstep::components
