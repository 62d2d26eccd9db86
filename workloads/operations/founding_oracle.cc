#include "workloads/operations/founding_oracle.h"

#include "absl/strings/str_cat.h"
#include "framework/members/envelope.h"
#include "lockstep/module.h"

namespace lockstep::operations {

void FoundingOracle::Attach(replica::NodeOptions& options) {
  options.observer = this;
  AddTask(options, [this, id = options.group](Fiber& fiber, const Group& group, auto&) {
    while (!group.CatchUp(fiber, fiber.now() + Seconds(1)).ok()) fiber.SleepFor(Milliseconds(10));
    Check(id, "a linearizable read");
  });
}

void FoundingOracle::OnApplied(GroupId group, const raft::Entry& entry, std::string_view) {
  using Kind = replica::EnvelopeKind;
  if (entry.kind != raft::EntryKind::kCommand) return;
  const Kind kind = replica::DecodeEnvelope(*entry.payload).value().kind;
  has_applied_agreement_ |= kind == Kind::kAgree;
  if (kind == Kind::kCommand || kind == Kind::kKeyed) Check(group, "a command");
}

void FoundingOracle::Check(GroupId group, const char* request) {
  replica::Shard* const shard = shards_.slot(shards_.ShardOf(group)).shard;
  if (shard == nullptr) return;
  const replica::ReplicaStatus status = shard->group(group)->status();
  if (status.agreed_version == wire::kProtocolVersion &&
      status.machine_version == status.highest_machine_version)
    return;
  stage_.Fail(absl::StrCat("a new cluster serves ", request, " at an old version: group ",
                           group.value(), " has protocol ", status.agreed_version,
                           " and state machine ", status.machine_version));
}

}  // namespace lockstep::operations
