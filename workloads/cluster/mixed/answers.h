// Answers of the cluster and of the model, in a form that can be compared.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_ANSWERS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_ANSWERS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "framework/base/check.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"
#include "kv/state/command.h"
#include "workloads/kv/kv_model.h"

namespace lockstep::mixed {

namespace pb = etcdserverpb;
using kv::AuthOp;
using kv::CommandKind;
using Answer = kv::ModelAnswer;
using Message = google::protobuf::MessageLite;

// As a key it is the first one, and as the end of a range it means "no end".
inline const std::string kZeroKey(1, '\0');

template <typename Type>
Type Parse(std::string_view bytes) {
  Type message;
  CHECK(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
      << "malformed " << message.GetTypeName();
  return message;
}

inline Answer Ok(const Message& response) { return {0, response.SerializeAsString()}; }
inline Answer Refuse(const kv::Refusal& refusal) {
  return {static_cast<int>(refusal.code), std::string(refusal.text)};
}
// Decodes a result of the state machine. REQUIRES: it is not empty.
inline Answer FromOutcome(std::string_view bytes) {
  return {bytes.front(), std::string(bytes.substr(1))};
}

pb::ResponseHeader HeaderOf(const Answer& answer);
inline int64_t RevisionOf(const Answer& answer) { return HeaderOf(answer).revision(); }
// Keeps only the header of a response.
Answer HeaderOnly(const Answer& answer);
// Of the header, only the revision counts, and only if `expected` has one.
bool Matches(const Answer& expected, const Answer& actual);
bool IsAuthRefusal(const Answer& answer);
std::string Show(const Answer& answer);
std::string ShowBytes(std::string_view bytes);

bool InRange(const std::string& key, const std::string& begin, const std::string& end);
pb::RangeRequest RangeOf(const std::string& key, const std::string& end = "");
// REQUIRES: the prefix ends with an ASCII character.
pb::RangeRequest PrefixRange(const std::string& prefix);
// A command or a query, depending on `op`.
std::string AuthCommand(AuthOp op, const Message& request);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_ANSWERS_H_
