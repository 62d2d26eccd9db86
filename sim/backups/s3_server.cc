#include "sim/backups/s3_server.h"

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/backups/s3/key_sources.h"
#include "framework/backups/s3/s3_target.h"
#include "framework/backups/s3/xml.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::sim {
namespace {

constexpr marks::Mark kMarkMultipartCompleted{"backup.s3_multipart_completed"};
constexpr marks::Mark kMarkMultipartAborted{"backup.s3_multipart_aborted"};

std::string Element(const std::string& name, const std::string& content) {
  return absl::StrCat("<", name, ">", content, "</", name, ">");
}

// XML allows a reference for any character.
std::string KeyElement(const std::string& key) {
  return Element("Key", absl::StrReplaceAll(key, {{"-", "&#45;"}, {".", "&#x2e;"}}));
}

edge::HttpResponse S3Error(int status, const std::string& code) {
  return {status, {}, Element("Error", Element("Code", code))};
}

edge::HttpResponse S3Result(std::string body = "") { return {200, {}, std::move(body)}; }

std::string ParameterOf(const edge::HttpRequest& request, const char* name) {
  return request.Parameter(name).value().value_or("");
}

// The session token is the time at which it expires.
edge::HttpResponse IssueKeys(MonoTime now) {
  edge::HttpResponse response =
      S3Result(Element("AccessKeyId", "id") + Element("SecretAccessKey", "secret") +
               Element("SessionToken", absl::StrCat((now + Seconds(2)).ns)) +
               Element("Expiration", "1994-11-06T08:49:02Z"));
  response.headers.Add("Date", "Sun, 06 Nov 1994 08:49:00 GMT");
  return response;
}

}  // namespace

std::unique_ptr<backups::Target> ConnectToS3(Fiber& fiber, runtime::Environment& environment,
                                             const runtime::Address& address, bool renews_keys) {
  const edge::HttpUrl url = edge::ParseHttpUrl("http://" + address).value();
  const auto open_route = [&] {
    const edge::TlsDevices devices{environment.scheduler, environment.network, environment.clock,
                                   environment.trace};
    return edge::OutsideRoute::Open(fiber, devices, url).value();
  };
  backups::S3Credentials credentials;
  if (renews_keys) {
    credentials = backups::S3Credentials(
        backups::WebIdentityKeys({open_route(), environment.clock}, "role", "session",
                                 [](Fiber&) { return std::string("token"); }));
  }
  return backups::MakeS3Target(
      open_route(), environment.clock,
      {.host = url.authority(), .bucket = "bucket", .is_path_style = false}, std::move(credentials),
      "");
}

edge::HttpResponse AfterWhiteSpace(edge::HttpResponse response, int seconds) {
  response.more = [body = std::exchange(response.body, {}),
                   seconds](Fiber& fiber) mutable -> std::optional<std::string> {
    if (seconds < 0) return std::nullopt;
    if (seconds-- == 0) return body;
    fiber.SleepFor(Seconds(1));
    return " ";
  };
  return response;
}

std::optional<edge::HttpResponse> S3Server::DrawRefusal(MonoTime now) {
  if (DrawFault(200)) return S3Error(400, "RequestTimeout");
  if (DrawFault(400)) throttles_until_ = now + Seconds(2);
  if (now >= throttles_until_) return std::nullopt;
  edge::HttpResponse response = S3Error(503, "SlowDown");
  if (DrawFault(8)) response.headers.Add("Retry-After", "1");
  return response;
}

bool S3Server::HasExpiredKeys(MonoTime now, const edge::HttpRequest& request) {
  const std::string token(request.headers.Find("x-amz-security-token").value_or(""));
  int64_t expiry_ns = 0;
  return absl::SimpleAtoi(token, &expiry_ns) && (now.ns >= expiry_ns || DrawFault(100));
}

edge::HttpResponse S3Server::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  if (request.method == "POST" && request.target == "/") return IssueKeys(fiber.now());
  if (HasExpiredKeys(fiber.now(), request)) return S3Error(400, "ExpiredToken");
  if (auto refusal = DrawRefusal(fiber.now())) return *std::move(refusal);
  if (request.method == "PUT" && !request.headers.Find("Content-MD5"))
    return S3Error(400, "InvalidRequest");
  Response response = Route(fiber, request);
  if (response.ok()) return *std::move(response);
  if (absl::IsNotFound(response.status())) return S3Error(404, "NoSuchKey");
  // CompleteMultipartUpload sends its status before it knows the outcome.
  return S3Error(request.method == "POST" ? 200 : 500, "InternalError");
}

edge::HttpResponse S3Server::Refuse(const edge::HttpRefusal& refusal) {
  return S3Error(refusal.status, "InvalidRequest");
}

S3Server::Response S3Server::Route(Fiber& fiber, const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(const std::string key, edge::PercentDecoded(request.path().substr(1)));
  if (key.empty())
    return ParameterOf(request, "list-type") == "2" ? ListObjects(fiber, request) : ListUploads();
  if (const std::string id = ParameterOf(request, "uploadId"); !id.empty())
    return ContinueUpload(fiber, id, request);
  if (request.method == "GET") return GetObject(fiber, key, request);
  if (request.method == "PUT") return PutObject(fiber, key, request.body);
  if (request.method == "POST") {
    const std::string id = absl::StrCat("upload+", ++last_id_);
    uploads_[id] = {key};
    return S3Result(Element("UploadId", id));
  }
  RETURN_IF_ERROR(target_->Remove(fiber, key));
  return edge::HttpResponse{204, {}, ""};
}

S3Server::Response S3Server::PutObject(Fiber& fiber, const std::string& key,
                                       const std::string& bytes) {
  ASSIGN_OR_RETURN(const auto upload, target_->Create(fiber, key));
  RETURN_IF_ERROR(upload->Append(fiber, bytes));
  RETURN_IF_ERROR(upload->Commit(fiber));
  return S3Result(Element("ETag", "&quot;0&quot;"));
}

S3Server::Response S3Server::GetObject(Fiber& fiber, const std::string& key,
                                       const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(const auto source, target_->Open(fiber, key));
  const std::string range(request.headers.Find("Range").value_or(""));  // "bytes=FIRST-LAST"
  const uint64_t first = std::stoull(range.substr(range.find('=') + 1));
  if (first >= source->size()) return S3Error(416, "InvalidRange");
  const uint64_t last =
      std::min<uint64_t>(std::stoull(range.substr(range.find('-') + 1)), source->size() - 1);
  edge::HttpResponse response{206, {}, std::string(last + 1 - first, '\0')};
  RETURN_IF_ERROR(source->Read(fiber, first, absl::MakeSpan(response.body)));
  response.headers.Add("Content-Range",
                       absl::StrCat("bytes ", first, "-", last, "/", source->size()));
  return response;
}

S3Server::Response S3Server::ListObjects(Fiber& fiber, const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(auto keys, target_->List(fiber, ParameterOf(request, "prefix")));
  keys.erase(keys.begin(),
             std::ranges::upper_bound(keys, ParameterOf(request, "continuation-token")));
  const bool is_truncated = keys.size() > page_keys_;
  std::string body = Element("IsTruncated", is_truncated ? "true" : "false");
  if (is_truncated) {
    keys.resize(page_keys_);
    body += Element("NextContinuationToken", keys.back());
  }
  for (const std::string& key : keys) body += Element("Contents", KeyElement(key));
  return S3Result(body);
}

S3Server::Response S3Server::ListUploads() const {
  std::string body;
  for (const auto& [id, upload] : uploads_)
    body += Element("Upload", KeyElement(upload.key) + Element("UploadId", id));
  return S3Result(body);
}

S3Server::Response S3Server::ContinueUpload(Fiber& fiber, const std::string& id,
                                            const edge::HttpRequest& request) {
  if (!uploads_.contains(id)) return S3Error(404, "NoSuchUpload");
  if (request.method == "PUT") {
    const std::string tag = absl::StrCat("\"", ++last_id_, "\"");
    uploads_.at(id).parts[tag] = request.body;
    edge::HttpResponse response;
    response.headers.Add("ETag", tag);
    return response;
  }
  marks::Sometimes(request.method == "DELETE", kMarkMultipartAborted);
  if (request.method == "DELETE") {
    bucket_.discarded.insert(uploads_.at(id).key);
    uploads_.erase(id);
    return edge::HttpResponse{204, {}, ""};
  }
  const Multipart upload = uploads_.at(id);
  std::string bytes;
  for (const std::string_view part : backups::XmlElements(request.body, "Part"))
    bytes += upload.parts.at(backups::XmlText(part, "ETag"));
  marks::Reach(kMarkMultipartCompleted);
  ASSIGN_OR_RETURN(edge::HttpResponse response, PutObject(fiber, upload.key, bytes));
  uploads_.erase(id);
  if (DrawFault(10)) return S3Error(504, "GatewayTimeout");
  return DrawFault(20) ? AfterWhiteSpace(response, 2) : response;
}

}  // namespace lockstep::sim
