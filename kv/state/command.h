// Command and Outcome: the bytes that go into the replicated key-value machine and come out.
//
// A command or query is one byte of CommandKind and a serialized etcdserverpb request. An outcome
// is one byte 0 and the serialized response, or one byte of gRPC code and the text of a refusal.
#ifndef LOCKSTEP_KV_STATE_COMMAND_H_
#define LOCKSTEP_KV_STATE_COMMAND_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
// lint: allow(heavy) clang-tidy confuses a forward declaration with that of gtest
#include "google/protobuf/message_lite.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class ResponseHeader;
}

namespace lockstep::kv {

enum class CommandKind : uint8_t {
  // Commands, for Apply.
  kPut = 1,          // PutRequest
  kDeleteRange = 2,  // DeleteRangeRequest
  kTxn = 3,          // TxnRequest; also a query, if it only reads
  kCompact = 4,      // CompactionRequest
  kSweep = 5,        // nothing; answers one byte if there is more to sweep, nothing if not
  // (6 and 19 were for members, which the framework keeps now.)
  kAlarm = 7,  // AlarmRequest that raises or takes back; answers an AlarmResponse
  // From here on only if the members have agreed on wire::kLeasesAndUsersVersion.
  kLeaseGrant = 8,   // LeaseGrantRequest, with an ID and a TTL that is no less than a second
  kLeaseRevoke = 9,  // LeaseRevokeRequest
  kLeaseRenew = 10,  // LeaseRenewRequest; answers a LeaseRenewResponse
  kLeaseTick = 11,   // LeaseTick; answers LeaseTickResponse
  kAuth = 12,        // auth_requests.h: a change of users, roles, or of whether they count
  kAsUser = 13,      // auth_actor.h: another command, or query, and on whose behalf it is
  kHashReport = 14,  // HashReport: what a member's keys are like (hash_checks.h)
  // Needs protocol version 7. CompactionRequest: the revision and the compaction mark rise to at
  // least its revision, which may be in the future. No key changes.
  kAdvanceRevision = 40,
  kStandbyStep = 41,  // needs protocol version 9; a StandbyStep (standby.proto)
  // Queries.
  kRange = 16,            // RangeRequest
  kHashKv = 17,           // HashKVRequest
  kState = 18,            // nothing; answers a response that is a header alone
  kAlarms = 20,           // AlarmRequest that gets; answers an AlarmResponse
  kChanges = 21,          // a ChangeQuery (change_query.h), for watches
  kLeaseTimeToLive = 22,  // LeaseTimeToLiveRequest
  kLeases = 23,           // nothing; answers a LeaseLeasesResponse
  kAuthFacts = 24,        // auth_requests.h: what is known of users and roles
  // RangeRequest in key order with a limit, for whoever reads on after it; `count` is that of the
  // answer, not of the range.
  kRangePart = 26,
  // LeaseRenewRequest; answers a byte for each lease: 1 if whoever asks may keep it alive, else 0.
  kMayRenew = 27,
  kHashReports = 28,  // nothing; answers HashReports
  kHashPart = 29,     // HashPartRequest; answers a HashPartResponse
  // A kPut or kTxn that whoever asks wants to propose; answers a UserSpace (user_space.h).
  kUserSpace = 30,
  kKeyCount = 32,       // nothing; answers a RangeResponse with the count of all keys
  kStoredBytes = 33,    // stored_bytes.h, for the quota
  kCapped = 34,         // capped_query.h: another query, with a lower limit for its response
  kTimes = 35,          // TimesRequest
  kChangedKeys = 36,    // ChangedKeysRequest
  kServing = 37,        // as kAlarms, but a standby of etcd refuses it
  kStandbyState = 38,   // nothing; answers a StandbyState
  kStandbyDigest = 39,  // StandbyDigestRequest (standby/etcd_copy.h)
};

// Field 1000 with the value 1, which etcd's messages lack. At the end of a kLeaseRevoke, it asks
// whether keys were deleted. From protocol version 9 on, the response then ends with it if so.
inline constexpr std::string_view kDeletedKeysField = "\xc0\x3e\x01";

// etcd's name of the request, for logs and metrics: "Put".
const char* NameOf(CommandKind kind);

std::string EncodeCommand(CommandKind kind, const google::protobuf::MessageLite& request);
std::string EncodeCommand(CommandKind kind, std::string_view serialized_request);

// For a response of 2 GiB or more this is kResponseTooLarge; what the command wrote is written all
// the same, as with etcd. All replicas must agree on that, so the limit stays what it is.
std::string EncodeResponse(const google::protobuf::MessageLite& response);
std::string EncodeResponse(std::string_view serialized_response);
std::string EncodeRefusal(const Refusal& refusal);

// An outcome taken apart; borrows its bytes.
struct Outcome final {
  GrpcCode code = GrpcCode::kOk;
  // The serialized response, or the text of the refusal.
  std::string_view body;

  bool ok() const { return code == GrpcCode::kOk; }
};
absl::StatusOr<Outcome> DecodeOutcome(std::string_view bytes);

// Turns the outcome of a command that succeeded into the serialized response, with `rest` added to
// its header as one field: not every client merges two. (The machine knows the revision; the rest
// is the answering node's.)
void CompleteHeader(std::string& outcome, const etcdserverpb::ResponseHeader& rest);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_COMMAND_H_
