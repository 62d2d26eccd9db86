// Leases in the model of the key-value store.
#include <algorithm>

#include "workloads/kv/kv_model.h"

namespace lockstep::kv {
namespace {

template <typename Response>
ModelAnswer AnswerAt(int64_t revision, Response response) {
  response.mutable_header()->set_revision(revision);
  return {0, response.SerializeAsString()};
}

ModelAnswer NoSuchLease() { return {5, "etcdserver: requested lease not found"}; }

}  // namespace

std::vector<std::string> KvModel::KeysOf(int64_t lease) const {
  const std::string zero(1, '\0');
  std::vector<std::string> keys;
  for (const mvccpb::KeyValue* kv : Find(zero, zero, revision_)) {
    if (kv->lease() == lease) keys.push_back(kv->key());
  }
  return keys;
}

std::map<int64_t, int64_t> KvModel::LeaseTtls() const {
  std::map<int64_t, int64_t> ttls;
  for (const auto& [id, lease] : leases_) ttls[id] = lease.ttl;
  return ttls;
}

int64_t KvModel::EndLease(int64_t lease) {
  const std::vector<std::string> keys = KeysOf(lease);
  Session session{revision_};
  for (const std::string& key : keys) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(key);
    etcdserverpb::DeleteRangeResponse ignored;
    RunDelete(request, session, ignored);
  }
  revision_ = session.now();
  leases_.erase(lease);
  return static_cast<int64_t>(keys.size());
}

ModelAnswer KvModel::LeaseGrant(const etcdserverpb::LeaseGrantRequest& request) {
  if (!leases_.insert({request.id(), {request.ttl(), std::nullopt}}).second) {
    return {9, "etcdserver: lease already exists"};
  }
  etcdserverpb::LeaseGrantResponse response;
  response.set_id(request.id());
  response.set_ttl(request.ttl());
  return AnswerAt(revision_, response);
}

ModelAnswer KvModel::LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request) {
  if (leases_.count(request.id()) == 0) return NoSuchLease();
  EndLease(request.id());
  return AnswerAt(revision_, etcdserverpb::LeaseRevokeResponse());
}

ModelAnswer KvModel::LeaseRenew(const internal::LeaseRenewRequest& request) {
  internal::LeaseRenewResponse response;
  for (const int64_t id : request.ids()) {
    const auto found = leases_.find(id);
    response.add_ttls(found == leases_.end() ? 0 : found->second.ttl);
    if (found != leases_.end()) found->second = {found->second.ttl, std::nullopt};
  }
  return AnswerAt(revision_, response);
}

ModelAnswer KvModel::LeaseTick(const internal::LeaseTick& tick, int64_t ended_keys_max) {
  if (tick.from() != lease_time_) return {};
  lease_time_ = tick.to();
  std::vector<std::pair<int64_t, int64_t>> due;
  for (auto& [id, lease] : leases_) {
    if (!lease.from) {
      lease.from = tick.until();
      const int64_t grace_end = margin_end_ + std::min<int64_t>(lease.ttl, 150) * 1000;
      lease.extension = std::max<int64_t>(0, grace_end - lease.end());
    }
    if (tick.grace_margin() > 0) {
      const int64_t grace = std::min<int64_t>(lease.ttl, 150) * 1000 + tick.grace_margin();
      const int64_t missing = std::max<int64_t>(0, lease_time_ + grace - lease.end());
      lease.extension = std::min(lease.extension + missing, grace);
    }
    if (lease.end() <= lease_time_) due.emplace_back(lease.end(), id);
  }
  if (tick.grace_margin() > 0) margin_end_ = lease_time_ + tick.grace_margin();
  std::sort(due.begin(), due.end());
  int64_t work = 0;
  for (const auto& [end, id] : due) {
    if (work >= ended_keys_max) break;
    work += std::max<int64_t>(1, EndLease(id));
  }
  return tick.grace_margin() > 0 ? AnswerAt(revision_, internal::LeaseTickResponse())
                                 : ModelAnswer();
}

ModelAnswer KvModel::LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveRequest& request) const {
  etcdserverpb::LeaseTimeToLiveResponse response;
  response.set_id(request.id());
  response.set_ttl(-1);
  const auto found = leases_.find(request.id());
  if (found == leases_.end()) return AnswerAt(revision_, response);
  const Lease& lease = found->second;
  const int64_t left = lease.from ? (lease.end() - lease_time_) / 1000 : lease.ttl;
  response.set_ttl(std::clamp<int64_t>(left, 0, lease.ttl));
  response.set_grantedttl(lease.ttl);
  if (request.keys()) {
    for (const std::string& key : KeysOf(request.id())) response.add_keys(key);
  }
  return AnswerAt(revision_, response);
}

}  // namespace lockstep::kv
