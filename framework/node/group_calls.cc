#include "framework/node/group_calls.h"

#include <algorithm>
#include <typeinfo>
#include <utility>

#include "absl/strings/numbers.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "framework/node/group_service.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/postponement.h"

namespace lockstep::replica {

MonoTime QuorumDeadline(Fiber& fiber, const edge::GrpcRequest& request) {
  // A request without a deadline of its own does not wait for ever.
  constexpr Duration kLongest = Seconds(7);
  const auto asked = request.metadata.Find(edge::kQuorumTimeoutHeader);
  const Duration timeout = asked ? edge::ParseGrpcTimeout(*asked).value_or(kLongest) : kLongest;
  return std::min(request.deadline, fiber.now() + std::min(timeout, kLongest));
}

absl::StatusOr<std::optional<CallKey>> KeyOfCall(const edge::GrpcRequest& request) {
  const auto given = request.metadata.Find(edge::kIdempotencyKeyHeader);
  if (!given) return std::nullopt;
  CallKey key{std::string(*given)};
  RETURN_IF_ERROR(edge::CheckIdempotencyKey(key.key));
  if (const auto text = request.metadata.Find(edge::kSequenceHeader)) {
    int64_t sequence = 0;
    if (!absl::SimpleAtoi(*text, &sequence) || sequence < 0) {
      return absl::InvalidArgumentError("session-sequence is not a number from 0 to 2^63 - 1");
    }
    key.sequence = sequence;
  }
  return key;
}

absl::StatusOr<std::string> ProposeWithKey(Fiber& fiber, GroupClient& client,
                                           const std::optional<CallKey>& key,
                                           std::string_view command, std::string_view retry_prefix,
                                           MonoTime deadline) {
  // A subclass may check, change or fake commands in Propose, which Ask would bypass.
  if (!key && typeid(client) != typeid(GroupClient))
    return client.Propose(fiber, std::string(command), deadline);
  PublicId& id = GroupModules::DirectoryOf(client).public_id();
  const PublicId::RunningWrite write(id);
  RETURN_IF_ERROR(CheckServesClients(fiber, id, deadline));
  if (!key) {
    return client.Ask(
        fiber, deadline,
        [bytes = std::string(command), deadline](Fiber& serving, Replica& replica) mutable {
          if (replica.agreed_version() < kPostponementVersion)
            return replica.Propose(serving, std::move(bytes), deadline);
          bytes = EncodeKeyedCommand({.key = "", .command = bytes});
          return replica.ProposeKeyed(serving, std::move(bytes), deadline);
        });
  }
  KeyedCommand keyed{key->key, key->sequence, retry_prefix, command};
  if (keyed.opens_session()) keyed.command = {};
  return client.Ask(
      fiber, deadline,
      [bytes = EncodeKeyedCommand(keyed), deadline](Fiber& serving, Replica& replica) mutable {
        return replica.ProposeKeyed(serving, std::move(bytes), deadline);
      });
}

absl::StatusOr<std::string> ProposeForCall(Fiber& fiber, const edge::GrpcRequest& request,
                                           GroupClient& client, std::string_view command,
                                           std::string_view retry_prefix) {
  ASSIGN_OR_RETURN(const std::optional<CallKey> key, KeyOfCall(request));
  return ProposeWithKey(fiber, client, key, command, retry_prefix, QuorumDeadline(fiber, request));
}

absl::StatusOr<std::optional<Duration>> StalenessOfCall(const edge::GrpcRequest& request) {
  ASSIGN_OR_RETURN(const Duration staleness, MaxStaleness(request));
  if (staleness == Duration(0) && request.metadata.Find("consistency") == "serializable")
    return std::nullopt;
  return staleness;
}

absl::Status CatchUpForCall(Fiber& fiber, const edge::GrpcRequest& request, GroupClient& client) {
  RETURN_IF_ERROR(AwaitFirstState(fiber, client, QuorumDeadline(fiber, request)));
  ASSIGN_OR_RETURN(const std::optional<Duration> staleness, StalenessOfCall(request));
  if (!staleness) return absl::OkStatus();
  return client.CatchUp(fiber, QuorumDeadline(fiber, request), *staleness);
}

edge::GrpcStatus Respond(absl::StatusOr<std::string> result, std::string* response) {
  if (!result.ok()) return edge::GrpcStatus::Of(result.status());
  *response = *std::move(result);
  return {};
}

}  // namespace lockstep::replica
