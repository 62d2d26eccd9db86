// Answers as `etcdctl -w json` prints them: Go's names, bytes as base64, zeros left out or not as
// there. Scripts read this.
#ifndef LOCKSTEP_CLI_ETCDCTL_ANSWER_JSON_H_
#define LOCKSTEP_CLI_ETCDCTL_ANSWER_JSON_H_

#include <string>

#include "kv/proto/rpc.pb.h"  // lint: allow(heavy) the overloads below are chosen by these types

namespace lockstep::cli {

std::string JsonOf(const etcdserverpb::RangeResponse& response);
std::string JsonOf(const etcdserverpb::PutResponse& response);
std::string JsonOf(const etcdserverpb::DeleteRangeResponse& response);
std::string JsonOf(const etcdserverpb::TxnResponse& response);
std::string JsonOf(const etcdserverpb::WatchResponse& response);
std::string JsonOf(const etcdserverpb::LeaseGrantResponse& response);
std::string JsonOf(const etcdserverpb::LeaseKeepAliveResponse& response);
std::string JsonOf(const etcdserverpb::LeaseTimeToLiveResponse& response);
std::string JsonOf(const etcdserverpb::LeaseLeasesResponse& response);
std::string JsonOf(const etcdserverpb::MemberAddResponse& response);
std::string JsonOf(const etcdserverpb::MemberRemoveResponse& response);
std::string JsonOf(const etcdserverpb::MemberUpdateResponse& response);
std::string JsonOf(const etcdserverpb::MemberPromoteResponse& response);
std::string JsonOf(const etcdserverpb::MemberListResponse& response);
std::string JsonOf(const etcdserverpb::AlarmResponse& response);
std::string JsonOf(const etcdserverpb::StatusResponse& response);
std::string JsonOf(const etcdserverpb::HashKVResponse& response);
std::string JsonOf(const etcdserverpb::DowngradeResponse& response);
std::string JsonOf(const etcdserverpb::AuthStatusResponse& response);
std::string JsonOf(const etcdserverpb::AuthUserGetResponse& response);
std::string JsonOf(const etcdserverpb::AuthUserListResponse& response);
std::string JsonOf(const etcdserverpb::AuthRoleGetResponse& response);
std::string JsonOf(const etcdserverpb::AuthRoleListResponse& response);

// As `lockstep kv` prints the first four: with complete headers, and with protobuf's names in a
// transaction.
template <typename Response>
std::string KvJsonOf(const Response& response);

std::string JsonOfHeader(const etcdserverpb::ResponseHeader& header);
// Of answers that have nothing else.
template <typename Response>
std::string JsonOf(const Response& response) {
  return response.has_header() ? "{\"header\":" + JsonOfHeader(response.header()) + "}" : "{}";
}

// A string in quotation marks.
std::string JsonOfText(const std::string& text);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_ANSWER_JSON_H_
