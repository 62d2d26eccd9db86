// member and leader. etcdctl changes members through etcd's API, so it also works with etcd.
// lockstep uses the framework's, which every service has and which takes several steps at once.
#include <algorithm>
#include <boost/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/ids.h"
#include "cli/member_check.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_change.h"
#include "framework/members/peer_address.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/urls.h"
#include "framework/node/safety/member_safety.h"
#include "kv/api/members.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;
using replica::MemberRefusal;
using Kind = replica::MemberStep::Kind;

constexpr char kMemberFooter[] = R"(
Examples:
  lockstep member list
  lockstep member add --peer-urls=http://10.0.0.4:2380 --learner
  lockstep member add --peer-urls=http://10.0.0.4:2380 --remove b0c8771e75221d9a
  lockstep member check n2 --wait
  lockstep member promote 9c0748168409a7a5

IDs are hexadecimal, as `list` prints them. docs/operations/membership.md explains which changes
are rejected and why.)";

constexpr char kUnsafeRemovalAdvice[] =
    ". Start the members that are down, or remove a dead one instead; wait for lockstep member "
    "check --wait; or drain the node. If the copies are lost permanently, --force removes the "
    "member anyway";
constexpr char kForceRemovalHelp[] =
    "Remove the member even if it may have the last copy of some data";

struct MemberFlags final : CommonFlags {
  std::string id;
  std::string name;
  std::string consistency = "l";
  std::string urls;                    // etcdctl's --peer-urls
  std::vector<std::string> peer_urls;  // lockstep's: one member each
  std::vector<std::string> removed;
  bool is_learner = false;
  bool is_forced = false;
  int wait_seconds = 3600;
};

// ---- list

void PrintMembers(const Console& console, const pb::MemberListResponse& list) {
  const bool is_etcdctl = console.manner().is_etcdctl;
  boost::json::array json;
  std::vector<std::vector<std::string>> rows;
  for (const pb::Member& member : list.members()) {
    boost::json::array peers(member.peerurls().begin(), member.peerurls().end());
    boost::json::array clients(member.clienturls().begin(), member.clienturls().end());
    json.push_back(boost::json::object{{"id", absl::StrCat(absl::Hex(member.id()))},
                                       {"name", member.name()},
                                       {"peer_urls", std::move(peers)},
                                       {"client_urls", std::move(clients)},
                                       {"learner", member.islearner()}});
    rows.push_back(
        {absl::StrCat(absl::Hex(member.id(), is_etcdctl ? absl::kNoPad : absl::kZeroPad16)),
         member.name().empty() ? "unstarted" : "started", member.name(),
         absl::StrJoin(member.peerurls(), ","), absl::StrJoin(member.clienturls(), ","),
         member.islearner() ? "true" : "false"});
  }
  if (!is_etcdctl && console.form() == "json")
    return console.Write(boost::json::serialize(json) + "\n");
  console.Answer(list, [&](const pb::MemberListResponse&) {
    return console.Rows({"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"}, rows);
  });
}

absl::StatusOr<pb::MemberListResponse> AskMembers(Fiber& fiber, Client& client,
                                                  bool is_linearizable) {
  pb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return Ask<pb::MemberListResponse>(fiber, client, "/etcdserverpb.Cluster/MemberList", request,
                                     Client::Retry::kUntilAnswer);
}

int RunMemberList(const Console& console, const MemberFlags& flags) {
  if (flags.consistency != "l" && flags.consistency != "s") {
    return console.Fail(kExitUsage, absl::StrCat("--consistency '", flags.consistency,
                                                 "' is not l (linearizable) or s (serializable)"));
  }
  return console.Run([&](Fiber& fiber, Client& client) -> int {
    const auto list = AskMembers(fiber, client, flags.consistency == "l");
    if (!list.ok()) return console.Fail(list.status());
    PrintMembers(console, *list);
    return kExitOk;
  });
}

// ---- changes through etcd's API

// What the new member is to be started with.
std::string AddedText(const pb::MemberAddResponse& added, const std::string& name,
                      const std::string& urls) {
  std::vector<std::string> cluster;
  for (const pb::Member& member : added.members()) {
    for (const std::string& url : member.peerurls()) {
      const bool is_new = member.id() == added.member().id();
      cluster.push_back(absl::StrCat(is_new ? name : member.name(), "=", url));
    }
  }
  return absl::StrFormat(
      "Member %16x added to cluster %16x\n\nETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\n"
      "ETCD_INITIAL_ADVERTISE_PEER_URLS=%s\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
      added.member().id(), added.header().cluster_id(), GoQuote(name),
      GoQuote(absl::StrJoin(cluster, ",")), GoQuote(urls));
}

template <typename Request>
void SetUrls(const MemberFlags& flags, Request& request) {
  for (const auto& url : absl::StrSplit(flags.urls, ',')) {
    request.add_peerurls(std::string(url));
  }
}

int RunMemberAdd(const Console& console, const MemberFlags& flags) {
  pb::MemberAddRequest request;
  SetUrls(flags, request);
  request.set_islearner(flags.is_learner);
  return AskOnce<pb::MemberAddResponse>(
      console, "/etcdserverpb.Cluster/MemberAdd", request, Client::Retry::kIfUnseen,
      [&](const auto& added) { return AddedText(added, flags.name, flags.urls); });
}

// Of one member: sets its id and asks.
template <typename Response, typename Request>
int ChangeMember(const Console& console, const MemberFlags& flags, const char* method,
                 Request request, const char* done) {
  const absl::StatusOr<uint64_t> id = ParseMemberId(flags.id);
  if (!id.ok()) return console.Fail(id.status());
  request.set_id(*id);
  return AskOnce<Response>(console, method, request, Client::Retry::kIfUnseen,
                           [&](const Response& response) {
                             return absl::StrFormat("Member %16x %s cluster %16x\n", *id, done,
                                                    response.header().cluster_id());
                           });
}

int RunMemberRemove(const Console& console, const MemberFlags& flags) {
  return ChangeMember<pb::MemberRemoveResponse>(console, flags,
                                                "/etcdserverpb.Cluster/MemberRemove",
                                                pb::MemberRemoveRequest(), "removed from");
}
int RunMemberPromote(const Console& console, const MemberFlags& flags) {
  return ChangeMember<pb::MemberPromoteResponse>(console, flags,
                                                 "/etcdserverpb.Cluster/MemberPromote",
                                                 pb::MemberPromoteRequest(), "promoted in");
}
int RunMemberUpdate(const Console& console, const MemberFlags& flags) {
  pb::MemberUpdateRequest request;
  SetUrls(flags, request);
  return ChangeMember<pb::MemberUpdateResponse>(
      console, flags, "/etcdserverpb.Cluster/MemberUpdate", request, "updated in");
}

// ---- changes through the framework's API

// What to do about a refusal.
const char* NextStep(MemberRefusal refusal) {
  switch (refusal) {
    case MemberRefusal::kPeersExist:
      return "choose other URLs, or remove the member that has them";
    case MemberRefusal::kBadPeers:
      return "give as many URLs as the other members have shards";
    case MemberRefusal::kNotFound:
      return "lockstep member list shows the members; who was removed comes back only as a new one";
    case MemberRefusal::kNotLearner:
      return "it votes, or will as soon as it has caught up";
    case MemberRefusal::kLearnerNotReady:
      return "start it, or wait until it has caught up, then try again; lockstep doctor shows "
             "whether it has diverged";
    case MemberRefusal::kTooManyLearners:
      return "promote or remove another learner first";
    case MemberRefusal::kNoVoterLeft:
      return "add a voter, or promote a learner, first";
    case MemberRefusal::kUnhealthy:
      return "too few of those that would vote are alive: start them, or remove a dead one instead";
    default:
      return "nothing was changed";
  }
}

// A script may destroy the machine as soon as `member remove` has succeeded.
int AwaitHandOver(Fiber& fiber, Client& client, const MemberFlags& flags,
                  const pb::MemberListResponse& list) {
  // The removed member, which exits, may be the only endpoint.
  ClientOptions wider = client.options();
  const bool has_tls = wider.has_tls() || std::ranges::any_of(wider.endpoints, replica::IsHttps);
  for (const pb::Member& member : list.members()) {
    for (const std::string& url : member.clienturls()) {
      if (url.starts_with(has_tls ? "https://" : "http://")) wider.endpoints.push_back(url);
    }
  }
  const auto others = Client::Open(fiber, client.loop(), wider);
  return ReportSafety("member remove",
                      AwaitSafety(fiber, others.ok() ? **others : client, "stop " + flags.id,
                                  Seconds(flags.wait_seconds)),
                      "the member is removed, but must run until it has handed over its copies");
}

// How far the learner is, as it and a voter say themselves. Empty if one of them has no client URL.
absl::StatusOr<std::string> GapOf(Fiber& fiber, Client& client, NodeId learner) {
  ASSIGN_OR_RETURN(const auto list, AskMembers(fiber, client, false));
  std::vector<std::string> its_urls;
  std::vector<std::string> voters_urls;
  for (const pb::Member& member : list.members()) {
    if (member.islearner() && member.id() != learner.value()) continue;
    auto& urls = member.id() == learner.value() ? its_urls : voters_urls;
    urls.insert(urls.end(), member.clienturls().begin(), member.clienturls().end());
  }
  if (its_urls.empty() || voters_urls.empty()) return "";
  const auto status_at =
      [&](const std::vector<std::string>& urls) -> absl::StatusOr<pb::StatusResponse> {
    ClientOptions options = client.options();
    options.endpoints = urls;
    ASSIGN_OR_RETURN(const auto there, Client::Open(fiber, client.loop(), options));
    return Ask<pb::StatusResponse>(fiber, *there, "/etcdserverpb.Maintenance/Status",
                                   pb::StatusRequest(), Client::Retry::kUntilAnswer);
  };
  ASSIGN_OR_RETURN(const auto voter, status_at(voters_urls));
  ASSIGN_OR_RETURN(const auto own, status_at(its_urls));
  return absl::StrCat("it has applied ", own.raftappliedindex(), " of ", voter.raftindex(),
                      " entries");
}

int SendSteps(Fiber& fiber, Client& client, const Console& console, const MemberFlags& flags,
              const replica::MemberChange& change) {
  if (!flags.peer_urls.empty())
    client.AddMetadata("peer-scheme", std::string(replica::SchemeIn(flags.peer_urls.front())));
  bool hands_over = false;
  if (flags.is_forced) {
    client.AddMetadata(replica::kRemovalMetadata, replica::kForcedRemoval);
  } else if (change.steps.front().kind == Kind::kRemove) {
    const Client::Answer stop =
        client.AskAll(fiber, replica::kCheckMemberMethod, "stop " + flags.id,
                      Client::Retry::kUntilAnswer, client.deadline());
    hands_over = stop.ok() && !stop.last.response.empty();
    if (hands_over) client.AddMetadata(replica::kRemovalMetadata, replica::kHandOverRemoval);
  }
  const Client::Answer asked =
      client.AskAll(fiber, "/lockstep.Group/ChangeMembers", replica::EncodeMemberChange(change),
                    Client::Retry::kIfUnseen, fiber.now() + client.command_timeout());
  if (!asked.ok()) return console.Fail(static_cast<ExitCode>(ExitCodeOf(asked)), asked.failures);
  const std::string& answer = asked.last.response;
  const auto refusal = replica::DecodeRefusal(std::string_view(answer).substr(0, 1));
  if (!refusal) return console.Fail(kExitFailed, "the answer is malformed");
  if (const kv::Verdict verdict = kv::VerdictOf(*refusal); verdict != nullptr) {
    const std::string advice =
        answer.size() > 1 ? answer.substr(1) + kUnsafeRemovalAdvice : NextStep(*refusal);
    PrintError(console.command(), std::string(verdict->text) + ": " + advice);
    if (*refusal != MemberRefusal::kLearnerNotReady) return kExitFailed;
    const auto gap = GapOf(fiber, client, change.steps.front().member.id);
    const std::string text = gap.value_or(std::string(gap.status().message()));
    return text.empty() ? kExitFailed : console.Fail(kExitFailed, text);
  }
  pb::MemberListResponse members;
  if (const auto list = replica::DecodeMemberList(std::string_view(answer).substr(1)); list.ok()) {
    for (const replica::Member& member : list->members) {
      // (The list has addresses; whether peers use TLS is in no answer. Most use it on both ports.)
      kv::FillMember(member, flags.client.has_tls() ? replica::kHttps : replica::kHttp,
                     *members.add_members());
    }
  }
  PrintMembers(console, members);
  return hands_over ? AwaitHandOver(fiber, client, flags, members) : kExitOk;
}

absl::Status ReadMemberId(const std::string& text, replica::Member& member) {
  member.id = NodeId(ParseMemberId(text).value_or(0));
  if (member.id != NodeId(0)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "'", text, "' is not a member's id: use what `lockstep member list` prints, in hexadecimal"));
}

absl::StatusOr<replica::MemberChange> StepsOf(Kind kind, const MemberFlags& flags) {
  replica::MemberChange change;
  replica::Member named;
  named.is_learner = flags.is_learner;
  if (kind != Kind::kAdd) RETURN_IF_ERROR(ReadMemberId(flags.id, named));
  if (flags.peer_urls.empty()) change.steps.push_back({kind, named});
  for (const std::string& urls : flags.peer_urls) {
    change.steps.push_back({kind, named});
    if (kv::ParsePeerUrls(absl::StrSplit(urls, ','), &change.steps.back().member.peers) !=
        nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--peer-urls '", urls, "' is not a list of http://HOST:PORT, one for each shard"));
    }
    for (const absl::string_view url : absl::StrSplit(urls, ',')) {
      if (replica::IsHttps(std::string(url)) == replica::IsHttps(flags.peer_urls.front())) continue;
      return absl::InvalidArgumentError(
          "--peer-urls are partly http and partly https: use one scheme per command");
    }
  }
  for (const std::string& id : flags.removed) {
    change.steps.push_back({Kind::kRemove, {}});
    RETURN_IF_ERROR(ReadMemberId(id, change.steps.back().member));
  }
  return change;
}

template <Kind kKind>
int RunSteps(const Console& console, const MemberFlags& flags) {
  const absl::StatusOr<replica::MemberChange> change = StepsOf(kKind, flags);
  if (!change.ok()) return console.Fail(change.status());
  return console.Run([&](Fiber& fiber, Client& client) {
    return SendSteps(fiber, client, console, flags, *change);
  });
}

int RunTransfer(const Console& console, const MemberFlags& flags) {
  pb::MoveLeaderRequest request;
  request.set_targetid(ParseMemberId(flags.id).value_or(0));
  if (request.targetid() == 0) return console.Fail(kExitUsage, "'" + flags.id + "' is not an id");
  return console.Run([&](Fiber& fiber, Client& client) -> int {
    const Client::Answer answer = AskLeader(fiber, client, "/etcdserverpb.Maintenance/MoveLeader",
                                            request.SerializeAsString());
    if (answer.ok()) return kExitOk;
    PrintError("leader transfer", answer.failures +
                                      " (name the endpoints of all members; the "
                                      "target must be a voter that has caught up)");
    return ExitCodeOf(answer);
  });
}

// ---- flags

void AddMemberId(CLI::App& app, MemberFlags& flags) {
  app.add_option("ID", flags.id, "Member ID in hexadecimal")->required();
}

void AddPeerUrls(CLI::App& app, MemberFlags& flags) {
  app.add_option("--peer-urls", flags.urls, "The member's peer URLs, separated by commas")
      ->required();
}

void AddNewMember(CLI::App& app, MemberFlags& flags) {
  app.add_option("NAME", flags.name, "The new member's --name")->required();
  AddPeerUrls(app, flags);
  app.add_flag("--learner", flags.is_learner, "Add as a non-voting learner");
}

void AddChangedMember(CLI::App& app, MemberFlags& flags) {
  AddMemberId(app, flags);
  AddPeerUrls(app, flags);
}

void AddListFlags(CLI::App& app, MemberFlags& flags) {
  app.add_option("--consistency", flags.consistency,
                 "l: linearizable; s: serializable (the member's local state)")
      ->option_text("l|s (l)");
}

void AddMemberForms(CLI::App& app, MemberFlags& flags) {
  app.add_option("-w,--write-out", flags.form, "Output format: simple, json or table")
      ->check(CLI::IsMember({"simple", "table", "json"}))
      ->capture_default_str();
}

void AddStepFlags(CLI::App& app, MemberFlags& flags) {
  AddMemberForms(app, flags);
  AddMemberId(app, flags);
}

void AddRemovalFlags(CLI::App& app, MemberFlags& flags) {
  AddStepFlags(app, flags);
  app.add_flag("--force", flags.is_forced, kForceRemovalHelp);
  app.add_option("--wait-seconds", flags.wait_seconds,
                 "Longest wait for the member to hand over its copies")
      ->check(CLI::Range(1, 31'536'000))
      ->option_text("N (3600)");
}

void AddAdditionFlags(CLI::App& app, MemberFlags& flags) {
  AddMemberForms(app, flags);
  app.add_option("NAME", flags.name, "Ignored: a member publishes its name when it starts");
  app.add_option("--peer-urls", flags.peer_urls,
                 "Peer URLs of a new member; repeat the flag to add several members")
      ->required()
      ->allow_extra_args(false);
  app.add_flag("--learner", flags.is_learner, "Add as a non-voting learner");
  app.add_option("--remove", flags.removed,
                 "Member to replace; it keeps voting until the new members have caught up")
      ->allow_extra_args(false);
  app.add_flag("--force", flags.is_forced, kForceRemovalHelp)->needs("--remove");
}

void AddUpdateFlags(CLI::App& app, MemberFlags& flags) {
  AddStepFlags(app, flags);
  app.add_option("--peer-urls", flags.peer_urls, "New peer URLs, one per shard")
      ->required()
      ->expected(1);
}

}  // namespace

std::vector<Command> AddMemberCommands(CLI::App& root, const Manner& manner) {
  CLI::App& group = DefineGroup(root, "member", "Add, remove and list members");
  constexpr Forms kForms = Forms::kAllButTable;
  return {
      Define(group, manner, "list", "List the members", Forms::kAll, AddListFlags, RunMemberList),
      Define(group, manner, "add", "Add a member", kForms, AddNewMember, RunMemberAdd),
      Define(group, manner, "remove", "Remove a member", kForms, AddMemberId, RunMemberRemove),
      Define(group, manner, "update", "Update a member's peer URLs", kForms, AddChangedMember,
             RunMemberUpdate),
      Define(group, manner, "promote", "Promote a learner to a voter", kForms, AddMemberId,
             RunMemberPromote),
  };
}

std::vector<Command> AddMember(CLI::App& root, const Manner& manner) {
  CLI::App& group = DefineGroup(root, "member", "Add, remove and list members");
  group.footer(kMemberFooter);
  constexpr Forms kOwn = Forms::kOwn;
  return {
      Define(group, manner, "list", "List the members", kOwn, AddMemberForms, RunMemberList),
      AddMemberCheck(group),
      Define(group, manner, "add", "Add members, or replace some in one step", kOwn,
             AddAdditionFlags, RunSteps<Kind::kAdd>),
      Define(group, manner, "update", "Update a member's peer URLs", kOwn, AddUpdateFlags,
             RunSteps<Kind::kUpdate>),
      Define(group, manner, "remove", "Remove a member permanently", kOwn, AddRemovalFlags,
             RunSteps<Kind::kRemove>),
      Define(group, manner, "promote", "Promote a caught-up learner to a voter", kOwn, AddStepFlags,
             RunSteps<Kind::kPromote>),
      Define(group, manner, "demote", "Demote a voter to a learner", kOwn, AddStepFlags,
             RunSteps<Kind::kDemote>),
  };
}

Command AddLeader(CLI::App& root, const Manner& manner) {
  return Define(DefineGroup(root, "leader", "Transfer leadership"), manner, "transfer",
                "Transfer leadership to another voter", Forms::kOwn, AddMemberId, RunTransfer);
}

}  // namespace lockstep::cli
