#include "cli/etcdctl/contest.h"

#include "absl/strings/str_cat.h"
#include "cli/etcdctl/console.h"
#include "cli/etcdctl/watcher.h"
#include "cli/kv/kv_requests.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr char kRange[] = "/etcdserverpb.KV/Range";

// The keys of a contest, by age.
RangeRequest ByAge(const std::string& prefix, RangeRequest::SortOrder order) {
  RangeRequest request;
  KvFlags flags;
  flags.prefix = true;
  CHECK_OK(FillRange({prefix}, flags, request));
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(order);
  request.set_limit(1);
  return request;
}

}  // namespace

Contest::Contest(Client& client, const std::string& name, int64_t lease)
    : client_(client),
      prefix_(name + "/"),
      lease_(lease),
      key_(absl::StrCat(prefix_, absl::Hex(lease))) {}

absl::StatusOr<bool> Contest::Put(Fiber& fiber, const std::string& value) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& is_absent = *request.add_compare();
  is_absent.set_key(key_);
  is_absent.set_target(etcdserverpb::Compare::CREATE);
  is_absent.set_create_revision(0);
  etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
  put.set_key(key_);
  put.set_value(value);
  put.set_lease(lease_);
  // (An answer that was lost on its way: the key is there already.)
  request.add_failure()->mutable_request_range()->set_key(key_);
  const RangeRequest oldest = ByAge(prefix_, RangeRequest::ASCEND);
  *request.add_success()->mutable_request_range() = oldest;
  *request.add_failure()->mutable_request_range() = oldest;
  ASSIGN_OR_RETURN(const auto response,
                   (Persist<etcdserverpb::TxnResponse>(fiber, client_, "/etcdserverpb.KV/Txn",
                                                       request, Client::Retry::kUntilAnswer)));
  if (response.responses_size() != 2) return absl::UnknownError("the answer is malformed");
  created_ = revision_ = response.header().revision();
  const RangeResponse& own = response.responses(0).response_range();
  if (own.kvs_size() > 0) created_ = own.kvs(0).create_revision();
  const RangeResponse& first = response.responses(1).response_range();
  return first.kvs_size() > 0 && first.kvs(0).create_revision() == created_;
}

absl::StatusOr<std::string> Contest::FindPrevious(Fiber& fiber) {
  RangeRequest request = ByAge(prefix_, RangeRequest::DESCEND);
  request.set_max_create_revision(created_ - 1);
  ASSIGN_OR_RETURN(const auto found, (Persist<RangeResponse>(fiber, client_, kRange, request,
                                                             Client::Retry::kUntilAnswer)));
  revision_ = found.header().revision();
  return found.kvs_size() == 0 ? std::string() : found.kvs(0).key();
}

absl::Status Contest::AwaitDeletion(Fiber& fiber, const std::string& key) {
  etcdserverpb::WatchCreateRequest request;
  request.set_key(key);
  request.set_start_revision(revision_ + 1);
  request.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  Watcher watcher(client_, request);
  const etcdserverpb::WatchResponse response = watcher.Next(fiber);
  // (Compacted meanwhile: the next look at the keys tells as much.)
  if (!response.canceled() || response.compact_revision() != 0) return absl::OkStatus();
  return absl::UnknownError(response.cancel_reason());
}

absl::Status Contest::Enter(Fiber& fiber, const std::string& value) {
  ASSIGN_OR_RETURN(const bool has_won, Put(fiber, value));
  if (has_won) return absl::OkStatus();
  for (;;) {
    ASSIGN_OR_RETURN(const std::string previous, FindPrevious(fiber));
    if (previous.empty()) break;
    RETURN_IF_ERROR(AwaitDeletion(fiber, previous));
  }
  RangeRequest request;
  request.set_key(key_);
  ASSIGN_OR_RETURN(const auto own, (Persist<RangeResponse>(fiber, client_, kRange, request,
                                                           Client::Retry::kUntilAnswer)));
  if (own.kvs_size() == 0) return absl::UnknownError("session is expired");
  revision_ = own.header().revision();
  return absl::OkStatus();
}

absl::Status Contest::Leave(Fiber& fiber) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(key_);
  return Ask<etcdserverpb::DeleteRangeResponse>(fiber, client_, "/etcdserverpb.KV/DeleteRange",
                                                request, Client::Retry::kUntilAnswer)
      .status();
}

RangeRequest WinnerOf(const std::string& name) { return ByAge(name + "/", RangeRequest::ASCEND); }

}  // namespace lockstep::cli
