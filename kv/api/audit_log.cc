#include "kv/api/audit_log.h"

#include <algorithm>
#include <boost/json.hpp>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"
#include "kv/api/mutants.h"
#include "kv/state/auth_refusals.h"

namespace lockstep::kv {
namespace {

namespace json = boost::json;

// Lines that wait while the disk takes none; older ones are lost then.
constexpr size_t kLinesWaitingMax = 10'000;
constexpr Duration kWriteAgainPause = Seconds(1);
// A request that is longer as JSON is left out.
constexpr size_t kRequestBytesMax = size_t{64} * 1024;
constexpr size_t kTextBytesMax = 1024;  // of a name or an error
constexpr size_t kLineBytesMax = 2 * kRequestBytesMax;
// Of one write, so that a start knows what may be torn. The last line may go beyond it.
constexpr size_t kWriteBytesMax = 2 * kLineBytesMax;

// What changes nothing.
constexpr std::string_view kReads[] = {
    "/etcdserverpb.KV/Range",           "/etcdserverpb.KV/RangeStream",
    "/etcdserverpb.Watch/Watch",        "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Lease/LeaseLeases",  "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Auth/AuthStatus",    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",      "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",      "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.Maintenance/Hash",   "/etcdserverpb.Maintenance/HashKV",
    "/etcdserverpb.Maintenance/Status", "/v3electionpb.Election/Leader",
    "/v3electionpb.Election/Observe",   "/lockstep.Group/Query"};

bool Reads(std::string_view method) {
  return std::find(std::begin(kReads), std::end(kReads), method) != std::end(kReads);
}

bool LacksRights(const edge::GrpcStatus& status) {
  return status.code == edge::GrpcCode::kPermissionDenied ||
         status.code == edge::GrpcCode::kUnauthenticated || status.message == kUserEmpty.text;
}

// (Who may read and reads is not noted.)
bool IsNoted(std::string_view method, const edge::GrpcStatus& status) {
  return !Reads(method) || LacksRights(status);
}

void DropSecrets(json::value& value) {
  if (json::array* const array = value.if_array()) {
    for (json::value& one : *array) DropSecrets(one);
  }
  json::object* const object = value.if_object();
  if (object == nullptr) return;
  for (const char* const name : {"value", "password", "hashedPassword"}) object->erase(name);
  for (auto& one : *object) DropSecrets(one.value());
}

}  // namespace

AuditLog::AuditLog(Caller& caller, const std::string& keyspace)
    : caller_(caller),
      path_(keyspace.empty() ? kAuditLogFile : "audit-" + keyspace + ".log"),
      scope_(caller.environment().scheduler) {
  scope_.Spawn("kv.audit_log", [this](Fiber& fiber) { Run(fiber); });
}

edge::GrpcStatus AuditLog::Serve(const Call& call, std::string_view method,
                                 absl::FunctionRef<edge::GrpcStatus()> serve) {
  const edge::GrpcRequest& request = call.request;
  const Credentials credentials = Credentials::Of(request);
  // (Copies: of a call that is given up the message goes first.)
  const bool is_long = request.message.size() > kRequestBytesMax;
  const auto asked = std::make_shared<const Asked>(
      Asked{std::string(method), is_long ? std::string() : std::string(request.message),
            request.peer, std::string(credentials.token), std::string(credentials.client_name)});
  edge::GrpcStatus status{edge::GrpcCode::kCancelled, "the client gave up; it may have been done"};
  absl::Cleanup note_later = [&] {
    if (!IsNoted(method, status) || scope_.cancelled()) return;
    scope_.Spawn("kv.audit_given_up",
                 [this, asked, status](Fiber& fiber) { Add(LineOf(fiber, *asked, status)); });
  };
  status = serve();
  const bool is_noted = IsNoted(method, status);
  if (is_noted) Add(LineOf(call.fiber, *asked, status));
  std::move(note_later).Cancel();
  const uint64_t mine = is_noted ? noted_ : 0;
  while (written_ < mine && !is_failing_ && done_.Wait(call.fiber, request.deadline)) {
  }
  return status;
}

void AuditLog::Add(std::string line) {
  waiting_.push_back(std::move(line));
  ++noted_;
  DropOldest();
  work_.WakeOne();
}

void AuditLog::DropOldest() {
  for (; waiting_.size() > kLinesWaitingMax; ++lost_) waiting_.pop_front();
}

std::string AuditLog::LineOf(Fiber& fiber, const Asked& asked, const edge::GrpcStatus& status) {
  Identity identity;
  caller_.identities().Recognize(fiber, {asked.token, asked.client_name},
                                 Caller::LocalDeadline(fiber), &identity);
  const int64_t now = caller_.environment().clock.Wall().ns;
  json::object line;
  line["ts"] = std::string(
      absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", absl::FromUnixNanos(now), absl::UTCTimeZone()));
  line["user"] = identity.user.substr(0, kTextBytesMax);
  line["peer"] = asked.peer;
  line["method"] = asked.method;
  line["code"] = static_cast<int>(status.code);
  if (!status.ok()) line["error"] = status.message.substr(0, kTextBytesMax);
  std::string text = json::serialize(line);
  const std::string request = RequestOf(fiber, asked.method, asked.message);
  if (!request.empty()) {
    text.pop_back();
    absl::StrAppend(&text, ",\"request\":", request, "}");
  }
  return text;
}

std::string AuditLog::RequestOf(Fiber& fiber, std::string_view method, std::string_view bytes) {
  if (bytes.empty() || method.starts_with("/lockstep.")) return "";
  const auto text = json_.ToJson(fiber, json_.TypesOf(method).request, bytes);
  if (!text.ok()) return "";
  json::error_code error;
  json::value request = json::parse(*text, error);
  if (error) return "";
  DropSecrets(request);
  std::string short_text = json::serialize(request);
  return short_text.size() <= kRequestBytesMax ? short_text : "";
}

void AuditLog::Run(Fiber& fiber) {
  while (true) {
    while (waiting_.empty()) work_.Wait(fiber);
    const absl::Status written = Write(fiber);
    if (written.ok() == is_failing_) {
      const std::string text = written.ToString();
      caller_.environment().trace.Emit(
          written.ok() ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kError,
          written.ok() ? "kv.audit_log_works" : "kv.audit_log_failed",
          {{"file", path_}, {"status", text}});
    }
    is_failing_ = !written.ok();
    done_.WakeAll();
    if (is_failing_) fiber.SleepFor(kWriteAgainPause);
  }
}

absl::Status AuditLog::Write(Fiber& fiber) {
  if (file_ == nullptr) RETURN_IF_ERROR(Open(fiber));
  AuditChain chain = chain_;
  const uint64_t lost = std::exchange(lost_, 0);
  std::string text;
  if (torn_ > 0) text = chain.Seal(absl::StrCat("{\"torn\":", torn_, "}"));
  if (lost > 0) text += chain.Seal(absl::StrCat("{\"lost\":", lost, "}"));
  std::deque<std::string> lines;
  while (!waiting_.empty() && text.size() < kWriteBytesMax - kLineBytesMax) {
    lines.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
    text += chain.Seal(lines.back());
  }
  const uint64_t noted = noted_ - waiting_.size();
  absl::Status written = mutant::Enabled(mutant::kM364AuditLogNotSynced)
                             ? file_->Write(fiber, end_, text)
                             : file_->WriteAndSync(fiber, end_, text);
  if (!written.ok()) {
    file_.reset();
    lost_ += lost;
    for (std::string& later : waiting_) lines.push_back(std::move(later));
    waiting_ = std::move(lines);
    DropOldest();
    return written;
  }
  torn_ = 0;
  end_ += text.size();
  chain_ = chain;
  written_ = noted;
  return absl::OkStatus();
}

absl::Status AuditLog::Open(Fiber& fiber) {
  runtime::Disk& disk = caller_.environment().disk;
  auto file = disk.Open(fiber, path_, runtime::OpenMode::kReadWrite);
  if (absl::IsNotFound(file.status())) {
    file = disk.Open(fiber, path_, runtime::OpenMode::kCreate);
    RETURN_IF_ERROR(file.status());
    RETURN_IF_ERROR(disk.SyncDirectory(fiber, ""));
  }
  RETURN_IF_ERROR(file.status());
  if (!has_end_) RETURN_IF_ERROR(FindEnd(fiber, **file));
  has_end_ = true;
  RETURN_IF_ERROR((*file)->Truncate(fiber, end_));
  file_ = *std::move(file);
  return absl::OkStatus();
}

absl::Status AuditLog::FindEnd(Fiber& fiber, runtime::File& file) {
  ASSIGN_OR_RETURN(const uint64_t size, file.Size(fiber));
  const uint64_t from = size - std::min<uint64_t>(size, kWriteBytesMax + 2 * kLineBytesMax);
  std::string tail(size - from, '\0');
  ASSIGN_OR_RETURN(const size_t read, file.Read(fiber, from, absl::MakeSpan(tail)));
  tail.resize(read);
  const std::optional<AuditEnd> end = FindAuditEnd(tail, from == 0, kWriteBytesMax);
  if (!end.has_value()) return absl::DataLossError("its last lines are no audit log's");
  end_ = from + end->at;
  chain_ = end->chain;
  torn_ = end->torn_bytes;
  return absl::OkStatus();
}

}  // namespace lockstep::kv
