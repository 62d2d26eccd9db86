#include "cli/etcdctl/answer_json.h"

#include <boost/json.hpp>
#include <type_traits>
#include <utility>

#include "absl/strings/escaping.h"

namespace lockstep::cli {
namespace {

using boost::json::array;
using boost::json::object;

// Go's `omitempty`.
template <typename Number>
void AddNumber(object& json, const char* name, Number value) {
  if (value != Number()) json[name] = value;
}
void AddText(object& json, const char* name, const std::string& text) {
  if (!text.empty()) json[name] = text;
}
void AddBytes(object& json, const char* name, const std::string& bytes) {
  if (!bytes.empty()) json[name] = absl::Base64Escape(bytes);
}
void AddArray(object& json, const char* name, array values) {
  if (!values.empty()) json[name] = std::move(values);
}

object ToJson(const etcdserverpb::ResponseHeader& header) {
  object json;
  AddNumber(json, "cluster_id", header.cluster_id());
  AddNumber(json, "member_id", header.member_id());
  AddNumber(json, "revision", header.revision());
  AddNumber(json, "raft_term", header.raft_term());
  return json;
}

// With its header, if the server sent one.
template <typename Response>
object Begin(const Response& response) {
  object json;
  if (response.has_header()) json["header"] = ToJson(response.header());
  return json;
}

object ToJson(const mvccpb::KeyValue& kv) {
  object json;
  AddBytes(json, "key", kv.key());
  AddNumber(json, "create_revision", kv.create_revision());
  AddNumber(json, "mod_revision", kv.mod_revision());
  AddNumber(json, "version", kv.version());
  AddBytes(json, "value", kv.value());
  AddNumber(json, "lease", kv.lease());
  return json;
}

object ToJson(const mvccpb::Event& event) {
  object json;
  AddNumber(json, "type", static_cast<int>(event.type()));
  if (event.has_kv()) json["kv"] = ToJson(event.kv());
  if (event.has_prev_kv()) json["prev_kv"] = ToJson(event.prev_kv());
  return json;
}

object ToJson(const etcdserverpb::Member& member) {
  object json;
  AddNumber(json, "ID", member.id());
  AddText(json, "name", member.name());
  AddArray(json, "peerURLs", array(member.peerurls().begin(), member.peerurls().end()));
  AddArray(json, "clientURLs", array(member.clienturls().begin(), member.clienturls().end()));
  AddNumber(json, "isLearner", member.islearner());
  return json;
}

object ToJson(const authpb::Permission& permission) {
  object json;
  AddNumber(json, "permType", static_cast<int>(permission.permtype()));
  AddBytes(json, "key", permission.key());
  AddBytes(json, "range_end", permission.range_end());
  return json;
}

object ToJson(const etcdserverpb::ResponseOp& op);
object ToJson(const etcdserverpb::TxnResponse& response);

template <typename Messages>
array ToArray(const Messages& messages) {
  array json;
  for (const auto& message : messages) json.push_back(ToJson(message));
  return json;
}

object ToJson(const etcdserverpb::RangeResponse& response) {
  object json = Begin(response);
  AddArray(json, "kvs", ToArray(response.kvs()));
  AddNumber(json, "more", response.more());
  AddNumber(json, "count", response.count());
  return json;
}

object ToJson(const etcdserverpb::PutResponse& response) {
  object json = Begin(response);
  if (response.has_prev_kv()) json["prev_kv"] = ToJson(response.prev_kv());
  return json;
}

object ToJson(const etcdserverpb::DeleteRangeResponse& response) {
  object json = Begin(response);
  AddNumber(json, "deleted", response.deleted());
  AddArray(json, "prev_kvs", ToArray(response.prev_kvs()));
  return json;
}

object ToJson(const etcdserverpb::ResponseOp& op) {
  object json;
  if (op.has_response_range()) json["ResponseRange"] = ToJson(op.response_range());
  if (op.has_response_put()) json["ResponsePut"] = ToJson(op.response_put());
  if (op.has_response_delete_range()) {
    json["ResponseDeleteRange"] = ToJson(op.response_delete_range());
  }
  if (op.has_response_txn()) json["ResponseTxn"] = ToJson(op.response_txn());
  return {{"Response", std::move(json)}};
}

object ToJson(const etcdserverpb::TxnResponse& response) {
  object json = Begin(response);
  AddNumber(json, "succeeded", response.succeeded());
  AddArray(json, "responses", ToArray(response.responses()));
  return json;
}

template <typename Response>
std::string WithMembers(const Response& response) {
  object json = Begin(response);
  AddArray(json, "members", ToArray(response.members()));
  return boost::json::serialize(json);
}

template <typename Response>
object ToKvJson(const Response& response) {
  const etcdserverpb::ResponseHeader& header = response.header();
  object json;
  json["header"] = object{{"cluster_id", header.cluster_id()},
                          {"member_id", header.member_id()},
                          {"revision", header.revision()},
                          {"raft_term", header.raft_term()}};
  if constexpr (std::is_same_v<Response, etcdserverpb::TxnResponse>) {
    json["succeeded"] = response.succeeded();
    array responses;
    for (const etcdserverpb::ResponseOp& op : response.responses()) {
      object one;
      if (op.has_response_range()) one["response_range"] = ToKvJson(op.response_range());
      if (op.has_response_put()) one["response_put"] = ToKvJson(op.response_put());
      if (op.has_response_delete_range()) {
        one["response_delete_range"] = ToKvJson(op.response_delete_range());
      }
      if (op.has_response_txn()) one["response_txn"] = ToKvJson(op.response_txn());
      responses.push_back(std::move(one));
    }
    AddArray(json, "responses", std::move(responses));
  } else {
    for (auto& field : ToJson(response)) json.emplace(field.key(), std::move(field.value()));
  }
  return json;
}

}  // namespace

template <typename Response>
std::string KvJsonOf(const Response& response) {
  return boost::json::serialize(ToKvJson(response));
}
template std::string KvJsonOf(const etcdserverpb::RangeResponse&);
template std::string KvJsonOf(const etcdserverpb::PutResponse&);
template std::string KvJsonOf(const etcdserverpb::DeleteRangeResponse&);
template std::string KvJsonOf(const etcdserverpb::TxnResponse&);

std::string JsonOfHeader(const etcdserverpb::ResponseHeader& header) {
  return boost::json::serialize(ToJson(header));
}

std::string JsonOfText(const std::string& text) {
  return boost::json::serialize(boost::json::value(text));
}

std::string JsonOf(const etcdserverpb::RangeResponse& response) {
  return boost::json::serialize(ToJson(response));
}
std::string JsonOf(const etcdserverpb::PutResponse& response) {
  return boost::json::serialize(ToJson(response));
}
std::string JsonOf(const etcdserverpb::DeleteRangeResponse& response) {
  return boost::json::serialize(ToJson(response));
}
std::string JsonOf(const etcdserverpb::TxnResponse& response) {
  return boost::json::serialize(ToJson(response));
}

std::string JsonOf(const etcdserverpb::WatchResponse& response) {
  return boost::json::serialize(object{{"Header", ToJson(response.header())},
                                       {"Events", ToArray(response.events())},
                                       {"CompactRevision", response.compact_revision()},
                                       {"Canceled", response.canceled()},
                                       {"Created", response.created()}});
}

// Of leases, what the header has stands beside the rest.
std::string JsonOf(const etcdserverpb::LeaseGrantResponse& response) {
  object json = ToJson(response.header());
  json["ID"] = response.id();
  json["TTL"] = response.ttl();
  json["Error"] = response.error();
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::LeaseKeepAliveResponse& response) {
  object json = ToJson(response.header());
  json["ID"] = response.id();
  json["TTL"] = response.ttl();
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::LeaseTimeToLiveResponse& response) {
  object json = ToJson(response.header());
  json["id"] = response.id();
  json["ttl"] = response.ttl();
  json["granted-ttl"] = response.grantedttl();
  array keys;
  for (const std::string& key : response.keys()) keys.emplace_back(absl::Base64Escape(key));
  json["keys"] = nullptr;
  if (!keys.empty()) json["keys"] = std::move(keys);
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::LeaseLeasesResponse& response) {
  object json = ToJson(response.header());
  array leases;
  for (const auto& lease : response.leases()) leases.push_back(object{{"id", lease.id()}});
  json["leases"] = std::move(leases);
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::MemberAddResponse& response) {
  object json = Begin(response);
  if (response.has_member()) json["member"] = ToJson(response.member());
  AddArray(json, "members", ToArray(response.members()));
  return boost::json::serialize(json);
}
std::string JsonOf(const etcdserverpb::MemberRemoveResponse& response) {
  return WithMembers(response);
}
std::string JsonOf(const etcdserverpb::MemberUpdateResponse& response) {
  return WithMembers(response);
}
std::string JsonOf(const etcdserverpb::MemberPromoteResponse& response) {
  return WithMembers(response);
}
std::string JsonOf(const etcdserverpb::MemberListResponse& response) {
  return WithMembers(response);
}

std::string JsonOf(const etcdserverpb::AlarmResponse& response) {
  object json = Begin(response);
  array alarms;
  for (const auto& alarm : response.alarms()) {
    object one;
    AddNumber(one, "memberID", alarm.memberid());
    AddNumber(one, "alarm", static_cast<int>(alarm.alarm()));
    alarms.push_back(std::move(one));
  }
  AddArray(json, "alarms", std::move(alarms));
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::StatusResponse& response) {
  object json = Begin(response);
  AddText(json, "version", response.version());
  AddNumber(json, "dbSize", response.dbsize());
  AddNumber(json, "leader", response.leader());
  AddNumber(json, "raftIndex", response.raftindex());
  AddNumber(json, "raftTerm", response.raftterm());
  AddNumber(json, "raftAppliedIndex", response.raftappliedindex());
  AddArray(json, "errors", array(response.errors().begin(), response.errors().end()));
  AddNumber(json, "dbSizeInUse", response.dbsizeinuse());
  AddNumber(json, "isLearner", response.islearner());
  AddText(json, "storageVersion", response.storageversion());
  AddNumber(json, "dbSizeQuota", response.dbsizequota());
  if (response.has_downgradeinfo()) {
    object downgrade;
    AddNumber(downgrade, "enabled", response.downgradeinfo().enabled());
    AddText(downgrade, "targetVersion", response.downgradeinfo().targetversion());
    json["downgradeInfo"] = std::move(downgrade);
  }
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::HashKVResponse& response) {
  object json = Begin(response);
  AddNumber(json, "hash", response.hash());
  AddNumber(json, "compact_revision", response.compact_revision());
  AddNumber(json, "hash_revision", response.hash_revision());
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::DowngradeResponse& response) {
  object json = Begin(response);
  AddText(json, "version", response.version());
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::AuthStatusResponse& response) {
  object json = Begin(response);
  AddNumber(json, "enabled", response.enabled());
  AddNumber(json, "authRevision", response.authrevision());
  return boost::json::serialize(json);
}

std::string JsonOf(const etcdserverpb::AuthUserGetResponse& response) {
  object json = Begin(response);
  AddArray(json, "roles", array(response.roles().begin(), response.roles().end()));
  return boost::json::serialize(json);
}
std::string JsonOf(const etcdserverpb::AuthUserListResponse& response) {
  object json = Begin(response);
  AddArray(json, "users", array(response.users().begin(), response.users().end()));
  return boost::json::serialize(json);
}
std::string JsonOf(const etcdserverpb::AuthRoleGetResponse& response) {
  object json = Begin(response);
  AddArray(json, "perm", ToArray(response.perm()));
  return boost::json::serialize(json);
}
std::string JsonOf(const etcdserverpb::AuthRoleListResponse& response) {
  object json = Begin(response);
  AddArray(json, "roles", array(response.roles().begin(), response.roles().end()));
  return boost::json::serialize(json);
}

}  // namespace lockstep::cli
