// Other clusters, and things that are none, answer at a node's bootstrap addresses. The node must
// give way to the strongest rival and to nobody else, in all that it serves.
#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/diagnostics/health_module.h"
#include "framework/diagnostics/peer_probe.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/peers/join.h"
#include "framework/node/peers/peer_transport.h"
#include "framework/node/peers/report_request.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/safety/rivalry.h"
#include "framework/node/safety/running_members.h"
#include "framework/node/threads/view_lender.h"
#include "framework/wire/codec.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class NeighboursTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    UseProductionLimits();
    options_.bootstrap_peers = {"n1:2380", AddressOf(0), AddressOf(1)};
    diagnostics::AddHealthModel(options_, {});
    fleet_.Start(0, options_);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(3));
    own_ = Ok("a history", replica::DecodeHistoryReport(Ok(
                               "its bytes", replica::AskForReport(fiber_, environment_.network,
                                                                  "n1:2380", now() + Seconds(2)))));
    fiber::Scope ports(environment_.scheduler);
    for (size_t place = 0; place < kinds_.size(); ++place)
      ports.Spawn("trial.port", [this, place](Fiber& own) { Listen(own, place); });
    Sleep();
    Steps(14, [this] {
      for (Kind& kind : kinds_) kind = static_cast<Kind>(Below(kFoundedAgain + 1));
      Given(Text("the kinds ", int{kinds_[0]}, " and ", int{kinds_[1]}));
      Probe();
      Meet();
    });
    fleet_.PowerOff(fiber_);
  }

 private:
  // From kMinority on they are rivals, and ever stronger ones.
  enum Kind {
    kNoMember,
    kUnreadable,
    kGarbled,
    kOwnCluster,
    kStranger,
    kMinority,
    kOlderRelease,
    kServing,
    kFoundedAgain
  };

  static std::string AddressOf(size_t place) { return Text("client:", 2381 + place); }

  static replica::Member MemberAt(uint64_t id, const std::string& address) {
    return {NodeId(id), Text("m", id), {address}, {}, false, {id}};
  }

  replica::HistoryReport ReportAt(size_t place) const {
    const Kind kind = kinds_[place];
    if (kind == kOwnCluster) return own_;
    std::vector<replica::Member> members = {
        MemberAt(1, kind == kStranger ? "client:1" : AddressOf(place))};
    if (kind == kMinority)
      members.insert(members.end(),
                     {MemberAt(2, "client:2"), MemberAt(3, "client:3"), MemberAt(4, "client:4")});
    replica::HistoryReport report;
    report.cluster = {ClusterId(kind == kFoundedAgain   ? 1
                                : kind == kOlderRelease ? kServing
                                                        : kind),
                      replica::InitialList(members)};
    report.cluster.list.version = 1 + place;
    report.tag = 2 * static_cast<uint64_t>(kind);
    report.has_leader = kind != kMinority;
    report.first_group = GroupId(1);
    report.groups[GroupId(1)] = {
        raft::Index(kind == kFoundedAgain ? 5 : 0), {}, {false, 0, {}, {{1, 0}}}};
    return report;
  }

  wire::Frame AnswerAt(size_t place, bool wants_report) const {
    const Kind kind = kinds_[place];
    if (kind == kNoMember) return wire::Echo{};
    if (kind == kUnreadable)
      return wire::HelloAnswer{wire::HelloRefusal::kUnreadable, "too new", ""};
    if (kind == kGarbled) return wire::HelloAnswer{{}, "", std::string(8, '\0') + "x"};
    const replica::HistoryReport report = ReportAt(place);
    return wire::HelloAnswer{{},
                             "",
                             wants_report && kind != kOlderRelease
                                 ? EncodeHistoryReport(report)
                                 : EncodeJoinInfo(report.cluster)};
  }

  void Listen(Fiber& fiber, size_t place) {
    const auto listener = Ok("a port", environment_.network.Listen(AddressOf(place)));
    for (;;) {
      const auto stream = listener->Accept(fiber).value();
      wire::FrameDecoder decoder;
      const auto hello = replica::ReadFrame(fiber, *stream, decoder);
      if (!hello.ok()) continue;
      std::string bytes;
      wire::EncodeFrame(AnswerAt(place, std::get<wire::Hello>(*hello).wants_report), &bytes);
      stream->Write(fiber, bytes).IgnoreError();
      Receive(fiber, *stream, Seconds(1));
    }
  }

  // What a starting member finds out at the first address.
  void Probe() {
    const Kind kind = kinds_[0];
    runtime::Network& network = environment_.network;
    const std::string failure =
        diagnostics::ProbePeer(fiber_, network, {AddressOf(0)}, ClusterId(1)).failure;
    if (kind == kGarbled || kind == kOwnCluster || kind == kFoundedAgain) {
      Equal("the probe of a member", failure, "");
    } else {
      Contains("the probe of a stranger", failure,
               kind == kNoMember     ? "not that of a member"
               : kind == kUnreadable ? "too new"
                                     : "another cluster");
    }
    const auto joined = replica::AskToJoin(
        fiber_, network, {AddressOf(0)}, [](const auto&) { return absl::OkStatus(); },
        now() + Milliseconds(150));
    Equal("whether a joiner learns of a cluster", joined.ok(), kind >= kOwnCluster);

    // Neither a learner nor a member that has never started counts.
    replica::JoinInfo cluster = own_.cluster;
    std::vector<replica::Member>& members = cluster.list.members;
    members[0].peers = {AddressOf(0)};
    for (uint64_t id = 2; id <= 4; ++id) members.push_back(MemberAt(id, Text("client:", id)));
    members[1].is_learner = true;
    members[2].directories.clear();
    members[3].peers.clear();
    Equal("whether a majority runs", HasRunningMajority(fiber_, network, cluster),
          kind == kOwnCluster);
  }

  void Meet() {
    // This hits the file of the verdict, if there is one to write.
    fleet_.disk(0).FailAfter(Between(0, 5));
    Sleep(Seconds(7));
    fleet_.disk(0).FailAfter(sim::FailingDisk::kNever);
    const Kind strongest = std::ranges::max(kinds_);
    ExpectVerdict(strongest);
    if (strongest != kFoundedAgain) return;

    // Only the operator ends this.
    kinds_ = {kServing, kStranger};
    Sleep(Seconds(7));
    ExpectVerdict(kFoundedAgain);
    Ok("a removal", fleet_.host(0).disk().Remove(replica::kGaveWayPath));
    Sleep(Seconds(2));
    ExpectVerdict(kServing);
  }

  edge::GrpcResult Call(const char* method, const std::string& request) {
    return edge::GrpcChannel(environment_.scheduler, environment_.network, "n1:2379")
        .Call(fiber_, method, request, {now() + Seconds(20)});
  }

  void ExpectVerdict(Kind strongest) {
    const bool yields = strongest > kMinority;
    const auto report =
        Ok("a report", health::ParseReport(Call(replica::kDiagnoseMethod, "").response));
    Equal("the choices between two clusters", report.cluster_choices.size(),
          strongest >= kMinority ? 2 : 0);
    Equal("whether the verdict is stored",
          fleet_.host(0).disk().Find(replica::kGaveWayPath) != nullptr, strongest == kFoundedAgain);
    Equal("/readyz",
          Ok("a page", edge::HttpClient(environment_.network, "n1:2379")
                           .Send(fiber_, {"GET", "/readyz", {}, ""}, now() + Seconds(20)))
              .status,
          yields ? 503 : 200);
    Equal("whether a query is served", Call(edge::kGroupQuery, "").ok(), !yields);
    // A write would change the verdict.
    if (yields) Contains("a command", Call(edge::kGroupPropose, "x").message, "gives way");
    if (strongest == kFoundedAgain) {
      const replica::MemberStep add{replica::MemberStep::Kind::kAdd,
                                    {NodeId(9), "", {"client:9"}, {}, true, {}}};
      Contains("a new member",
               Call(replica::kChangeMembersMethod, replica::EncodeMemberChange({{add}})).message,
               "gives way");
    }
    const replica::ViewOptions wanted{.catches_up = OneIn(2), .needs_leader = OneIn(2)};
    const GroupId group(OneIn(6) ? 2 : 1);
    Equal("whether a client thread gets a view", Borrow(group, wanted).ok(),
          group == GroupId(1) && !(yields && (wanted.catches_up || wanted.needs_leader)));
    absl::Status stamped;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      stamped = client.CatchUpWithAccepted(own, {}, own.now() + Seconds(1));
    });
    Equal("whether a read at a timestamp is refused", replica::IsGivingWay(stamped), yields);
  }

  absl::Status Borrow(GroupId group, const replica::ViewOptions& wanted) {
    absl::StatusOr<replica::BorrowedView> view;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      replica::ViewLender& lender = *client.local().lender;
      fiber::Event answered;
      lender.Lend({group, wanted, own.now() + Seconds(1), "", ShardId(0),
                   &fleet_.host(0).environment(ShardId(0)).offload,
                   [&](replica::ViewLender::Loan loan) {
                     view = std::move(loan.view);
                     answered.Set();
                   }});
      answered.Wait(own);
      if (view.ok()) lender.TakeBack({view->id});
    });
    return view.status();
  }

  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 1);
  replica::NodeOptions options_ = QuietOptions();
  replica::HistoryReport own_;
  std::array<Kind, 2> kinds_{};
};

}  // namespace

void TryNeighbours(const Setup& setup) { NeighboursTrial(setup).Run(); }

}  // namespace lockstep::components
