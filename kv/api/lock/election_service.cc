#include "kv/api/lock/election_service.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/quiet_stream.h"
#include "kv/api/errors.h"
#include "kv/proto/election.pb.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using v3electionpb::LeaderResponse;

constexpr Refusal kNoElectedLeader{GrpcCode::kUnknown, "election: no leader"};
constexpr Refusal kNotElected{GrpcCode::kUnknown, "election: not leader"};
constexpr Refusal kNoLeaderKey{GrpcCode::kUnknown, "\"leader\" field must be provided"};

void Tell(const Call& call, edge::GrpcServerStream& stream,
          const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& kv) {
  LeaderResponse response;
  *response.mutable_header() = header;
  *response.mutable_kv() = kv;
  stream.Write(call.fiber, response.SerializeAsString());
}

}  // namespace

void ElectionService::AddTo(Gate& gate) {
  gate.Add("/v3electionpb.Election/Campaign", this, &ElectionService::Campaign);
  gate.Add("/v3electionpb.Election/Proclaim", this, &ElectionService::Proclaim);
  gate.Add("/v3electionpb.Election/Leader", this, &ElectionService::Leader);
  gate.AddStreaming("/v3electionpb.Election/Observe", this, &ElectionService::Observe);
  gate.Add("/v3electionpb.Election/Resign", this, &ElectionService::Resign);
}

GrpcStatus ElectionService::Campaign(const Call& call,
                                     const v3electionpb::CampaignRequest& campaign) {
  KeyLine::Place place;
  GrpcStatus joined = line_.Join(call, campaign.name(), campaign.lease(), campaign.value(), &place);
  if (!joined.ok()) return joined;
  v3electionpb::CampaignResponse response;
  *response.mutable_header() = place.header;
  v3electionpb::LeaderKey& leader = *response.mutable_leader();
  leader.set_name(campaign.name());
  leader.set_key(place.key);
  leader.set_rev(place.created);
  leader.set_lease(place.lease);
  if (place.value.has_value()) {
    GrpcStatus set = SetValue(call, leader, campaign.value(), response.mutable_header());
    if (!set.ok()) return set;
  }
  GrpcStatus waited = line_.AwaitTurn(call, campaign.name(), place);
  return waited.ok() ? Caller::AnswerAsIs(call, response) : waited;
}

GrpcStatus ElectionService::SetValue(const Call& call, const v3electionpb::LeaderKey& leader,
                                     const std::string& value,
                                     etcdserverpb::ResponseHeader* header) {
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = IsStill(leader.key(), leader.rev());
  auto& put = *txn.add_success()->mutable_request_put();
  put.set_key(leader.key());
  put.set_value(value);
  put.set_lease(leader.lease());
  etcdserverpb::TxnResponse response;
  GrpcStatus done = line_.Txn(call, txn, &response);
  if (!done.ok()) return done;
  *header = response.header();
  return response.succeeded() ? GrpcStatus() : ToGrpcStatus(kNotElected);
}

GrpcStatus ElectionService::Proclaim(const Call& call,
                                     const v3electionpb::ProclaimRequest& proclaim) {
  if (!proclaim.has_leader()) return ToGrpcStatus(kNoLeaderKey);
  v3electionpb::ProclaimResponse response;
  GrpcStatus set = SetValue(call, proclaim.leader(), proclaim.value(), response.mutable_header());
  return set.ok() ? Caller::AnswerAsIs(call, response) : set;
}

GrpcStatus ElectionService::Resign(const Call& call, const v3electionpb::ResignRequest& resign) {
  if (!resign.has_leader()) return ToGrpcStatus(kNoLeaderKey);
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = IsStill(resign.leader().key(), resign.leader().rev());
  txn.add_success()->mutable_request_delete_range()->set_key(resign.leader().key());
  etcdserverpb::TxnResponse done;
  GrpcStatus status = line_.Txn(call, txn, &done);
  if (!status.ok()) return status;
  v3electionpb::ResignResponse response;
  *response.mutable_header() = done.header();
  return Caller::AnswerAsIs(call, response);
}

GrpcStatus ElectionService::Leader(const Call& call, const v3electionpb::LeaderRequest& leader) {
  LeaderResponse response;
  std::optional<mvccpb::KeyValue> owner;
  GrpcStatus read = line_.Owner(call, leader.name(), &owner, response.mutable_header());
  if (!read.ok()) return read;
  if (!owner.has_value()) return ToGrpcStatus(kNoElectedLeader);
  *response.mutable_kv() = *std::move(owner);
  return Caller::AnswerAsIs(call, response);
}

GrpcStatus ElectionService::Observe(const Call& call, edge::GrpcServerStream& stream) {
  std::string message;
  v3electionpb::LeaderRequest election;
  if (!stream.Read(call.fiber, &message) || !Parse(message, election)) {
    return ToGrpcStatus(kMalformed);
  }
  while (true) {
    std::optional<mvccpb::KeyValue> owner;
    etcdserverpb::ResponseHeader header;
    GrpcStatus read = line_.Owner(call, election.name(), &owner, &header);
    if (!read.ok()) return read;
    if (owner.has_value()) {
      Tell(call, stream, header, *owner);
      read = Follow(call, owner->key(), header.revision(), stream);
    } else {
      edge::NoteQuietStream(call.request);
      read = AwaitFirst(call, election.name(), header.revision());
    }
    if (!read.ok()) return read;
  }
}

GrpcStatus ElectionService::AwaitFirst(const Call& call, const std::string& name,
                                       int64_t revision) {
  etcdserverpb::WatchCreateRequest create;
  create.set_key(absl::StrCat(name, "/"));
  create.set_range_end(absl::StrCat(name, "0"));  // '0' follows '/'
  create.set_start_revision(revision + 1);
  create.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  LocalWatch watch(line_.hub(), create);
  etcdserverpb::WatchResponse ignored;
  return NextEvents(call.fiber, watch, call.request.deadline, &ignored);
}

GrpcStatus ElectionService::Follow(const Call& call, const std::string& key, int64_t revision,
                                   edge::GrpcServerStream& stream) {
  etcdserverpb::WatchCreateRequest create;
  create.set_key(key);
  create.set_start_revision(revision + 1);
  LocalWatch watch(line_.hub(), create, line_.AdmissionFor(call));
  while (true) {
    etcdserverpb::WatchResponse response;
    GrpcStatus heard = NextEvents(call.fiber, watch, call.request.deadline, &response);
    if (!heard.ok()) return heard;
    if (response.canceled()) return {};  // compacted, or not permitted any more: look again
    for (const mvccpb::Event& event : response.events()) {
      if (event.type() == mvccpb::Event::DELETE) return {};
      Tell(call, stream, response.header(), event.kv());
    }
  }
}

}  // namespace lockstep::kv
