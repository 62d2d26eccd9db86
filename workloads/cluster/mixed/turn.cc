#include "workloads/cluster/mixed/turn.h"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/config/urls.h"
#include "kv/api/errors.h"
#include "kv/gateway/descriptors.h"
#include "kv/gateway/routes.h"
#include "workloads/cluster/mixed/message_text.h"
#include "workloads/cluster/mixed/overload.h"

namespace lockstep::mixed {
namespace {

constexpr int kLeaseIds = 4;
// No node concludes sooner that it has no quorum.
constexpr Duration kQuorumWaitMin = Milliseconds(250);
// For so long after an election or a change of the catalog, a node may still be acting on it.
constexpr Duration kSettlingTime = Seconds(2);
// A call may share a dial that began so much earlier.
constexpr Duration kDialTimeMax = Milliseconds(100);

Answer Lost(absl::string_view why) {
  return {static_cast<int>(edge::GrpcCode::kUnavailable), std::string(why)};
}

void JudgeOverload(Turn& turn, const Reply& reply, const OverloadWitness& overload) {
  Referee& referee = turn.stage.referee;
  if (referee.IsExempt({"exemption.kv_overload_under_faults"})) return;
  if (reply.method.ends_with("Stream") && turn.HasMetStreamLimit(turn.node, reply.called_ns))
    return;
  // Only a short deadline passes while a write waits behind its client's other writes.
  const bool has_room = turn.host.plan.has_room;
  if (sim::Exempts(has_room && turn.timeout < kCalmTimeout && overload.WasWindowFull(),
                   {"exemption.kv_window_was_full"}))
    return;
  // Some runs have tiny limits under every profile, and a node refuses what would be late.
  const bool is_tight = !has_room || !referee.is_patient;
  turn.Require(sim::Exempts(is_tight && overload.HasMetAnyLimit(), {"exemption.kv_limit_was_met"}),
               reply, "was refused without overload");
  referee.disturbance = {"exemption.kv_limit_was_met"};
}

// The catalog has turned the port off at some time.
bool WasPortWithdrawn(const Turn& turn) {
  const std::string setting = "_/config/keyspaces/" + turn.keyspace.name + "/port-offset";
  return std::ranges::any_of(turn.stage.cluster.system().ledger.events(), [&](const auto& event) {
    return event.second.kv().key() == setting && event.second.kv().value() == "0";
  });
}

// Methods outside the KV service may also need a settled leader, the main keyspace or all groups.
bool MayWaitForOthers(const Turn& turn, const Reply& reply) {
  ClusterModel& cluster = turn.stage.cluster;
  const int64_t since_ns = reply.called_ns - kSettlingTime.count();
  if (turn.ledger.SawElection(since_ns) || cluster.main().ledger.SawElection(since_ns)) return true;
  const bool needs_catalog = reply.method.starts_with("/lockstep.admin.") ||
                             reply.method.starts_with("/lockstep.ranges.") ||
                             reply.method.ends_with("Backup");
  if (!needs_catalog) return false;
  // No ledger follows the elections of partitions.
  const Ledger& catalog = cluster.system().ledger;
  return catalog.at(catalog.position()).applied_ns >= since_ns ||
         !catalog.model().Rows(PrefixRange("_/partitions/")).empty() ||
         std::ranges::any_of(cluster.keyspaces(), [&](const auto& keyspace) {
           return keyspace.second.ledger.SawElection(since_ns);
         });
}

bool ExplainsUnavailable(const Turn& turn, const Reply& reply, Duration took) {
  const Referee& referee = turn.stage.referee;
  const bool is_kv = reply.method.starts_with("/etcdserverpb.KV/");
  const bool was_replaced = sim::WasReached(referee.world, {"upgrade.old_program_replaced"});
  return referee.IsExempt({"exemption.kv_unavailable"}) ||
         (!reply.answer.body.starts_with("etcdserver: ") &&
          turn.MayFindPortClosed(reply.called_ns)) ||
         sim::Exempts(took >= turn.timeout / 2, {"exemption.kv_short_timeout"}) ||
         sim::Exempts(turn.ledger.SawElection(reply.called_ns), {"exemption.kv_election"}) ||
         sim::Exempts(sim::WasReached(referee.world, {"raft.snapshot_needed"}),
                      {"exemption.kv_snapshot"}) ||
         sim::Exempts((!turn.host.plan.go_on() && reply.answer == Refuse(kv::kStopped)) ||
                          (!is_kv && was_replaced),
                      {"exemption.kv_old_program_replaced"}) ||
         sim::Exempts(!is_kv && MayWaitForOthers(turn, reply), {"exemption.kv_method_waits"});
}

// The catalog had no row with that prefix shortly before the call.
bool CatalogLacked(const Turn& turn, const Reply& reply, const std::string& prefix) {
  const Ledger& catalog = turn.stage.cluster.system().ledger;
  size_t position = catalog.position();
  while (position > 0 && catalog.at(position).applied_ns >= reply.called_ns - kSettlingTime.count())
    --position;
  return catalog.at(position).model.Rows(PrefixRange(prefix)).empty();
}

// A new cluster agrees on its versions after its first election.
bool MayLackVersion(const Turn& turn, const Reply& reply) {
  return turn.stage.features.Has(Feature::kOldMembers) ||
         turn.stage.referee.world.rates().upgrades != 0 ||
         turn.ledger.SawElection(reply.called_ns - kSettlingTime.count());
}

// What a refusal says must be true.
bool ExplainsOwnRefusal(const Turn& turn, const Reply& reply) {
  const auto says = [&](const char* words) { return absl::StrContains(reply.answer.body, words); };
  // JudgeOverload and JudgeRate have judged these.
  if (reply.answer == Refuse(kv::kTooManyRequests) || says("--user-rate-limit")) return true;
  if (reply.answer.code == static_cast<int>(edge::GrpcCode::kResourceExhausted)) {
    return says(" backups") ? reply.method.ends_with("Backup")
                            : turn.HasMetLimit({"exemption.kv_limit_was_met"});
  }
  // Clients ask only for repairs that must be refused.
  if (says(" is not lost") || says("taken over this repair"))
    return reply.method.ends_with("Repair");
  if (says("no system group")) return CatalogLacked(turn, reply, "_/");
  if (says("has no partitions")) return CatalogLacked(turn, reply, "_/partitions/");
  if (says("copies the user root")) {
    return turn.ledger.Any(reply.local, [](const State& state) {
      return state.model.auth().PasswordOf(kRoot).empty();
    });
  }
  const bool is_unsettled = turn.ledger.SawElection(reply.called_ns - kSettlingTime.count());
  if (says("does not lead")) return !turn.ledger.progress(turn.node).leads || is_unsettled;
  if (says("did not report its")) return turn.timeout < kCalmTimeout || is_unsettled;
  return (says("upgrade") || says("version") || says("too old")) && MayLackVersion(turn, reply);
}

// A fault fills queues and disks, silences members and moves leaders. It explains no refusal that
// rests on the catalog, unless it has let a node read a stale one.
bool MayFollowFromFault(const Turn& turn, const Reply& reply) {
  const auto says = [&](const char* words) { return absl::StrContains(reply.answer.body, words); };
  const Referee& referee = turn.stage.referee;
  constexpr std::array kTransient = {"does not lead",
                                     "did not report its",
                                     "does not answer",
                                     "must be up",
                                     "term has ended",
                                     "pin has expired",
                                     " is moving",
                                     "upgrade",
                                     "version",
                                     "too old",
                                     "session was superseded"};
  const bool is_transient =
      reply.answer.code == static_cast<int>(edge::GrpcCode::kResourceExhausted) ||
      std::ranges::any_of(kTransient, says);
  if (is_transient) return referee.IsExempt({"exemption.kv_own_method_failed"});
  return kv::IsExemptByDrift(referee.world, referee.clocks) ||
         kv::IsExemptByFrozenClock(referee.world) || kv::IsExemptByLastingFault(referee.world);
}

// Lockstep's own methods keep the codes that etcd's turn into UNAVAILABLE.
bool ExplainsOwnError(const Turn& turn, const Reply& reply, Duration took) {
  using enum edge::GrpcCode;
  switch (static_cast<edge::GrpcCode>(reply.answer.code)) {
    case kUnknown:
    case kInternal:
      return kv::IsExemptByStorageFault(turn.stage.referee.world);
    case kAborted:
    case kFailedPrecondition:
    case kResourceExhausted:
      return sim::Exempts(ExplainsOwnRefusal(turn, reply), {"exemption.kv_own_method_refused"}) ||
             MayFollowFromFault(turn, reply);
    default:
      return ExplainsUnavailable(turn, reply, took);
  }
}

// For RESOURCE_EXHAUSTED from a method of etcd.
bool ExplainsExhaustion(const Turn& turn, const Reply& reply) {
  const auto says = [&](const char* words) { return absl::StrContains(reply.answer.body, words); };
  // JudgeOverload, JudgeRate and IsDefinite have judged these.
  if (reply.answer == Refuse(kv::kTooManyRequests) || says("--user-rate-limit") ||
      reply.answer == Refuse(kv::kNoSpace))
    return true;
  if (says("--user-space-limit"))
    return sim::Exempts(turn.stage.quota.bytes_max > 0, {"exemption.kv_user_space"});
  return turn.HasMetLimit({"exemption.kv_limit_was_met"}) ||
         turn.stage.referee.IsExempt({"exemption.kv_overload_under_faults"});
}

// An error that says nothing about the state needs a cause of its kind.
bool HasCause(const Turn& turn, const Reply& reply, Duration took) {
  using enum edge::GrpcCode;
  if (reply.method.starts_with("/lockstep.") && reply.answer.code != static_cast<int>(kDataLoss))
    return ExplainsOwnError(turn, reply, took);
  const Referee& referee = turn.stage.referee;
  const auto is_corrupt = [](const State& state) { return state.model.HasAlarm(pb::CORRUPT); };
  switch (static_cast<edge::GrpcCode>(reply.answer.code)) {
    case kDataLoss:
      return turn.ledger.Any(reply.local, is_corrupt) || kv::IsExemptByStorageFault(referee.world);
    case kUnknown:
    case kInternal:
      return kv::IsExemptByStorageFault(referee.world);
    case kResourceExhausted:
      return ExplainsExhaustion(turn, reply);
    case kFailedPrecondition:
      return sim::Exempts(absl::StrContains(reply.answer.body, "newer members") &&
                              MayLackVersion(turn, reply),
                          {"exemption.kv_version_not_agreed"}) ||
             referee.IsExempt({"exemption.kv_refused_under_faults"});
    default:
      return ExplainsUnavailable(turn, reply, took);
  }
}

}  // namespace

Turn::Turn(Fiber& its_fiber, Stage& its_stage, Host& its_host, Keyspace& its_keyspace,
           uint64_t seed)
    : fiber(its_fiber),
      stage(its_stage),
      host(its_host),
      keyspace(its_keyspace),
      ledger(keyspace.ledger),
      requests(base::Mix64(seed),
               {.name = absl::StrCat(absl::Hex(seed >> 32)),
                .keys = stage.keys,
                .lease_permille = stage.features.Has(Feature::kLeases) && seed % 2 == 0 ? 1 : 0,
                .leases = kLeaseIds}),
      timeout(kCalmTimeout),
      random_(seed) {
  if (!stage.referee.is_patient) timeout = Milliseconds(Chance(70) ? 400 : 2500);
  ChooseNode();
}

void Turn::ChooseNode() {
  node = host.node;
  if (Chance(50))
    node = Pick(*stage.cluster.main().ledger.at(stage.cluster.main().ledger.position()).members)
               .first -
           1;
  if (Chance(3)) node = Below(host.plan.endpoints.size());
}

void Turn::JoinBurst(uint64_t seed) {
  base::SequentialRandom shared(seed);
  focus_ = shared.Next() | 1;
  const auto& members =
      *stage.cluster.main().ledger.at(stage.cluster.main().ledger.position()).members;
  const auto member =
      std::next(members.begin(), static_cast<int64_t>(shared.Below(members.size())));
  if (shared.Below(2) == 0) node = member->first - 1;
}

std::optional<std::string> Turn::BurstKey() {
  if (focus_ == 0 || Chance(25)) return std::nullopt;
  const std::string key = kv::KvWorkload(focus_, {.keys = stage.keys}).DeleteRange().key();
  return key.empty() ? "k" : key;
}

std::string Turn::Key() {
  if (const std::optional<std::string> key = BurstKey()) return *key;
  if (Chance(30)) {
    const auto rows = ledger.model().Rows(PrefixRange("k"));
    if (!rows.empty()) return Pick(rows).key();
  }
  const std::string key = requests.DeleteRange().key();
  return key.empty() ? "k" : key;
}

std::string Turn::Value() {
  const std::string padding(Chance(10) ? Below(200) : 0, '.');
  return absl::StrCat(absl::Hex(random_.Next() >> 24), padding);
}

int64_t Turn::Lease() {
  const auto leases = ledger.model().keys().LeaseTtls();
  if (focus_ != 0 && !leases.empty() && Chance(75))
    return std::next(leases.begin(), static_cast<int64_t>(focus_ / 2 % leases.size()))->first;
  if (!leases.empty() && Chance(80)) return Pick(leases).first;
  return Between(1, kLeaseIds);
}

runtime::Address Turn::Address() const {
  return replica::ShiftPorts({host.plan.endpoints[node]}, keyspace.port_offset).front();
}

std::shared_ptr<edge::GrpcChannel> Turn::Channel() {
  std::shared_ptr<edge::GrpcChannel>& channel = host.channels[Address()];
  if (channel != nullptr) return channel;
  edge::GrpcChannelOptions options;
  // With a small window, a watcher that pauses falls behind.
  if (host.plan.seed % 2 == 0) options.limits.stream_window_bytes = 1024;
  channel = std::make_shared<edge::GrpcChannel>(host.environment.scheduler,
                                                host.environment.network, Address(), options);
  return channel;
}

edge::Metadata Turn::Metadata() const {
  edge::Metadata metadata = headers;
  if (!login.token.empty()) metadata.Add("token", login.token);
  return metadata;
}

bool Turn::IsDefinite(const Answer& answer) const {
  using enum edge::GrpcCode;
  const std::string& text = answer.body;
  switch (static_cast<edge::GrpcCode>(answer.code)) {
    case kCancelled:
    case kDeadlineExceeded:
    case kAborted:
    case kUnavailable:
      return false;
    // A node gives the errors of the two alarms for its own disk, too.
    case kResourceExhausted:
      return text == kv::kNoSpace.text && !kv::IsExemptByFullDisk(stage.referee.world);
    case kDataLoss:
      return !stage.referee.IsExempt({"exemption.kv_data_loss_not_compared"});
    // Failures of a node have these codes, but not etcd's texts.
    case kUnknown:
    case kInternal:
    case kFailedPrecondition:
      return !absl::StrContains(text, "newer members") &&
             (text.starts_with("etcdserver: ") || text.starts_with("auth: ") ||
              text.starts_with("election: ") || text.starts_with("mutex: "));
    default:
      return true;
  }
}

void Turn::JudgeRate(const Reply& reply, int64_t called_ns) {
  if (reply.ok() || !absl::StrContains(reply.answer.body, "--user-rate-limit"))
    return stage.rates.OnReturned(node, login.user, stage.referee.now_ns(), reply.is_definite);
  const auto violation = stage.rates.OnRefused(node, login.user, called_ns);
  // The simulator's operator uses root's rate, too.
  if (violation && !sim::Exempts(login.user == kRoot, {"exemption.kv_operator_used_rate"}) &&
      !kv::IsExemptByFrozenClock(stage.referee.world))
    ledger.Fail(violation->oracle, violation->verdict + " at " + violation->where);
}

std::vector<std::string> Turn::KeysOf(const std::string& method, const std::string& request) const {
  std::set<std::string> keys;
  for (const pb::RangeRequest& range : RangesOf(method, request)) {
    keys.insert(range.key());
    for (const mvccpb::KeyValue& row : ledger.model().Rows(range)) keys.insert(row.key());
  }
  return {keys.begin(), keys.end()};
}

Reply Turn::Exchange(const std::string& method, const std::string& request,
                     absl::FunctionRef<void(Reply&)> send) {
  const uint64_t id = ++stage.invoked;
  sim::Recorder* const recorder = host.plan.recorder;
  if (recorder != nullptr) {
    recorder->OnInvoked(
        {stage.referee.now_ns()},
        {id, host.plan.index, Address(),
         ShowRequest(method, request) + (login.user.empty() ? "" : " as " + login.user),
         KeysOf(method, request), request});
  }
  const size_t called = ledger.position();
  const Ledger::Progress progress = ledger.progress(node);
  const MonoTime began = fiber.now();
  Reply reply{method, request};
  const int64_t called_ns = reply.called_ns = stage.referee.now_ns();
  stage.rates.OnCall(node, login.user);
  const OverloadWitness overload(stage.referee.world);
  const bool may_be_stale =
      sim::Exempts(!stage.referee.clocks.leases_hold && ledger.HasDeposedLeader(),
                   {"exemption.kv_deposed_leader"});
  send(reply);
  const Duration took = fiber.now() - began;
  stage.referee.was_late |= took >= kLateAfter && !ledger.SawElection(called_ns);
  reply.is_definite = IsDefinite(reply.answer);
  JudgeRate(reply, called_ns);
  reply.during = {called, ledger.position()};
  reply.local = {ledger.OldestAt(node, progress), ledger.position()};
  reply.fresh = may_be_stale ? reply.local : reply.during;
  if (recorder != nullptr)
    recorder->OnReturned({stage.referee.now_ns()}, id,
                         reply.is_definite ? ShowAnswer(method, reply.answer) : "");
  if (reply.answer == Refuse(kv::kTooManyRequests)) JudgeOverload(*this, reply, overload);
  reply.freshest = took < std::min(timeout / 4, kQuorumWaitMin) ? reply.fresh : reply.local;
  if (reply.is_definite) {
    ++stage.completed;
    stage.first_answer_ns.emplace(Address(), stage.referee.now_ns());
    host.node = node;
  } else if (took >= timeout && !(stage.referee.is_patient && stage.referee.IsUndisturbed())) {
    host.channels.erase(Address());
  }
  Require(took < kCalmTimeout * 9 / 10 || stage.referee.IsExempt({"exemption.kv_call_hung"}), reply,
          "hung in a run without faults");
  Require(reply.is_definite || HasCause(*this, reply, took), reply, "failed without a cause");
  if (reply.ok() && reply.messages.empty() && method.starts_with("/etcdserverpb.KV/"))
    Require(IsOwn(HeaderOf(reply.answer), called_ns), reply, "has a wrong header");
  return reply;
}

Reply Turn::Call(const std::string& method, const std::string& request) {
  return Exchange(method, request, [&](Reply& reply) {
    std::vector<std::string_view> paths;
    if (stage.features.Has(Feature::kGateway) && Chance(25)) {
      for (const kv::Route& route : kv::Routes()) {
        if (route.method == method) paths.push_back(route.path);
      }
    }
    if (!paths.empty()) {
      reply.answer = PostJson(Pick(paths), reply);
      return;
    }
    const edge::Metadata metadata = Metadata();
    const edge::GrpcResult result =
        Channel()->Call(fiber, method, request, {fiber.now() + timeout, &metadata});
    reply.answer = {static_cast<int>(result.code), result.ok() ? result.response : result.message};
    if (result.outcome != edge::GrpcOutcome::kAnswered) reply.answer = Lost(result.message);
  });
}

Answer Turn::PostJson(std::string_view path, const Reply& call) {
  if (!stage.json) stage.json.emplace(gateway::JsonSchema{std::string(kv::Descriptors())});
  const gateway::MethodTypes types = stage.json->TypesOf(call.method);
  edge::HttpRequest request;
  request.method = "POST";
  request.target = "/v3" + std::string(path);
  request.body = stage.json->ToJson(fiber, types.request, call.request).value();
  if (!login.token.empty()) request.headers.Add("Authorization", login.token);
  // On a kept connection the client would repeat requests.
  edge::HttpClient client(host.environment.network, Address());
  const auto response = client.Send(fiber, request, fiber.now() + timeout);
  if (!response.ok()) return Lost(response.status().message());
  if (response->status == 200)
    return {0, stage.json->ToBytes(types.response, response->body).value()};
  const boost::json::value error = boost::json::parse(response->body);
  return {static_cast<int>(error.at("code").as_int64()),
          std::string(error.at("message").as_string())};
}

Reply Turn::Stream(const std::string& method, const std::vector<std::string>& messages) {
  return Exchange(method, messages.front(), [&](Reply& reply) {
    reply.answer = Lost("the stream did not end");
    const MonoTime deadline = fiber.now() + timeout;
    const edge::Metadata metadata = Metadata();
    const auto channel = Channel();
    const StreamCensus::Entry counted(stage.streams, node);
    const auto opened = channel->OpenStream(fiber, method, {deadline, &metadata});
    if (!opened.ok()) return;
    edge::GrpcClientStream& stream = **opened;
    for (const std::string& message : messages) stream.Write(fiber, message);
    stream.EndWrites();
    for (std::string message; stream.Read(fiber, &message, deadline);)
      reply.messages.push_back(message);
    if (!stream.is_done() || stream.outcome() != edge::GrpcOutcome::kAnswered) return;
    reply.answer = {static_cast<int>(stream.status().code), stream.status().message};
  });
}

void Turn::Require(bool holds, const Reply& reply, const std::string& problem) const {
  if (holds) return;
  ledger.Fail("model: answer",
              absl::StrCat(reply.method.substr(reply.method.rfind('/') + 1), " ", problem,
                           "; client c", host.plan.index + 1, " as '", login.user, "' sent ",
                           ShowRequest(reply.method, reply.request), " to ", Address(), " at ",
                           reply.called_ns, reply.ok() ? "" : "; it got " + Show(reply.answer),
                           "; between entries ", ledger.at(reply.during.first).index, " and ",
                           ledger.at(reply.during.last).index));
}

bool Turn::IsOwn(const pb::ResponseHeader& header, int64_t called_ns) const {
  return header.member_id() == node + 1 && header.cluster_id() != 0 &&
         (header.raft_term() > 0 ||
          sim::Exempts(ledger.SawElection(called_ns), {"exemption.kv_election"}) ||
          stage.referee.IsExempt({"exemption.kv_term_unknown"}));
}

bool Turn::MayFindPortClosed(int64_t called_ns) const {
  const auto first = stage.first_answer_ns.find(Address());
  const bool was_open =
      first != stage.first_answer_ns.end() && first->second + kDialTimeMax.count() < called_ns;
  return sim::Exempts(!was_open, {"exemption.kv_port_not_open"}) ||
         sim::Exempts(sim::WasReached(stage.referee.world, {"upgrade.old_program_replaced"}),
                      {"exemption.kv_old_program_replaced"}) ||
         sim::Exempts(WasPortWithdrawn(*this), {"exemption.kv_keyspace_port_may_move"});
}

bool Turn::HasMetLimit(const marks::Mark& exemption) const {
  sim::World& world = stage.referee.world;
  return sim::Exempts(OverloadWitness(world).HasMetAnyLimit() ||
                          sim::WasReached(world, {"replica.write_waits_for_window"}),
                      exemption);
}

bool Turn::HasMetStreamLimit(size_t at_node, int64_t since_ns) const {
  return sim::Exempts(
      stage.features.Has(Feature::kStreamLimit) && stage.streams.WasFull(at_node, since_ns),
      {"exemption.kv_stream_limit"});
}

bool Turn::ExplainsRefusal(const Answer& refusal, Window local, Expected expected) const {
  return IsAuthRefusal(refusal) && ledger.Any(local, [&](const State& state) {
    const AuthModel& auth = state.model.auth();
    if (auth.revision() >= login.revision) return expected(state) == refusal;
    // A node catches up when it sees a newer token, unless it still has an older signing key.
    return auth.is_enabled() && auth.enabled_at() < ledger.model().auth().enabled_at() &&
           refusal == Refuse(kv::kInvalidAuthToken);
  });
}

void Turn::Judge(const Reply& reply, Window window, Expected expected) {
  if (sim::Exempts(!reply.is_definite, {"exemption.kv_outcome_unknown"})) return;
  const auto fits = [&](const State& state) { return Matches(expected(state), reply.answer); };
  if (ledger.Any(window, fits)) return;
  const bool must_be_fresh = stage.features.Has(Feature::kFreshDenials) &&
                             reply.method.starts_with("/etcdserverpb.KV/") &&
                             reply.answer == Refuse(kv::kPermissionDenied);
  if (sim::Exempts(!must_be_fresh && ExplainsRefusal(reply.answer, reply.local, expected),
                   {"exemption.kv_node_lagged_in_auth"}))
    return;
  Require(false, reply,
          "fits no state of the model; against the newest: " +
              ShowWrongAnswer(reply.method, reply.answer, expected(ledger.at(window.last))));
}

bool Turn::JudgeAccess(const Reply& reply, Window window, bool needs_root) {
  const bool is_admitted = !IsAuthRefusal(reply.answer);
  Judge(reply, window, [&](const State& state) {
    const AuthModel& auth = state.model.auth();
    const Answer access = needs_root ? auth.CheckRoot(login) : auth.CheckUser(login);
    return access.code == 0 && is_admitted ? reply.answer : access;
  });
  return reply.is_definite && is_admitted;
}

void Turn::JudgeWrite(const Reply& reply, const std::string& command,
                      Answer (*convert)(const Answer&)) {
  const auto expected = [&](const State& state) {
    const Answer answer = state.model.Try(login, command);
    return convert == nullptr ? answer : convert(answer);
  };
  if (!reply.ok()) return Judge(reply, reply.fresh, expected);
  if (stage.audit) stage.audit->OnChanged(Address());
  for (size_t at = reply.during.first; at < reply.during.last; ++at) {
    // A node with an audit log adds this field to a revocation.
    const std::string& logged = ledger.at(at + 1).command;
    const bool is_same =
        logged == command || logged == command + std::string(kv::kDeletedKeysField);
    if (is_same && Matches(expected(ledger.at(at)), reply.answer)) return;
  }
  Require(false, reply,
          "succeeded without a log entry that gives this user this answer; it got " +
              ShowAnswer(reply.method, reply.answer));
}

Reply Turn::Read(const std::string& method, CommandKind kind, const Message& request,
                 bool is_local) {
  Reply reply = Call(method, request.SerializeAsString());
  const std::string query = kv::EncodeCommand(kind, request);
  Judge(reply, is_local ? reply.local : reply.fresh,
        [&](const State& state) { return state.model.Try(login, query); });
  return reply;
}

Reply Turn::Write(const std::string& method, CommandKind kind, const Message& request) {
  const std::string command = kv::EncodeCommand(kind, request);
  // Nodes propose compactions, too.
  const bool is_counted = kind != CommandKind::kCompact;
  if (is_counted) ledger.CountSent(command, 1);
  const int64_t called_ns = stage.referee.now_ns();
  Reply reply = Call(method, request.SerializeAsString());
  JudgeWrite(reply, command);
  if (reply.ok() && ledger.progress(node).leads)
    ledger.OnLeaderWrote(called_ns, HeaderOf(reply.answer).raft_term());
  const bool is_refused = (reply.is_definite && !reply.ok()) ||
                          reply.answer == Refuse(kv::kTooManyRequests) ||
                          reply.answer == Refuse(kv::kNoLeader);
  if (is_counted && is_refused) ledger.CountSent(command, -1);
  return reply;
}

}  // namespace lockstep::mixed
