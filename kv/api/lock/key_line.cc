#include "kv/api/lock/key_line.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/runtime/timeline.h"
#include "kv/api/errors.h"
#include "kv/state/request_checks.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using etcdserverpb::RangeRequest;

// In seconds; etcd's for whoever comes without a lease.
constexpr int64_t kOwnLeaseTtl = 60;
// How long a place that is given up may take to go; its lease ends it anyway.
constexpr Duration kGiveUpTimeout = Seconds(10);

constexpr Refusal kSessionExpired{GrpcCode::kUnknown, "mutex: session is expired"};

std::string PrefixOf(const std::string& name) { return name + "/"; }

// As Go's %x, with which etcd's clients name the same key.
std::string SignedHex(int64_t number) {
  const auto bits = static_cast<uint64_t>(number);
  return absl::StrCat(number < 0 ? "-" : "", absl::Hex(number < 0 ? 0 - bits : bits));
}

// The first key after those that begin with the prefix, which ends with '/'.
std::string PrefixEnd(std::string prefix) {
  ++prefix.back();
  return prefix;
}

// Of the keys of the line, the first or the last by creation.
RangeRequest InLine(const std::string& name, RangeRequest::SortOrder order) {
  RangeRequest range;
  range.set_key(PrefixOf(name));
  range.set_range_end(PrefixEnd(PrefixOf(name)));
  range.set_limit(1);
  range.set_sort_order(order);
  range.set_sort_target(RangeRequest::CREATE);
  return range;
}

}  // namespace

GrpcStatus NextEvents(Fiber& fiber, LocalWatch& watch, MonoTime deadline,
                      etcdserverpb::WatchResponse* response) {
  while (auto next = watch.Next(fiber, deadline)) {
    if (next->events_size() == 0 && !next->canceled()) continue;
    // (The next watch would be refused, too.)
    const bool is_refused = next->cancel_reason().find(kTooManyRequests.text) != std::string::npos;
    if (is_refused) return ToGrpcStatus(kTooManyRequests);
    *response = *std::move(next);
    return {};
  }
  return ToGrpcStatus(kTimedOut);
}

etcdserverpb::Compare IsStill(const std::string& key, int64_t created) {
  etcdserverpb::Compare compare;
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::CREATE);
  compare.set_create_revision(created);
  return compare;
}

// Gives the place up unless its turn has come.
class KeyLine::Waiting final {
 public:
  Waiting(KeyLine& line, const Place& place) : line_(line), place_(place) {}
  ~Waiting() {
    if (!has_turn_) line_.GiveUp(place_);
  }
  void Done() { has_turn_ = true; }

 private:
  KeyLine& line_;
  const Place& place_;
  bool has_turn_ = false;
};

GrpcStatus KeyLine::Txn(const Call& call, const etcdserverpb::TxnRequest& txn,
                        etcdserverpb::TxnResponse* response) {
  const std::string request = txn.SerializeAsString();
  GrpcStatus admitted = user_quota_.Admit(call, CommandKind::kTxn, request, PutCost(txn));
  if (!admitted.ok()) return admitted;
  const Reply reply = caller_.Propose(call, CommandKind::kTxn, request);
  if (!reply.ok()) return reply.status();
  if (!Parse(reply.response(), *response)) return ToGrpcStatus(kMalformed);
  caller_.FillHeader(call.fiber, *response->mutable_header());
  return {};
}

GrpcStatus KeyLine::Range(const Call& call, const RangeRequest& range,
                          etcdserverpb::RangeResponse* response) {
  const MonoTime deadline = caller_.Deadline(call);
  GrpcStatus caught_up = caller_.CatchUp(call.fiber, deadline);
  if (!caught_up.ok()) return caught_up;
  const Reply reply = caller_.Query(call, CommandKind::kRange, range.SerializeAsString(), deadline);
  if (!reply.ok()) return reply.status();
  if (!Parse(reply.response(), *response)) return ToGrpcStatus(kMalformed);
  caller_.FillHeader(call.fiber, *response->mutable_header());
  return {};
}

GrpcStatus KeyLine::Join(const Call& call, const std::string& name, int64_t lease,
                         const std::string& value, Place* place) {
  if (lease == 0) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(kOwnLeaseTtl);
    etcdserverpb::LeaseGrantResponse granted;
    GrpcStatus status = leases_.Grant(call, std::move(grant), &granted);
    if (!status.ok()) return status;
    lease = granted.id();
  }
  place->lease = lease;
  place->key = PrefixOf(name) + SignedHex(lease);
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = IsStill(place->key, 0);
  auto& put = *txn.add_success()->mutable_request_put();
  put.set_key(place->key);
  put.set_value(value);
  put.set_lease(lease);
  txn.add_failure()->mutable_request_range()->set_key(place->key);
  etcdserverpb::TxnResponse response;
  GrpcStatus joined = Txn(call, txn, &response);
  if (!joined.ok()) return joined;
  place->header = response.header();
  place->created = response.header().revision();
  if (response.succeeded()) return {};
  const auto& known = response.responses(0).response_range().kvs(0);
  place->created = known.create_revision();
  if (known.value() != value) place->value = known.value();
  return {};
}

GrpcStatus KeyLine::AwaitTurn(const Call& call, const std::string& name, const Place& place) {
  runtime::NoteKeys(call.fiber, name);
  const runtime::StageTimer queued(call.fiber, runtime::Stage::kWait);
  Waiting waiting(*this, place);
  RangeRequest before = InLine(name, RangeRequest::DESCEND);
  before.set_max_create_revision(place.created - 1);
  bool may_be_deleted = false;
  while (place.created > 1) {
    etcdserverpb::RangeResponse found;
    GrpcStatus read = Range(call, before, &found);
    if (!read.ok()) return read;
    // Any later write may have deleted this key together with those before it.
    may_be_deleted |= found.header().revision() != place.header.revision();
    if (found.kvs().empty()) break;
    may_be_deleted = true;
    etcdserverpb::WatchCreateRequest watch;
    watch.set_key(found.kvs(0).key());
    watch.set_start_revision(found.header().revision() + 1);
    watch.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
    LocalWatch deletion(hub_, watch);
    etcdserverpb::WatchResponse ignored;
    GrpcStatus heard = NextEvents(call.fiber, deletion, call.request.deadline, &ignored);
    if (!heard.ok()) return heard;
  }
  if (may_be_deleted) {
    RangeRequest own;
    own.set_key(place.key);
    etcdserverpb::RangeResponse found;
    GrpcStatus read = Range(call, own, &found);
    if (!read.ok()) return read;
    if (found.kvs().empty() || found.kvs(0).create_revision() != place.created) {
      return ToGrpcStatus(kSessionExpired);
    }
  }
  waiting.Done();
  return {};
}

GrpcStatus KeyLine::Owner(const Call& call, const std::string& name,
                          std::optional<mvccpb::KeyValue>* owner,
                          etcdserverpb::ResponseHeader* header) {
  etcdserverpb::RangeResponse found;
  GrpcStatus read = Range(call, InLine(name, RangeRequest::ASCEND), &found);
  if (!read.ok()) return read;
  *header = found.header();
  if (!found.kvs().empty()) *owner = found.kvs(0);
  return {};
}

void KeyLine::GiveUp(const Place& place) {
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = IsStill(place.key, place.created);
  txn.add_success()->mutable_request_delete_range()->set_key(place.key);
  leaving_.Spawn("lock.give_up", [this, command = txn.SerializeAsString()](Fiber& fiber) {
    static_cast<void>(
        caller_.ProposeAsMember(fiber, CommandKind::kTxn, command, fiber.now() + kGiveUpTimeout));
  });
}

}  // namespace lockstep::kv
