// HubMachine: the hub of synced stores, as a state machine.
//
// Commands and queries are BSON: {c: what, t: the token's hash, body: {...}}; the service makes
// them (hub_service.h). Results are {status: of HTTP, body: {...}}, with errors in the body's
// `error` (docs-memory/sync/protocol.h).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_MACHINE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_MACHINE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/hub/recent_changes.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/sync/protocol.h"
#include "framework/fiber/sync.h"
#include "framework/machine/state_machine.h"

namespace lockstep::docs {

// What a command or a query is made of.
struct HubCall final {
  std::string what;
  std::string token_hash;  // empty: the service vouches for it
  uint64_t salt = 0;       // a push's: the epoch, if there is none yet
  int64_t now_ms = 0;      // a query's: the voters' clocks
  Document body;
  int64_t provisional_ms = 0;  // a query's: how much of `now_ms` may still be undone
  // The claims of a JWT that the service has verified. They stand for the row of a token.
  Document vouched = {};
};
std::string Encode(const HubCall& call);
// With the proposer's quota of a namespace, by which all members trim (space_trimmer.h).
std::string EncodeCommand(const HubCall& call, int64_t space_limit);

struct HubReply final {
  int status = 200;
  Document body;
};
absl::StatusOr<HubReply> DecodeReply(std::string_view bytes);

// A refusal, unless the token has the permission there. `node`: the store that asks; 0: none.
std::optional<HubReply> CheckScope(const Claims& claims, Permission permission,
                                   std::string_view tenant, std::string_view space, uint64_t node);

// Commands:
//   push       PushRequest; a token that may push there
//   commit     HubCommit (hub_commit.h)
//   catalog    see hub_catalog.h; also a query
//   token      {hash: binary, claims: {...}}; by the service, as those that follow
//   revoke     {hash: binary}
//   suspend, reinstate  {hash?: binary}; only once protocol version 8 is agreed
//   policy     {tombstones_ms?, node_ttl_ms?, history_ms?, versions_max?}
//   epoch      {}: the hub was restored from a backup: checkpoints of before mean nothing
//   revision-clock  {at_least_ms}: see RevisionClock::Note. The result: {revision_ms}
//   filter     {tenant, ns, filter}; one that may administer there. The result: {id}
//   erase      {tenant, ns, coll, id}; the same. The result: {seq}
//   schema     {tenant, ns, coll, schema?}; the same. {}: none; nothing: it stays. The result:
//              {schema}
//   erase-user, erase-step, purged: see user_erasure.h; by the service
//   retention  {elapsed_ms}: runs one step. elapsed_ms is the leader's monotonic time since it
//              proposed the previous step
// Queries:
//   pull       PullRequest; a token that may pull there
//   screen     PushRequest; refused if Apply would accept a change outside the token's filters
//   lineage    PullRequest; refused if the hub may lack something that this store has pulled
//   device     PushRequest; 404 if the hub has had no push of this node
//   find, aggregate, put, update, delete: see api_queries.h
//   heads      {tenant, ns, coll, id, as_of?}; one that may read there, as the next two
//   history    {tenant, ns, coll, id}
//   conflicts  {tenant, ns, limit}
//   audit      {tenant, after, limit}; one that may audit
//   push-growth, commit-growth  the body of that command. The result: {growth} (hub_usage.h)
//   claims     what the token is good for
//   policy     the policy; the service vouches, as for all that follow
//   tokens, token-hash: see token_list.h
//   erasure, purge-due: see user_erasure.h
//   version    The result: {version} of the state machine
//   changed    {after, until}: indexes of the log. The result: {scopes}, or {} if it may be any
//   usage      {owner}. The result: {bytes}
//   metadata-usage, metadata-of-COMMAND  as usage and the growths, for CountMetadataBytes
//   jwts       refused while JWTs are suspended
//   stats      HubStats, for metrics
//
// A token is checked where its call is carried out: one that was revoked before is good nowhere.
// What changes something, or is refused to, is in the audit trail of the token's tenant.
// Owned by a replica. Apply and Query suspend inside store calls only; LeaderDuty waits.
class HubMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override;
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override;
  // Proposes retention when something falls due.
  void LeaderDuty(Fiber& fiber, machine::Proposer& proposer) override;
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override;
  uint32_t HighestMachineVersion() const override;
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override;

 private:
  // `store`: the context's, through the command's SpaceTrimmer.
  absl::StatusOr<HubReply> Execute(Fiber& fiber, const HubCall& call,
                                   machine::ApplyContext& context,
                                   machine::StoreTransaction& store);
  absl::StatusOr<HubReply> Push(Fiber& fiber, const HubCall& call, machine::ApplyContext& context,
                                machine::StoreTransaction& store);
  absl::StatusOr<HubReply> ExecuteApi(Fiber& fiber, const HubCall& call,
                                      machine::ApplyContext& context,
                                      machine::StoreTransaction& store);
  absl::StatusOr<HubReply> Retain(Fiber& fiber, const HubCall& call, machine::ApplyContext& context,
                                  machine::StoreTransaction& store);
  absl::StatusOr<std::string> Read(Fiber& fiber, std::string_view request,
                                   const machine::StoreView& view);
  absl::StatusOr<HubReply> Answer(Fiber& fiber, const HubCall& call,
                                  const machine::StoreView& view);
  absl::StatusOr<HubReply> ExecuteErasure(Fiber& fiber, const HubCall& call,
                                          machine::ApplyContext& context);
  absl::StatusOr<HubReply> AnswerService(Fiber& fiber, const HubCall& call,
                                         const machine::StoreView& view);
  void NoteChange(const HubCall& call, const HubReply& reply, uint64_t index);
  void NoteDue(int64_t due_ms);

  RecentChanges recent_;
  // Only for LeaderDuty: when the next of all falls due, as far as this replica knows.
  int64_t due_ms_ = 0;
  fiber::Event sooner_;  // than LeaderDuty believes
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_MACHINE_H_
