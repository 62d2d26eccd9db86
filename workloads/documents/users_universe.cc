// UsersRun of runs.h.
#include <algorithm>
#include <deque>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/token_list.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/syncer.h"
#include "framework/access/jwt.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/http/http_server.h"
#include "framework/members/history_keeper.h"
#include "framework/node/backup/backup_service.h"
#include "framework/recovery/directory_builder.h"
#include "framework/store/memory_store.h"
#include "sim/cluster/recovery_drill.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/repeated_requests.h"
#include "workloads/documents/restored_hubs.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

// The Ed25519 key of RFC 8037, appendix A.
std::unique_ptr<edge::SignatureKey> MakeIssuerKey() {
  const std::string der = absl::HexStringToBytes(
      "302e020100300506032b657004220420"
      "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60");
  const std::string label = "PRIVATE KEY-----\n";
  const std::string pem =
      absl::StrCat("-----BEGIN ", label, absl::Base64Escape(der), "\n-----END ", label);
  return edge::SignatureKey::Make("EdDSA", "", pem).value();
}
constexpr char kIssuerKeys[] = R"({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k",
    "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]})";

// The path of a file with the text, or "".
std::string FileWithText(sim::SimDiskCore& disk, const std::string& directory, const char* text) {
  for (const std::string& name : disk.List(directory).value_or(std::vector<std::string>())) {
    std::string path = directory.empty() ? name : absl::StrCat(directory, "/", name);
    const auto inode = disk.Find(path);
    if (inode == nullptr) continue;
    if (inode->is_directory) {
      if (std::string found = FileWithText(disk, path, text); !found.empty()) return found;
      continue;
    }
    std::string bytes(inode->image.size(), '\0');
    inode->image.Read(0, absl::MakeSpan(bytes));
    if (bytes.find(text) != std::string::npos) return path;
  }
  return "";
}

// A member that forwards a push and then hears nothing. It sends the push again to the next leader,
// after the other members have purged their logs.
struct Laggard final {
  void Make(Fiber& fiber, sim::Stage& stage, std::string_view text) {
    awaited = text;
    while (member == nullptr && !stage.is_healed()) fiber.SleepFor(sim::Stage::kStep);
    awaited.clear();
  }

  void OnRequest(NodeId node, const edge::HttpRequest& request) {
    if (awaited.empty() || member != nullptr || !absl::StrContains(request.body, awaited)) return;
    // A member's first push needs a linearizable read before it is forwarded.
    if (pushed_to.insert(node).second) return;
    for (const auto& one : hub->nodes()) {
      if (one->id() == node) member = one.get();
    }
    for (const auto& other : hub->nodes()) {
      if (other.get() != member) hub->network().Cut(other->host(), member->host());
    }
  }

  void Release(Fiber& fiber, sim::Stage& stage) const {
    if (member == nullptr) return;
    fiber.SleepFor(Seconds(4));  // a purge waits for this member twice
    marks::Sometimes(!stage.is_healed(), {"hub.laggard_returns"});
    for (const auto& other : hub->nodes()) {
      if (other.get() == member) continue;
      if (!stage.is_healed()) {
        // Otherwise the link would deliver what it has held.
        hub->network().ResetAll(other->host(), member->host());
        if (other->running()) other->PowerFails();
      }
      hub->network().Restore(other->host(), member->host());
    }
  }

  sim::Cluster* hub = nullptr;
  std::string awaited;
  std::set<NodeId> pushed_to;
  sim::SimNode* member = nullptr;
};

class LaggardModule final : public Module {
 public:
  LaggardModule(const ModuleHost& host, Laggard* laggard)
      : node_(host.environment.node), laggard_(*laggard) {}

  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override {
    return std::make_unique<Guard>(*this, next);
  }

 private:
  struct Guard final : edge::HttpHandler {
    Guard(LaggardModule& owner, edge::HttpHandler& hub) : module(owner), next(hub) {}
    edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
      module.laggard_.OnRequest(module.node_, request);
      return next.Handle(fiber, request);
    }
    edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
      return next.Refuse(refusal);
    }

    LaggardModule& module;
    edge::HttpHandler& next;
  };

  const NodeId node_;
  Laggard& laggard_;
};

class UsersUniverse final {
 public:
  explicit UsersUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    sim::ClusterShape shape;
    shape.log_segment_bytes = 16'384;  // so that segments are recycled
    sim::Cluster& hub = stage_.AddCluster(shape, [this](replica::NodeOptions& node) {
      RepeatHubRequests(stage_, node);
      AddModule<LaggardModule>(node, &laggard_);
      ConfigureUsersHub(node);
    });
    laggard_.hub = &hub;
    has_laggard_ = stage_.Happens("nemesis.laggard", random_.Below(2) == 0);
    hub.Start();
    stage_.Boot(stage_.AddHost({NodeId(151), "login"}),
                std::bind_front(&UsersUniverse::ServeKeys, this));
    stage_.Boot(stage_.AddHost({NodeId(150), "operator"}),
                std::bind_front(&UsersUniverse::Operate, this));
    for (const char* user : {"ann", "ann", kErased, kErased, kRevoked}) {
      Device& device = devices_.emplace_back(Device{user});
      fleet_.Boot(absl::StrCat(user, devices_.size()), [this, &device](Fiber& fiber, Store& store) {
        return Live(fiber, store, device);
      });
    }
    fleet_.Run(Seconds(has_laggard_ ? 12 : 8), Seconds(600));
    if (stage_.has_failed()) return;
    for (const auto& node : hub.nodes()) ExpectNoTrace(*node);
    for (const Device& device : devices_) {
      if (device.user == kErased && device.has_synced) ExpectNoTrace(*fleet_.host(device.node));
    }
    CheckPurges(hub);
    if (!backup_.empty())
      CheckRepeatedRestore(stage_, {backup_, ConfigureUsersHub, JwtOf("ann"), epoch_});
  }

 private:
  static constexpr char kErased[] = "bob";
  static constexpr char kRevoked[] = "cat";
  static constexpr char kConfided[] = "what bob has confided";
  static constexpr Duration kPatience = Seconds(200);
  static constexpr int64_t kQuota = 60'000;
  static constexpr size_t kBallastBytes = 4000;

  struct Device final {
    std::string user;
    NodeId node{};
    bool has_synced = false;
  };

  static void ConfigureUsersHub(replica::NodeOptions& node) {
    const access::JwtIssuer issuer{.keys = edge::ParseHttpUrl("http://login:80/keys").value(),
                                   .name = "login",
                                   .audience = "web,hub",
                                   .refresh = Seconds(2),
                                   .audience_claim = "azp"};
    const AppTokenOptions tokens{.issuer = issuer,
                                 .tenant_claim = "a.example/org.id",
                                 .shared_spaces = {"wiki", "team-*", "!team-lead", "s*"}};
    CHECK(std::ranges::all_of(tokens.shared_spaces, IsSharedSpacePattern));
    ConfigureHub(node, {.admin_token_hash = TokenHash(HubOperator::kToken),
                        .space_bytes_max = kQuota,
                        .app_tokens = tokens});
    node.initial_machine_version = UINT32_MAX;
  }

  absl::Status ServeKeys(Fiber& fiber, runtime::Environment& environment) {
    edge::HttpRegistry pages;
    pages.AddGet("/keys", [this](Fiber&, const edge::HttpRequest&) {
      const bool is_away =
          !stage_.is_healed() && stage_.Happens("nemesis.key_server", random_.Below(4) == 0);
      return edge::PlainText(is_away ? 503 : 200, kIssuerKeys);
    });
    edge::HttpServer server(environment.scheduler, environment.trace, pages);
    ASSIGN_OR_RETURN(const auto listener, environment.network.Listen("login:80"));
    server.Serve(fiber, *listener);
    return absl::OkStatus();
  }

  // The nodes' clocks jump, so a token expires either long ago or in the far future.
  std::string JwtOf(const std::string& user, bool is_expired = false, const char* more = "") const {
    const std::string claims =
        absl::StrCat(R"({"iss": "login", "azp": "hub", "a.example/org": {"id": "ours"}, "sub": ")",
                     user, R"(", "exp": )", is_expired ? "1" : "9000000000", more, "}");
    return access::SignJwt(*key_, claims, "k");
  }

  HubOperator::Answer Post(Fiber& fiber, runtime::Environment& environment,
                           const std::string& token, const char* path, const std::string& body) {
    for (const MonoTime until = fiber.now() + kPatience;; fiber.SleepFor(sim::Stage::kStep)) {
      auto answer = admin_.Call(fiber, environment, token, "POST", path, body);
      // 409: the members have yet to agree on the protocol of the JSON API.
      if (answer.ok() && answer->first != 503 && answer->first != 409) return *std::move(answer);
      if (fiber.now() < until) continue;
      stage_.Fail(absl::StrCat(path, " keeps failing: ",
                               answer.ok() ? ToJson(answer->second) : answer.status().ToString()));
    }
  }

  absl::Status Operate(Fiber& fiber, runtime::Environment& environment) {
    const auto administer = [&](const char* path, const std::string& body) {
      return Post(fiber, environment, HubOperator::kToken, path, body);
    };
    const auto made =
        administer("/v1/tokens", R"({"tenant": "ours", "ns": ["cat"], "perms": ["push", "pull"]})");
    revoked_token_ = Fields(made.second.view()).String("token");
    // A laggard needs most of the time before the faults end.
    if (!has_laggard_)
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(1000 + random_.Below(5000))));
    RETURN_IF_ERROR(CheckRestoreSuspendsToken(fiber, environment));
    const std::string erase = R"({"tenant": "ours", "ns": "bob", "wait_ms": 0, "force": true})";
    if (has_laggard_) laggard_.Make(fiber, stage_, kConfided);
    is_erasure_begun_ = true;
    if (administer("/v1/users/erase", erase).first / 100 != 2)
      return absl::InternalError("the hub refuses the erasure");
    is_erased_ = true;
    laggard_.Release(fiber, stage_);
    is_revocation_begun_ = true;
    // An attempt without an answer may have revoked it already.
    administer("/v1/tokens/revoke", R"({"id": ")" + TokenIdOf(TokenHash(revoked_token_)) + "\"}");
    is_revoked_ = true;
    RETURN_IF_ERROR(FillQuota(fiber, environment));
    RETURN_IF_ERROR(Churn(fiber, environment));
    RETURN_IF_ERROR(TryNamesOfOthers(fiber, environment));
    for (const MonoTime until = fiber.now() + kPatience;; fiber.SleepFor(Milliseconds(200))) {
      const auto [status, answer] = administer("/v1/users/erase", erase);
      if (status == 200) break;
      if (fiber.now() > until) return absl::InternalError("the erasure hangs: " + ToJson(answer));
    }
    // The JWT is still valid. No file may get what it sends, to whichever namespace.
    const std::string trespass =
        absl::StrCat(R"({"tenant": "ours", "ns": "ann", "note": ")", kConfided, "\"}");
    if (Post(fiber, environment, JwtOf(kErased), "/v1/push", trespass).first != 403)
      return absl::InternalError("an erased user's JWT is not refused");
    is_operator_done_ = true;
    return absl::OkStatus();
  }

  absl::Status TryNamesOfOthers(Fiber& fiber, runtime::Environment& environment) {
    struct Attempt final {
      const char* subject;
      const char* claims;
      int status;
    };
    for (const Attempt& attempt : {Attempt{"default", "", 401},
                                   {"wiki", "", 401},
                                   {"team-a", "", 401},
                                   {"team-lead", "", 200},
                                   {"Ann", "", 200},
                                   {R"(ann\u0000)", "", 200},
                                   {"*", "", 200},
                                   {"ann", R"(, "sts": "pending")", 401},
                                   {"ann", R"(, "sub_verified": false)", 401},
                                   {"ann", R"(, "sub_verified": "false")", 401},
                                   {"ann", R"(, "a.example/org.id": "theirs")", 401}}) {
      const auto [status, answer] =
          Post(fiber, environment, JwtOf(attempt.subject, /*is_expired=*/false, attempt.claims),
               "/v1/find", R"({"coll": "drafts", "filter": {}})");
      if (status != attempt.status || absl::StrContains(ToJson(answer), "xxxx")) {
        return absl::InternalError(absl::StrCat("the subject ", attempt.subject, attempt.claims,
                                                " gets HTTP ", status, " or another's drafts"));
      }
    }
    const auto erasure = Post(fiber, environment, HubOperator::kToken, "/v1/users/erase",
                              R"({"tenant": "ours", "subject": "wiki", "force": true})");
    return erasure.first == 403 ? absl::OkStatus()
                                : absl::InternalError("a subject erases a shared namespace");
  }

  // The backup cannot know of the revocation that follows it.
  absl::Status CheckRestoreSuspendsToken(Fiber& fiber, runtime::Environment& environment) {
    edge::HttpRequest request;
    request.method = "GET";
    request.target = replica::kBackupPath;
    request.headers.Add("Authorization", absl::StrCat("Bearer ", HubOperator::kToken));
    const auto response = edge::HttpClient(environment.network, HubAddresses()[random_.Below(3)])
                              .Send(fiber, request, fiber.now() + Seconds(3));
    if (!response.ok() || response->status != 200) return absl::OkStatus();
    ASSIGN_OR_RETURN(replica::BackupReader backup, sim::OpenBackupBytes(fiber, response->body));
    replica::NodeOptions options;
    options.group = GroupId(1);
    ConfigureUsersHub(options);
    // A restore finishes the modules in their order.
    ModuleSpec inspector;
    inspector.finish_restore = [&](Fiber& own, const RestoredState& state) -> absl::Status {
      if (state.protocol_version < replica::kHistoriesVersion) return absl::OkStatus();
      backup_ = response->body;
      const HubCall call{.what = "claims", .token_hash = TokenHash(revoked_token_), .body = {}};
      ASSIGN_OR_RETURN(const std::string bytes, HubMachine().Query(own, Encode(call), state.rows));
      ASSIGN_OR_RETURN(const HubReply reply, DecodeReply(bytes));
      marks::Reach({"hub.token_suspended"});
      return reply.status == 401 ? absl::OkStatus()
                                 : absl::InternalError("a restore brings a token back");
    };
    options.modules.push_back(std::make_shared<const ModuleSpec>(std::move(inspector)));
    replica::ShardStores stores;
    stores.stores.push_back(std::make_unique<store::MemoryStore>());
    const replica::RecoveryReport ignore = [](const std::string&) {};
    return replica::RestoredGroups::Restore(fiber,
                                            {environment, options, stores, backup, ClusterId(1),
                                             backup.manifest().members, ignore})
        .status();
  }

  absl::Status FillQuota(Fiber& fiber, runtime::Environment& environment) {
    while (!stage_.is_healed()) fiber.SleepFor(sim::Stage::kStep);
    const std::string text(kBallastBytes, 'x');
    for (int64_t stored = 0; stored <= kQuota * 3 / 2; stored += kBallastBytes) {
      const std::string body = absl::StrCat(R"({"coll": "ballast", "doc": {"_id": )", stored,
                                            R"(, "x": ")", text, "\"}}");
      const auto [status, answer] = Post(fiber, environment, JwtOf("dan"), "/v1/put", body);
      if (status == 200) continue;
      if (status == 507 && stored >= kQuota / 2) return absl::OkStatus();
      return absl::InternalError("a user is refused below the quota: " + ToJson(answer));
    }
    return absl::InternalError("a user stores far more than the quota");
  }

  // In the namespace of two devices, which then lose the tombstones that they have yet to pull.
  absl::Status Churn(Fiber& fiber, runtime::Environment& environment) {
    const std::string token = JwtOf("ann");
    const std::string put = absl::StrCat(R"({"coll": "drafts", "doc": {"_id": 0, "x": ")",
                                         std::string(kQuota / 5, 'x'), R"(", "n": )");
    std::string scraps = R"({"coll": "scraps", "docs": [{})";
    for (int i = 0; i < 60; ++i) scraps += ", {}";
    scraps += "]}";
    for (int round = 0; round < 8; ++round) {
      for (const auto& [path, body] : std::vector<std::pair<const char*, std::string>>{
               {"/v1/put", absl::StrCat(put, round, "}}")},
               {"/v1/put", scraps},
               {"/v1/delete", R"({"coll": "scraps", "filter": {}, "all": true})"}}) {
        const auto [status, answer] = Post(fiber, environment, token, path, body);
        if (status != 200)
          return absl::InternalError("editing locks a user out: " + ToJson(answer));
      }
    }
    const auto history = admin_.Call(fiber, environment, token, "GET",
                                     "/v1/history/drafts/0?tenant=ours&ns=ann", "");
    marks::Sometimes(history.ok() && history->first == 200, {"hub.history_trimmed"});
    if (history.ok() && std::ssize(history->second.bytes()) > kQuota)
      return absl::InternalError("a user's history exceeds the quota");
    return absl::OkStatus();
  }

  // Either device edits or purges a secret. None is inserted twice, so a purge is final.
  absl::Status WriteSecret(Fiber& fiber, Store& store) {
    Collection secrets(store, "secrets");
    const auto id = static_cast<int64_t>(random_.Below(4));
    if (told_.insert(id).second)
      return secrets.InsertOne(fiber, Document{{"_id", id}, {"text", SecretOf(id)}}).status();
    if (random_.Below(3) != 0)
      return secrets
          .UpdateOne(fiber, Document{{"_id", id}}, Document{{"$set", Document{{"n", ++writes_}}}})
          .status();
    ASSIGN_OR_RETURN(const WriteResult result, secrets.Purge(fiber, Value(id)));
    if (result.deleted > 0) purged_.insert(id);
    return absl::OkStatus();
  }

  static std::string SecretOf(int64_t id) { return absl::StrCat("secret ", id, " of ann"); }

  void CheckPurges(sim::Cluster& hub) {
    if (purged_.empty()) return;
    stage_.Count({"edge.synced_purge"});
    // Members rewrite their files in the background. After each purge they rest four times as long
    // as it took, and faults may have drawn it out over the whole run.
    const Duration rest_max = 4 * Nanoseconds(stage_.world().now().ns);
    stage_.RunFor(Seconds(20));
    const auto is_purged = [&](int64_t id) {
      return std::ranges::all_of(hub.nodes(), [&](const auto& node) {
        return FileWithText(node->disk(), "", SecretOf(id).c_str()).empty();
      });
    };
    stage_.RunUntil(
        stage_.world().now() + rest_max, [&] { return std::ranges::all_of(purged_, is_purged); },
        Seconds(5));
    for (const int64_t id : purged_) {
      for (const auto& node : hub.nodes()) ExpectNoTrace(*node, SecretOf(id));
      for (const Device& device : devices_) ExpectNoTrace(*fleet_.host(device.node), SecretOf(id));
    }
  }

  absl::Status Live(Fiber& fiber, Store& store, Device& device) {
    device.node = store.environment().node;
    RETURN_IF_ERROR(VerifyStore(fiber, *store.state()));
    while (revoked_token_.empty()) fiber.SleepFor(sim::Stage::kStep);
    const auto turn = [&](Fiber& on) { return Write(on, store, device); };
    const auto sync = [&](Fiber& on) { return Sync(on, store, device); };
    RETURN_IF_ERROR(fleet_.Work(fiber, store, /*turns_per_power_loss=*/20, turn, sync));
    RETURN_IF_ERROR(VerifyStore(fiber, *store.state()));
    for (const std::string& id : lasting_[device.user]) {
      ASSIGN_OR_RETURN(const auto found, Collection(store, "notes").Get(fiber, Value(id)));
      if (!found) return absl::InternalError(absl::StrCat("a document is lost: ", id));
    }
    return absl::OkStatus();
  }

  // The erased user's devices share a few ids, so there are conflicts, deletions and history.
  absl::Status Write(Fiber& fiber, Store& store, const Device& device) {
    if (device.user == kErased) {
      const Document id{{"_id", static_cast<int64_t>(random_.Below(6))}};
      const Document note{{"text", kConfided}, {"n", ++writes_}};
      Operation write = random_.Below(4) == 0 ? DeleteOp("notes", id, /*many=*/false)
                                              : ReplaceOp("notes", id, note, {.upsert = true});
      absl::Status written = store.Write(fiber, std::move(write)).status();
      return is_erasure_begun_ && CodeOf(written) == "E_ERASED" ? absl::OkStatus() : written;
    }
    if (device.user == "ann" && random_.Below(2) == 0) return WriteSecret(fiber, store);
    const std::string id = absl::StrCat(device.user, ++writes_);
    RETURN_IF_ERROR(Collection(store, "notes").InsertOne(fiber, Document{{"_id", id}}).status());
    lasting_[device.user].insert(id);
    return absl::OkStatus();
  }

  absl::Status Sync(Fiber& fiber, Store& store, Device& device) {
    while (stage_.is_healed() && !is_operator_done_) fiber.SleepFor(sim::Stage::kStep);
    const bool is_bobs = device.user == kErased;
    const bool is_cats = device.user == kRevoked;
    const bool must_fail = (is_bobs && is_erased_) || (is_cats && is_revoked_);
    // The application gives an erased user no new token.
    const bool is_expired = is_bobs && is_erased_ && device.has_synced && random_.Below(2) == 0;
    SyncOptions options;
    options.hub = {HubAddresses(), is_cats ? revoked_token_ : JwtOf(device.user, is_expired)};
    std::swap(options.hub.addresses[0], options.hub.addresses[random_.Below(3)]);
    options.scope.tenant = "ours";
    options.scope.space = device.user;
    Syncer syncer(store, store.environment(), store.environment().network, options);
    absl::Status status = syncer.Once(fiber);
    for (const MonoTime until = fiber.now() + kPatience; IsHubFailure(status) && stage_.is_healed();
         status = syncer.Once(fiber)) {
      if (fiber.now() > until) return status;
    }
    if (IsHubFailure(status)) return absl::OkStatus();
    if (status.ok()) {
      device.has_synced = true;
      epoch_ = store.state()->state.sync.epoch;
      return must_fail ? absl::InternalError(device.user + " still syncs") : status;
    }
    marks::Sometimes(CodeOf(status) == "E_ERASED" && device.has_synced, {"edge.user_erased"});
    marks::Sometimes(CodeOf(status) == "E_AUTH", {"edge.token_revoked"});
    const bool is_expected = (is_bobs && is_erasure_begun_ && CodeOf(status) == "E_ERASED") ||
                             (is_cats && is_revocation_begun_ && CodeOf(status) == "E_AUTH");
    return is_expected ? absl::OkStatus() : status;
  }

  void ExpectNoTrace(sim::SimNode& node, const std::string& text = kConfided) {
    const std::string path = FileWithText(node.disk(), "", text.c_str());
    if (!path.empty()) stage_.Fail(absl::StrCat(node.name(), " still has '", text, "' in ", path));
  }

  sim::Stage& stage_;
  Laggard laggard_;
  bool has_laggard_ = false;
  base::SequentialRandom random_{stage_.seed()};
  HubOperator admin_{stage_, random_};
  Fleet fleet_{
      stage_,
      random_,
      {.turn_ms = 400, .power_loss_ms = 20, .clock_step_ms = 10'000, .rewrites_files = true}};
  const std::unique_ptr<edge::SignatureKey> key_ = MakeIssuerKey();
  std::deque<Device> devices_;
  std::map<std::string, std::set<std::string>> lasting_;  // acknowledged ids, by user
  std::string revoked_token_;
  std::string backup_;  // if one succeeded after the members agreed on histories
  std::set<int64_t> told_;
  std::set<int64_t> purged_;
  uint64_t epoch_ = 0;
  int64_t writes_ = 0;
  bool is_erasure_begun_ = false;
  bool is_erased_ = false;  // the hub has acknowledged it
  bool is_revocation_begun_ = false;
  bool is_revoked_ = false;
  bool is_operator_done_ = false;
};

}  // namespace

sim::RunOptions UsersRun() {
  sim::FaultProfile faults = PowerLossProfile();
  // A device does not survive the loss of its medium.
  faults.damage_every_ns.on_ppm = faults.lost_node_every_ns.on_ppm = 0;
  faults.disk_swap_every_ns.on_ppm = 0;
  // An erasure ends only when every member is back.
  faults.core_only.on_ppm = faults.misdirected_ppm.on_ppm = 0;
  return sim::DirectedBy<UsersUniverse>("users", faults);
}

}  // namespace lockstep::docs
