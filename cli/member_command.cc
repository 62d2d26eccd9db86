#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/member_check.h"
#include "cli/table.h"
#include "framework/members/member_change.h"
#include "framework/members/peer_address.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/urls.h"
#include "framework/node/safety/member_safety.h"
#include "kv/api/members.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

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

struct MemberOptions final {
  ClientOptions client;
  std::string format = "simple";
  std::string id;
  std::string name;                    // of who is added; only for symmetry with etcdctl
  std::vector<std::string> peer_urls;  // one member each
  std::vector<std::string> removed;
  bool is_learner = false;
  bool is_forced = false;
  int wait_seconds = 3600;
};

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

std::optional<NodeId> ParseId(const std::string& text) {
  uint64_t id = 0;
  if (!absl::SimpleHexAtoi(text, &id) || id == 0) return std::nullopt;
  return NodeId(id);
}

std::string Show(const std::vector<etcdserverpb::Member>& members, const std::string& format) {
  if (format == "json") {
    boost::json::array json;
    for (const etcdserverpb::Member& member : members) {
      boost::json::array peers(member.peerurls().begin(), member.peerurls().end());
      boost::json::array clients(member.clienturls().begin(), member.clienturls().end());
      json.push_back(boost::json::object{{"id", absl::StrCat(absl::Hex(member.id()))},
                                         {"name", member.name()},
                                         {"peer_urls", std::move(peers)},
                                         {"client_urls", std::move(clients)},
                                         {"learner", member.islearner()}});
    }
    return absl::StrCat(boost::json::serialize(json), "\n");
  }
  std::vector<std::vector<std::string>> rows;
  for (const etcdserverpb::Member& member : members) {
    rows.push_back({absl::StrCat(absl::Hex(member.id(), absl::kZeroPad16)),
                    member.name().empty() ? "unstarted" : "started", member.name(),
                    absl::StrJoin(member.peerurls(), ","), absl::StrJoin(member.clienturls(), ","),
                    member.islearner() ? "true" : "false"});
  }
  if (format == "table") {
    return FormatTable({"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"}, rows);
  }
  std::string text;
  for (const auto& row : rows) absl::StrAppend(&text, absl::StrJoin(row, ", "), "\n");
  return text;
}

int Print(const std::vector<etcdserverpb::Member>& members, const std::string& format) {
  const std::string text = Show(members, format);
  std::fwrite(text.data(), 1, text.size(), stdout);
  return kExitOk;
}

int List(Fiber& fiber, Client& client, const MemberOptions& options) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  etcdserverpb::MemberListResponse response;
  const int code = CallOrReport(fiber, client, "member list", "/etcdserverpb.Cluster/MemberList",
                                request, Client::Retry::kUntilAnswer, response);
  if (code != kExitOk) return code;
  return Print({response.members().begin(), response.members().end()}, options.format);
}

// A script may destroy the machine as soon as `member remove` has succeeded.
int AwaitHandOver(Fiber& fiber, Client& client, const MemberOptions& options,
                  const std::vector<etcdserverpb::Member>& members) {
  // The removed member, which exits, may be the only endpoint.
  ClientOptions wider = client.options();
  const bool has_tls = wider.has_tls() || std::ranges::any_of(wider.endpoints, replica::IsHttps);
  for (const etcdserverpb::Member& member : members) {
    for (const std::string& url : member.clienturls()) {
      if (url.starts_with(has_tls ? "https://" : "http://")) wider.endpoints.push_back(url);
    }
  }
  const auto others = Client::Open(fiber, client.loop(), wider);
  return ReportSafety("member remove",
                      AwaitSafety(fiber, others.ok() ? **others : client, "stop " + options.id,
                                  Seconds(options.wait_seconds)),
                      "the member is removed, but must run until it has handed over its copies");
}

int Change(Fiber& fiber, Client& client, const std::string& what, const MemberOptions& options,
           const replica::MemberChange& change, MemberRefusal* refused) {
  if (!options.peer_urls.empty())
    client.AddMetadata("peer-scheme", std::string(replica::SchemeIn(options.peer_urls.front())));
  bool hands_over = false;
  if (options.is_forced) {
    client.AddMetadata(replica::kRemovalMetadata, replica::kForcedRemoval);
  } else if (change.steps.front().kind == Kind::kRemove) {
    const Client::Answer stop =
        client.AskAll(fiber, replica::kCheckMemberMethod, "stop " + options.id,
                      Client::Retry::kUntilAnswer, client.deadline());
    hands_over = stop.ok() && !stop.last.response.empty();
    if (hands_over) client.AddMetadata(replica::kRemovalMetadata, replica::kHandOverRemoval);
  }
  const Client::Answer asked =
      client.AskAll(fiber, "/lockstep.Group/ChangeMembers", replica::EncodeMemberChange(change),
                    Client::Retry::kIfUnseen, fiber.now() + client.command_timeout());
  if (!asked.ok()) {
    PrintError(what, asked.failures);
    return ExitCodeOf(asked);
  }
  const std::string& answer = asked.last.response;
  const auto refusal = replica::DecodeRefusal(std::string_view(answer).substr(0, 1));
  if (!refusal) {
    PrintError(what, "the answer is malformed");
    return kExitFailed;
  }
  *refused = *refusal;
  if (const kv::Verdict verdict = kv::VerdictOf(*refusal); verdict != nullptr) {
    PrintError(what,
               absl::StrCat(absl::string_view(verdict->text.data(), verdict->text.size()), ": ",
                            answer.size() > 1 ? answer.substr(1) + kUnsafeRemovalAdvice
                                              : NextStep(*refusal)));
    return kExitFailed;
  }
  const auto list = replica::DecodeMemberList(std::string_view(answer).substr(1));
  std::vector<etcdserverpb::Member> members;
  if (list.ok()) {
    for (const replica::Member& member : list->members) {
      // (The list has addresses; whether peers use TLS is in no answer. Most use it on both ports.)
      kv::FillMember(member, options.client.has_tls() ? replica::kHttps : replica::kHttp,
                     members.emplace_back());
    }
  }
  Print(members, options.format);
  return hands_over ? AwaitHandOver(fiber, client, options, members) : kExitOk;
}

template <typename Request, typename Response>
bool Ask(const std::string& what, const ClientOptions& options, const char* method,
         const Request& request, Response& response) {
  return RunClient(what, options, [&](Fiber& fiber, Client& client) {
           return CallOrReport(fiber, client, what, method, request, Client::Retry::kUntilAnswer,
                               response);
         }) == kExitOk;
}

// How far the learner is, as it and a voter say themselves; or why nobody can tell.
void TellGap(const std::string& what, ClientOptions options, NodeId learner) {
  etcdserverpb::MemberListResponse list;
  if (!Ask(what, options, "/etcdserverpb.Cluster/MemberList", etcdserverpb::MemberListRequest(),
           list)) {
    return;
  }
  std::vector<std::string> its_urls;
  options.endpoints.clear();
  for (const etcdserverpb::Member& member : list.members()) {
    if (member.id() == learner.value()) {
      its_urls = {member.clienturls().begin(), member.clienturls().end()};
    } else if (!member.islearner()) {
      options.endpoints.insert(options.endpoints.end(), member.clienturls().begin(),
                               member.clienturls().end());
    }
  }
  constexpr char kStatus[] = "/etcdserverpb.Maintenance/Status";
  etcdserverpb::StatusResponse voter;
  etcdserverpb::StatusResponse own;
  if (its_urls.empty() || options.endpoints.empty()) return;
  if (!Ask(what, options, kStatus, etcdserverpb::StatusRequest(), voter)) return;
  options.endpoints = its_urls;
  if (!Ask(what, options, kStatus, etcdserverpb::StatusRequest(), own)) return;
  PrintError(what, absl::StrCat("it has applied ", own.raftappliedindex(), " of ",
                                voter.raftindex(), " entries"));
}

// Adds a step for each text; false, and says why, if one is no id.
bool AddSteps(const std::string& what, Kind kind, const std::vector<std::string>& ids,
              replica::MemberChange& change) {
  for (const std::string& text : ids) {
    const std::optional<NodeId> id = ParseId(text);
    if (!id) {
      PrintError(what, absl::StrCat("'", text,
                                    "' is not a member's id: use what `lockstep member "
                                    "list` prints, in hexadecimal"));
      return false;
    }
    replica::Member member;
    member.id = *id;
    change.steps.push_back({kind, std::move(member)});
  }
  return true;
}

bool AddMembers(const std::string& what, Kind kind, const MemberOptions& options, NodeId id,
                replica::MemberChange& change) {
  for (const std::string& urls : options.peer_urls) {
    replica::Member member;
    member.id = id;
    member.is_learner = options.is_learner;
    if (kv::ParsePeerUrls(absl::StrSplit(urls, ','), &member.peers) != nullptr) {
      PrintError(what, absl::StrCat("--peer-urls '", urls,
                                    "' is not a list of http://HOST:PORT, one for each shard"));
      return false;
    }
    for (const absl::string_view url : absl::StrSplit(urls, ',')) {
      if (replica::IsHttps(std::string(url)) == replica::IsHttps(options.peer_urls.front()))
        continue;
      PrintError(what, "--peer-urls are partly http and partly https: use one scheme per command");
      return false;
    }
    change.steps.push_back({kind, std::move(member)});
  }
  return true;
}

std::shared_ptr<MemberOptions> AddCommon(CLI::App& app) {
  auto options = std::make_shared<MemberOptions>();
  AddClientFlags(app, options->client);
  app.add_option("-w,--write-out", options->format, "Output format: simple, json or table")
      ->check(CLI::IsMember({"simple", "table", "json"}))
      ->capture_default_str();
  return options;
}

// `fill` makes the change of what was typed; false: it makes no sense.
Command MakeChange(
    CLI::App* app, std::shared_ptr<MemberOptions> options, std::string what,
    std::function<bool(const std::string&, const MemberOptions&, replica::MemberChange&)> fill) {
  return {app, [options = std::move(options), what = std::move(what), fill = std::move(fill)] {
            replica::MemberChange change;
            if (!fill(what, *options, change)) return static_cast<int>(kExitUsage);
            MemberRefusal refusal = MemberRefusal::kNone;
            const int code = RunClient(what, options->client, [&](Fiber& fiber, Client& client) {
              return Change(fiber, client, what, *options, change, &refusal);
            });
            if (refusal == MemberRefusal::kLearnerNotReady) {
              TellGap(what, options->client, change.steps.front().member.id);
            }
            return code;
          }};
}

Command AddOfOneId(CLI::App& group, const std::string& name, const std::string& help, Kind kind) {
  CLI::App* const app = group.add_subcommand(name, help);
  auto options = AddCommon(*app);
  app->add_option("ID", options->id, "Member ID in hexadecimal")->required();
  if (kind == Kind::kRemove) {
    app->add_flag("--force", options->is_forced, kForceRemovalHelp);
    app->add_option("--wait-seconds", options->wait_seconds,
                    "Longest wait for the member to hand over its copies")
        ->check(CLI::Range(1, 31'536'000))
        ->option_text("N (3600)");
  }
  return MakeChange(
      app, options, "member " + name,
      [kind](const std::string& what, const MemberOptions& typed, replica::MemberChange& change) {
        return AddSteps(what, kind, {typed.id}, change);
      });
}

Command AddAdd(CLI::App& group) {
  CLI::App* const app = group.add_subcommand("add", "Add members, or replace some in one step");
  auto options = AddCommon(*app);
  app->add_option("NAME", options->name, "Ignored: a member publishes its name when it starts");
  app->add_option("--peer-urls", options->peer_urls,
                  "Peer URLs of a new member; repeat the flag to add several members")
      ->required()
      ->allow_extra_args(false);
  app->add_flag("--learner", options->is_learner, "Add as a non-voting learner");
  app->add_option("--remove", options->removed,
                  "Member to replace; it keeps voting until the new members have caught up")
      ->allow_extra_args(false);
  app->add_flag("--force", options->is_forced, kForceRemovalHelp)->needs("--remove");
  return MakeChange(
      app, options, "member add",
      [](const std::string& what, const MemberOptions& typed, replica::MemberChange& change) {
        return AddMembers(what, Kind::kAdd, typed, NodeId(0), change) &&
               AddSteps(what, Kind::kRemove, typed.removed, change);
      });
}

Command AddUpdate(CLI::App& group) {
  CLI::App* const app = group.add_subcommand("update", "Update a member's peer URLs");
  auto options = AddCommon(*app);
  app->add_option("ID", options->id, "Member ID in hexadecimal")->required();
  app->add_option("--peer-urls", options->peer_urls, "New peer URLs, one per shard")
      ->required()
      ->expected(1);
  return MakeChange(
      app, options, "member update",
      [](const std::string& what, const MemberOptions& typed, replica::MemberChange& change) {
        replica::MemberChange named;
        return AddSteps(what, Kind::kUpdate, {typed.id}, named) &&
               AddMembers(what, Kind::kUpdate, typed, named.steps[0].member.id, change);
      });
}

Command AddList(CLI::App& group) {
  CLI::App* const app = group.add_subcommand("list", "List the members");
  auto options = AddCommon(*app);
  return {app, [options] {
            return RunClient("member list", options->client, [&](Fiber& fiber, Client& client) {
              return List(fiber, client, *options);
            });
          }};
}

int Transfer(Fiber& fiber, Client& client, NodeId target) {
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(target.value());
  const Client::Answer answer =
      AskLeader(fiber, client, "/etcdserverpb.Maintenance/MoveLeader", request.SerializeAsString());
  if (answer.ok()) return kExitOk;
  PrintError("leader transfer", answer.failures +
                                    " (name the endpoints of all members; the "
                                    "target must be a voter that has caught up)");
  return ExitCodeOf(answer);
}

}  // namespace

std::vector<Command> AddMember(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("member", "Add, remove and list members");
  group->require_subcommand(1);
  group->footer(kMemberFooter);
  return {AddList(*group),
          AddMemberCheck(*group),
          AddAdd(*group),
          AddUpdate(*group),
          AddOfOneId(*group, "remove", "Remove a member permanently", Kind::kRemove),
          AddOfOneId(*group, "promote", "Promote a caught-up learner to a voter", Kind::kPromote),
          AddOfOneId(*group, "demote", "Demote a voter to a learner", Kind::kDemote)};
}

Command AddLeader(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("leader", "Transfer leadership");
  group->require_subcommand(1);
  CLI::App* const app = group->add_subcommand("transfer", "Transfer leadership to another voter");
  auto options = std::make_shared<MemberOptions>();
  AddClientFlags(*app, options->client);
  app->add_option("ID", options->id, "Member ID of the new leader, in hexadecimal")->required();
  return {app, [options] {
            const std::optional<NodeId> target = ParseId(options->id);
            if (!target) {
              PrintError("leader transfer", absl::StrCat("'", options->id, "' is not an id"));
              return static_cast<int>(kExitUsage);
            }
            return RunClient("leader transfer", options->client, [&](Fiber& fiber, Client& client) {
              return Transfer(fiber, client, *target);
            });
          }};
}

}  // namespace lockstep::cli
