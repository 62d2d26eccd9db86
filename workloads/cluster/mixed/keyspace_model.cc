#include "workloads/cluster/mixed/keyspace_model.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "workloads/kv/kv_workload.h"

namespace lockstep::mixed {
namespace {

constexpr auto kRead = authpb::Permission::READ;
constexpr auto kWrite = authpb::Permission::WRITE;

std::optional<pb::RequestOp> AsRequestOp(CommandKind kind, std::string_view body) {
  pb::RequestOp op;
  if (kind == CommandKind::kRange) {
    *op.mutable_request_range() = Parse<pb::RangeRequest>(body);
  } else if (kind == CommandKind::kPut) {
    *op.mutable_request_put() = Parse<pb::PutRequest>(body);
  } else if (kind == CommandKind::kDeleteRange) {
    *op.mutable_request_delete_range() = Parse<pb::DeleteRangeRequest>(body);
  } else if (kind == CommandKind::kTxn) {
    *op.mutable_request_txn() = Parse<pb::TxnRequest>(body);
  } else {
    return std::nullopt;
  }
  return op;
}

bool WorksWhileCorrupt(CommandKind kind) {
  using enum CommandKind;
  return kind == kAuth || kind == kAuthFacts || kind == kAlarm || kind == kAlarms ||
         kind == kHashKv;
}

}  // namespace

bool AnyOp(const pb::RequestOp& op, absl::FunctionRef<bool(const pb::RequestOp&)> test) {
  const auto nested = [&](const pb::RequestOp& one) { return AnyOp(one, test); };
  const pb::TxnRequest& txn = op.request_txn();
  return test(op) || std::any_of(txn.success().begin(), txn.success().end(), nested) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), nested);
}

bool KeyspaceModel::HasAlarm(pb::AlarmType type) const {
  return std::ranges::any_of(alarms_, [&](const auto& alarm) { return alarm.first == type; });
}

std::vector<mvccpb::KeyValue> KeyspaceModel::Rows(const pb::RangeRequest& range) const {
  const auto response = Parse<pb::RangeResponse>(keys_.Range(range).body);
  return {response.kvs().begin(), response.kvs().end()};
}

Answer KeyspaceModel::Apply(const Login& login, std::string_view command) {
  const auto kind = static_cast<CommandKind>(command.front());
  const std::string_view body = command.substr(1);
  const std::optional<pb::RequestOp> op = AsRequestOp(kind, body);
  Answer refusal = op ? kv::KvModel::Validate(*op) : Answer();
  if (refusal.code == 0) refusal = auth_->CheckUser(login);
  if (refusal.code != 0) return refusal;
  const auto is_denied = [&](const pb::RequestOp& one) { return !Permits(login, one); };
  if (!auth_->IsRoot(login) && (op ? AnyOp(*op, is_denied) : !Permits(login, kind, body))) {
    return Refuse(kv::kPermissionDenied);
  }
  if (HasAlarm(pb::CORRUPT) && !WorksWhileCorrupt(kind)) return Refuse(kv::kCorrupt);
  const auto is_put = [](const pb::RequestOp& one) { return one.has_request_put(); };
  if (HasAlarm(pb::NOSPACE) && (op ? AnyOp(*op, is_put) : kind == CommandKind::kLeaseGrant)) {
    return Refuse(kv::kNoSpace);
  }
  return Execute(login, kind, body);
}

bool KeyspaceModel::MayUseLease(const Login& login, authpb::Permission::Type access,
                                int64_t lease) const {
  return lease == 0 || std::ranges::all_of(keys_.KeysOf(lease), [&](const std::string& key) {
           return auth_->May(login, access, key);
         });
}

bool KeyspaceModel::Permits(const Login& login, const pb::RequestOp& op) const {
  const auto may_read = [&](const auto& range) {
    return auth_->May(login, kRead, range.key(), range.range_end());
  };
  if (op.has_request_range()) return may_read(op.request_range());
  if (op.has_request_put()) {
    const pb::PutRequest& put = op.request_put();
    return auth_->May(login, kWrite, put.key()) && MayUseLease(login, kWrite, put.lease()) &&
           (!put.prev_kv() || auth_->May(login, kRead, put.key()));
  }
  if (op.has_request_delete_range()) {
    const pb::DeleteRangeRequest& range = op.request_delete_range();
    return auth_->May(login, kWrite, range.key(), range.range_end()) &&
           (!range.prev_kv() || may_read(range));
  }
  const auto& compares = op.request_txn().compare();
  return std::all_of(compares.begin(), compares.end(), may_read);
}

bool KeyspaceModel::Permits(const Login& login, CommandKind kind, std::string_view body) const {
  switch (kind) {
    case CommandKind::kLeaseGrant:
    case CommandKind::kAlarms:
    case CommandKind::kAuthFacts:
      return true;
    case CommandKind::kAdvanceRevision:
      return auth_->May(login, kWrite, kZeroKey, kZeroKey);
    case CommandKind::kLeaseRevoke:
      return MayUseLease(login, kWrite, Parse<pb::LeaseRevokeRequest>(body).id());
    case CommandKind::kLeaseTimeToLive: {
      const auto request = Parse<pb::LeaseTimeToLiveRequest>(body);
      return !request.keys() || MayUseLease(login, kRead, request.id());
    }
    case CommandKind::kLeases:
      return std::ranges::all_of(keys_.LeaseTtls(), [&](const auto& lease) {
        return MayUseLease(login, kRead, lease.first);
      });
    default:
      return false;
  }
}

Answer KeyspaceModel::Execute(const Login& login, CommandKind kind, std::string_view body) {
  switch (kind) {
    case CommandKind::kAuth: {
      const auto changed = std::make_shared<AuthModel>(*auth_);
      auth_ = changed;
      return changed->Change(static_cast<AuthOp>(body.front()), body.substr(1));
    }
    case CommandKind::kAuthFacts:
      return auth_->Query(login, static_cast<AuthOp>(body.front()), body.substr(1));
    case CommandKind::kAlarm:
    case CommandKind::kAlarms:
      return Alarm(Parse<pb::AlarmRequest>(body));
    case CommandKind::kAdvanceRevision:
      return keys_.Advance(Parse<pb::CompactionRequest>(body));
    case CommandKind::kLeases: {
      pb::LeaseLeasesResponse response;
      for (const auto& [id, ttl] : keys_.LeaseTtls()) response.add_leases()->set_id(id);
      return Ok(response);
    }
    default:
      return kv::Ask(keys_, {.kind = kind, .body = std::string(body)});
  }
}

Answer KeyspaceModel::Alarm(const pb::AlarmRequest& request) {
  const std::pair named(request.alarm(), request.memberid());
  if (request.action() == pb::AlarmRequest::ACTIVATE) alarms_.insert(named);
  pb::AlarmResponse response;
  for (const auto& [type, member] : alarms_) {
    if (request.alarm() != pb::NONE && request.alarm() != type) continue;
    if (request.memberid() != 0 && request.memberid() != member) continue;
    pb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(member);
    alarm.set_alarm(type);
  }
  if (request.action() == pb::AlarmRequest::DEACTIVATE) alarms_.erase(named);
  return Ok(response);
}

}  // namespace lockstep::mixed
