#include "kv/api/cluster_service.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "framework/members/peer_address.h"
#include "framework/node/config/urls.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/safety/member_safety.h"
#include "framework/node/timeouts.h"
#include "kv/api/errors.h"
#include "kv/api/members.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using Kind = replica::MemberStep::Kind;

replica::Member MemberOf(uint64_t id) {
  replica::Member member;
  member.id = NodeId(id);
  return member;
}

Verdict ParseWithSchemes(const std::vector<std::string>& urls,
                         std::vector<runtime::Address>* peers) {
  if (const Verdict verdict = ParsePeerUrls(urls, peers)) return verdict;
  for (size_t i = 0; i < urls.size(); ++i)
    (*peers)[i] = replica::WithScheme(replica::SchemeIn(urls[i]), (*peers)[i]);
  return nullptr;
}

}  // namespace

void ClusterService::AddTo(Gate& gate) {
  gate.Add("/etcdserverpb.Cluster/MemberList", this, &ClusterService::MemberList);
  gate.Add("/etcdserverpb.Cluster/MemberAdd", this, &ClusterService::MemberAdd);
  gate.Add("/etcdserverpb.Cluster/MemberRemove", this, &ClusterService::MemberRemove);
  gate.Add("/etcdserverpb.Cluster/MemberUpdate", this, &ClusterService::MemberUpdate);
  gate.Add("/etcdserverpb.Cluster/MemberPromote", this, &ClusterService::MemberPromote);
}

template <typename Response>
GrpcStatus ClusterService::AnswerMembers(const Call& call, Response& response) {
  bool is_anonymous = false;
  if (std::is_same_v<Response, etcdserverpb::MemberListResponse>) {
    const Reply user =
        caller_.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kIsUser, ""),
                      Caller::LocalDeadline(call.fiber));
    is_anonymous = user.Is(kUserEmpty);
    if (!user.ok() && !is_anonymous) return user.status();
  }
  const auto list = caller_.group().Members(call.fiber, Caller::LocalDeadline(call.fiber));
  // Clients take an empty list for the truth. Only a member that has removed itself may lack one.
  if (!list.ok() && !std::is_same_v<Response, etcdserverpb::MemberRemoveResponse>)
    return ToGrpcStatus(kTimedOut);
  if (list.ok()) {
    for (replica::Member member : (*list)->members) {
      // Clients follow these URLs, and must stay in their keyspace.
      if (port_offset_ != 0)
        member.client_urls = replica::ShiftPorts(member.client_urls, port_offset_);
      // Users do not protect the peer port. etcd's Go client drops members without a name.
      if (is_anonymous) {
        member.id = NodeId(0);
        member.peers.clear();
      }
      FillMember(member, peer_scheme_, *response.add_members());
    }
  }
  return caller_.Answer(call, response);
}

GrpcStatus ClusterService::MemberList(const Call& call,
                                      const etcdserverpb::MemberListRequest& list) {
  if (list.linearizable()) {
    const absl::Status caught_up =
        replica::CatchUpWithOwnSide(call.fiber, caller_.group(), caller_.Deadline(call));
    if (!caught_up.ok()) return ToGrpcStatus(caught_up);
  }
  etcdserverpb::MemberListResponse answer;
  return AnswerMembers(call, answer);
}

GrpcStatus ClusterService::MemberAdd(const Call& call, const etcdserverpb::MemberAddRequest& add) {
  replica::Member member;
  const Verdict verdict =
      ParseWithSchemes({add.peerurls().begin(), add.peerurls().end()}, &member.peers);
  if (verdict != nullptr) return ToGrpcStatus(*verdict);
  member.id = replica::DrawMemberId(caller_.environment().random);
  member.is_learner = add.islearner();
  GrpcStatus changed = Change(call, Kind::kAdd, member);
  if (!changed.ok()) return changed;
  etcdserverpb::MemberAddResponse answer;
  FillMember(member, peer_scheme_, *answer.mutable_member());
  return AnswerMembers(call, answer);
}

GrpcStatus ClusterService::MemberRemove(const Call& call,
                                        const etcdserverpb::MemberRemoveRequest& remove) {
  GrpcStatus changed = Change(call, Kind::kRemove, MemberOf(remove.id()));
  if (!changed.ok()) return changed;
  etcdserverpb::MemberRemoveResponse answer;
  return AnswerMembers(call, answer);
}

GrpcStatus ClusterService::MemberUpdate(const Call& call,
                                        const etcdserverpb::MemberUpdateRequest& update) {
  replica::Member member = MemberOf(update.id());
  const Verdict verdict =
      ParseWithSchemes({update.peerurls().begin(), update.peerurls().end()}, &member.peers);
  if (verdict != nullptr) return ToGrpcStatus(*verdict);
  GrpcStatus changed = Change(call, Kind::kUpdate, std::move(member));
  if (!changed.ok()) return changed;
  etcdserverpb::MemberUpdateResponse answer;
  return AnswerMembers(call, answer);
}

GrpcStatus ClusterService::MemberPromote(const Call& call,
                                         const etcdserverpb::MemberPromoteRequest& promote) {
  GrpcStatus changed = Change(call, Kind::kPromote, MemberOf(promote.id()));
  if (!changed.ok()) return changed;
  etcdserverpb::MemberPromoteResponse answer;
  return AnswerMembers(call, answer);
}

GrpcStatus ClusterService::Change(const Call& call, Kind kind, replica::Member member) {
  replica::MemberChange change;
  change.steps.push_back({kind, std::move(member)});
  const MonoTime deadline = caller_.Deadline(call);
  const auto risks = replica::MemberSafety::CheckChange(call.fiber, caller_.group(), change,
                                                        call.request.metadata, deadline);
  if (!risks.ok()) return ToGrpcStatus(risks.status());
  // Clients compare etcd's text, so only the log has the reasons.
  if (!risks->empty()) return ToGrpcStatus(*VerdictOf(replica::MemberRefusal::kUnhealthy));
  const auto refusal = caller_.group().ChangeMembers(call.fiber, change, deadline);
  if (!refusal.ok()) return ToGrpcStatus(refusal.status());
  if (const Verdict verdict = VerdictOf(*refusal)) return ToGrpcStatus(*verdict);
  caller_.group().AwaitChange(call.fiber, change,
                              std::min(deadline, call.fiber.now() + replica::kChangeTimeout));
  return {};
}

}  // namespace lockstep::kv
