#include "kv/cache/member_connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv::cache {
namespace {

namespace pb = etcdserverpb;
using edge::GrpcCode;

// A request limits keys, not bytes, so pages start small and grow towards this size.
constexpr int64_t kPageBytes = 1 << 20;
constexpr int64_t kPageGrowth = 4;
constexpr int64_t kPageKeysMax = 2048;
constexpr Duration kBusyPause = Milliseconds(50);

class SingleDialNetwork final : public runtime::Network {
 public:
  explicit SingleDialNetwork(runtime::Network& network) : network_(network) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    if (std::exchange(has_dialed_, true)) return absl::UnavailableError("connection closed");
    return network_.Dial(fiber, address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return network_.Listen(address);
  }

 private:
  runtime::Network& network_;
  bool has_dialed_ = false;
};

absl::Status CacheStatusOf(const edge::GrpcResult& result) {
  // etcd reports a missing token and a wrong password as INVALID_ARGUMENT.
  const bool refuses_user = result.code == GrpcCode::kUnauthenticated ||
                            result.code == GrpcCode::kInvalidArgument ||
                            result.code == GrpcCode::kPermissionDenied;
  if (result.ok() || refuses_user) return client::StatusOf(result);
  return absl::UnavailableError(result.message);
}

absl::Status ParseResult(const edge::GrpcResult& result, google::protobuf::MessageLite& response) {
  RETURN_IF_ERROR(CacheStatusOf(result));
  if (!response.ParseFromString(result.response))
    return absl::UnavailableError("malformed response");
  return absl::OkStatus();
}

template <typename Request>
void SetRange(const KeyCache::Range& range, Request& request) {
  const std::string unbounded(1, '\0');
  request.set_key(range.begin.empty() ? unbounded : range.begin);
  request.set_range_end(range.end.empty() ? unbounded : range.end);
}

Entry TakeEntry(mvccpb::KeyValue& row) {
  return {.key = std::move(*row.mutable_key()),
          .value = std::move(*row.mutable_value()),
          .create_revision = row.create_revision(),
          .mod_revision = row.mod_revision(),
          .version = row.version(),
          .lease = row.lease()};
}

}  // namespace

MemberConnection::MemberConnection(fiber::Scheduler& scheduler, runtime::Network& network,
                                   const client::Target& target, const client::Settings& settings,
                                   const KeyCache::Options& options)
    : options_(options),
      network_(std::make_unique<SingleDialNetwork>(network)),
      endpoint_(scheduler, *network_, target, settings) {}

absl::Status MemberConnection::LogIn(Fiber& fiber, MonoTime deadline) {
  return CacheStatusOf(endpoint_.LogIn(fiber, deadline));
}

// Outlasts an expired token, an election and a rate limit, because a new connection costs a reload.
edge::GrpcResult MemberConnection::Call(Fiber& fiber, const char* method,
                                        const std::string& request, MonoTime deadline) {
  for (;;) {
    edge::GrpcResult result = endpoint_.Call(fiber, method, request, deadline);
    if (result.outcome != edge::GrpcOutcome::kAnswered) return result;
    const bool is_busy = result.code == GrpcCode::kUnavailable ||
                         absl::EndsWith(result.message, "too many requests");
    if (!is_busy || fiber.now() + 2 * kBusyPause >= deadline) return result;
    fiber.SleepFor(kBusyPause);
  }
}

absl::StatusOr<int64_t> MemberConnection::ReadRevision(Fiber& fiber, MonoTime deadline) {
  // The member authorizes both branches, but runs only the empty one.
  pb::TxnRequest request;
  SetRange(options_.range, *request.add_failure()->mutable_request_range());
  pb::TxnResponse response;
  RETURN_IF_ERROR(ParseResult(
      Call(fiber, "/etcdserverpb.KV/Txn", request.SerializeAsString(), deadline), response));
  return response.header().revision();
}

absl::StatusOr<Entries> MemberConnection::Load(Fiber& fiber, int64_t revision) {
  pb::RangeRequest request;
  SetRange(options_.range, request);
  request.set_revision(revision);
  request.set_serializable(true);
  request.set_limit(kPageGrowth);
  for (Entries entries;;) {
    const edge::GrpcResult result =
        Call(fiber, "/etcdserverpb.KV/Range", request.SerializeAsString(),
             fiber.now() + options_.client.timeout);
    if (result.code == GrpcCode::kResourceExhausted && request.limit() > 1) {
      request.set_limit(request.limit() / 2);
      continue;
    }
    pb::RangeResponse page;
    RETURN_IF_ERROR(ParseResult(result, page));
    if (page.kvs().empty()) return entries;
    request.set_key(page.kvs().rbegin()->key() + '\0');
    for (mvccpb::KeyValue& row : *page.mutable_kvs()) entries.Apply(TakeEntry(row));
    RETURN_IF_ERROR(entries.CheckSize(options_.max_bytes));
    if (!page.more()) return entries;
    const int64_t fitting = 1 + kPageBytes * page.kvs_size() / std::ssize(result.response);
    request.set_limit(std::min({fitting, kPageGrowth * request.limit(), kPageKeysMax}));
  }
}

absl::Status MemberConnection::WatchAfter(Fiber& fiber, int64_t revision) {
  RETURN_IF_ERROR(CacheStatusOf(endpoint_.OpenStream(
      fiber, "/etcdserverpb.Watch/Watch", fiber.now() + options_.client.timeout, watch_)));
  pb::WatchRequest request;
  SetRange(options_.range, *request.mutable_create_request());
  request.mutable_create_request()->set_start_revision(revision + 1);
  watch_->Write(fiber, request.SerializeAsString());  // NextUpdate reports a failure
  return absl::OkStatus();
}

absl::StatusOr<MemberConnection::Update> MemberConnection::NextUpdate(Fiber& fiber) {
  for (std::string message; watch_->Read(fiber, &message);) {
    pb::WatchResponse response;
    if (!response.ParseFromString(message)) return absl::UnavailableError("malformed response");
    if (response.canceled()) {
      return absl::UnavailableError(
          absl::StrCat("the watch was cancelled: ", response.compact_revision() != 0
                                                        ? "its revision is compacted"
                                                        : response.cancel_reason()));
    }
    // Only in a progress notification does the header say how far the watch is.
    if (response.created()) continue;
    if (response.events().empty()) return Update{.revision = response.header().revision()};
    Update update{.revision = response.events().rbegin()->kv().mod_revision()};
    for (mvccpb::Event& event : *response.mutable_events()) {
      update.changes.push_back(TakeEntry(*event.mutable_kv()));
    }
    return update;
  }
  return absl::UnavailableError("the watch ended: " + watch_->status().message);
}

void MemberConnection::RequestProgress(Fiber& fiber) {
  pb::WatchRequest request;
  request.mutable_progress_request();
  watch_->Write(fiber, request.SerializeAsString());
}

}  // namespace lockstep::kv::cache
