#include "cli/partitions/etcd_requests.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/printed_text.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::RangeRequest;

int RefuseFeature(const std::string& what, const std::string& feature) {
  PrintError(what, "the keyspace partitions does not support " + feature);
  return kExitUsage;
}

bool HasRangesFormat(const RangesFlags& flags) {
  return flags.form == "simple" || flags.form == "json";
}

template <typename Request>
ranges::Span SpanOfRequest(const Request& request) {
  const bool is_open = request.range_end() == std::string(1, '\0');
  return {request.key(), is_open ? "" : request.range_end()};
}

// These return null if the partitions support the whole request.
const char* UnsupportedIn(const RangeRequest& range) {
  if (range.revision() != 0) return "--rev: use lockstep ranges get --at";
  if (range.sort_target() != RangeRequest::KEY) return "--sort-by: it sorts by key";
  const bool filters = range.min_create_revision() != 0 || range.max_create_revision() != 0 ||
                       range.min_mod_revision() != 0 || range.max_mod_revision() != 0;
  return filters ? "revision filters" : nullptr;
}

const char* UnsupportedIn(const etcdserverpb::RequestOp& op) {
  if (!op.has_request_put() && !op.has_request_delete_range())
    return "reads in etcd's transactions: use lockstep txn begin";
  const etcdserverpb::PutRequest& put = op.request_put();
  if (put.prev_kv() || op.request_delete_range().prev_kv())
    return "--prev-kv: read and write after lockstep txn begin";
  if (put.ignore_value()) return "--ignore-value";
  return put.lease() != 0 || put.ignore_lease() ? "leases: use --keyspace main" : nullptr;
}

ranges::Write WriteOf(const etcdserverpb::RequestOp& op) {
  using Op = ranges::Write::Op;
  if (op.has_request_put()) return {Op::kPut, op.request_put().key(), op.request_put().value()};
  const etcdserverpb::DeleteRangeRequest& deletion = op.request_delete_range();
  if (deletion.range_end().empty()) return {Op::kDelete, deletion.key()};
  return {Op::kDeleteRange, deletion.key(), SpanOfRequest(deletion).end};
}

absl::Status ReadPages(Fiber& fiber, ranges::Client& client, const RangeRequest& request,
                       absl::FunctionRef<void(ranges::Rows)> take) {
  if (request.range_end().empty()) {
    ASSIGN_OR_RETURN(const ranges::Rows found, client.Read(fiber, {request.key()}));
    take(found);
    return absl::OkStatus();
  }
  // As in etcd, a count ignores the limit.
  const int64_t limit = request.count_only() ? 0 : std::max<int64_t>(request.limit(), 0);
  const ranges::RangeOptions options{.limit = static_cast<uint64_t>(limit),
                                     .reverse = request.sort_order() == RangeRequest::DESCEND};
  return client.Scan(fiber, SpanOfRequest(request), options, 0, take);
}

}  // namespace

int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const RangeRequest& request) {
  if (!HasRangesFormat(flags)) return RefuseFeature(what, "-w " + flags.form + ": use -w json");
  if (const char* const feature = UnsupportedIn(request)) return RefuseFeature(what, feature);
  return RunRanges(what, flags.client, [&](Fiber& fiber, ranges::Client& client) {
    size_t count = 0;
    absl::Status status = ReadPages(fiber, client, request, [&](const ranges::Rows& page) {
      count += page.rows.size();
      if (!request.count_only()) PrintRows(flags, page.read_stamp, page.rows);
    });
    if (status.ok() && request.count_only()) WriteOutput(absl::StrCat(count, "\n"));
    return status;
  });
}

int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::PutRequest& request) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = request;
  return RunInPartitions(what, flags, txn);
}

int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::DeleteRangeRequest& request) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = request;
  return RunInPartitions(what, flags, txn);
}

int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::TxnRequest& request) {
  if (!HasRangesFormat(flags)) return RefuseFeature(what, "-w " + flags.form + ": use -w json");
  if (!request.compare().empty() || !request.failure().empty())
    return RefuseFeature(what, "etcd's comparisons: use lockstep txn begin");
  std::vector<ranges::Write> writes;
  for (const etcdserverpb::RequestOp& op : request.success()) {
    if (const char* const feature = UnsupportedIn(op)) return RefuseFeature(what, feature);
    writes.push_back(WriteOf(op));
  }
  return RunWrites(what, flags, writes);
}

}  // namespace lockstep::cli
