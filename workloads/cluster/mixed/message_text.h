// Requests and answers of the KV in words, for reports.
//
// `method` ends with the name of an rpc or a command, as in "/etcdserverpb.KV/Put" or "Put". The
// bytes of an unknown method are shown as they are.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MESSAGE_TEXT_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MESSAGE_TEXT_H_

#include <string>
#include <string_view>
#include <vector>

#include "workloads/cluster/mixed/answers.h"

namespace lockstep::mixed {

// Put {key: "k1" value: "a"}
std::string ShowRequest(std::string_view method, std::string_view request);
std::string ShowAnswer(std::string_view method, const Answer& answer);
// Only the fields that differ.
std::string ShowWrongAnswer(std::string_view method, const Answer& actual, const Answer& expected);

// Each key with its range end, at any depth, and each lease as the key "lease ID".
std::vector<pb::RangeRequest> RangesOf(std::string_view method, std::string_view request);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MESSAGE_TEXT_H_
