#include "workloads/cluster/conformance/api_script.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/edge/http/http_client.h"
#include "framework/members/lineage.h"
#include "framework/node/config/node_config.h"
#include "framework/node/node.h"
#include "framework/node/threads/client_threads.h"
#include "framework/store/memory_store.h"
#include "workloads/cluster/conformance/conformance.h"
#include "workloads/kv/failing_group_calls.h"

namespace lockstep::mixed {
namespace {

std::string ClientAddressOf(size_t id) { return absl::StrCat("n", id, ":2379"); }
std::string PathOfMethod(const std::string& method) {
  return method.starts_with('/') ? method : "/etcdserverpb." + method;
}

}  // namespace

ApiScript::ApiScript(const Context& context) : Script(context) {
  settings.bcrypt_cost = kv::kBcryptCostMin;
}

void ApiScript::Run(void (*scenario)(ApiScript&)) {
  Play([&] {
    const absl::Cleanup disconnect = [this] { Reconnect(); };
    scenario(*this);
  });
}

replica::NodeOptions ApiScript::OptionsOf(size_t id) {
  replica::NodeOptions options;
  options.cluster = ClusterId(clusters_.at(id));
  for (const auto& [member, cluster] : clusters_) {
    if (cluster == clusters_.at(id))
      options.members[NodeId(member)] = {absl::StrCat("n", member, ":2380")};
  }
  options.client_listen = {ClientAddressOf(id)};
  options.is_new_cluster = true;
  // The usual timeouts, with fewer events.
  options.tick = Milliseconds(50);
  options.raft.heartbeat_ticks = 2;
  options.raft.election_ticks = 20;
  options.log.segment_bytes = size_t{256} * 1024;
  // The store ends with its process, so the log must stay complete.
  options.log_bytes_retained = uint64_t{1} << 40;
  options.compaction_interval = Seconds(1'000'000);
  options.open_store = [this, id](auto&&...) {
    auto store = std::make_unique<store::MemoryStore>();
    stores[id] = store.get();
    return store;
  };
  ExpectOk(kv::Check(settings));
  kv::KvNodeOptions kv = kv::Prepare(options, settings, replica::NodeConfig());
  if (adjust) adjust(options, kv);
  configure ? configure(options, std::move(kv)) : kv::Configure(options, std::move(kv));
  options.make_machine = [this, id, make = options.make_machine] {
    auto made = make();
    machines[id] = made.get();
    return made;
  };
  return options;
}

void ApiScript::Boot(size_t id) {
  struct Process final {
    const replica::NodeOptions options;
    replica::NodeShared shared{1};
    std::optional<replica::ClientThreads> threads{};
  };
  const auto process = std::make_shared<Process>(OptionsOf(id));
  host(id).Boot([this, process](Fiber& own, runtime::Environment& devices) {
    fiber::Event never;
    kv::FailingGroupCalls failing(devices, good_group_calls);
    // The script notices a node that has ended.
    replica::RunNode(own, failing.environment(), process->options, process->shared, never)
        .IgnoreError();
  });
  if (client_threads == 0) return;
  process->threads.emplace(process->options, process->shared.directory, client_threads);
  host(id).StartClientThreads(client_threads, [process](Fiber& own, runtime::Environment& devices) {
    process->threads->Run(own, devices);
  });
}

void ApiScript::Start(size_t count) {
  node = clusters_.size() + 1;
  for (size_t id = node; id < node + count; ++id) clusters_[id] = node;
  for (size_t id = node; id < node + count; ++id) Boot(id);
  for (size_t id = node; id < node + count; ++id) AwaitServing(id);
  Sleep(Seconds(2));  // for the entries that a new cluster writes by itself
}

void ApiScript::Restart(size_t id) {
  host(id).PowerLoss();
  Sleep(Milliseconds(10));
  channels_.erase(id);
  Boot(id);
  AwaitServing(id);
}

void ApiScript::AwaitServing(size_t id) {
  const MonoTime deadline = fiber().now() + Seconds(30);
  while (!Channel(id).Call(fiber(), PathOfMethod("Auth/AuthStatus"), "", {deadline}).ok()) {
    Require(fiber().now() < deadline, "the node serves");
    Sleep(Milliseconds(100));
  }
}

size_t ApiScript::Leader() {
  AwaitServing(node);
  return Status().leader();
}

void ApiScript::Isolate(size_t id) {
  for (const size_t other : {id % 3 + 1, (id + 1) % 3 + 1})
    network().CutBoth(host(id).host(), host(other).host());
}

void ApiScript::EnableAuth() {
  for (const char* name : {"root", "u"}) {
    Succeed("Auth/UserAdd", UserOf(name, "p"));
    Succeed("Auth/RoleAdd", Strings(name));
    Succeed("Auth/UserGrantRole", Strings(name, name));
  }
  Succeed("Auth/RoleGrantPermission", PermissionOf("u", "k", "l"));
  Succeed("Auth/AuthEnable");
  LogIn("root");
}

void ApiScript::LogIn(const std::string& user, const std::string& password, Where where) {
  token.clear();
  token = Succeed<pb::AuthenticateResponse>("Auth/Authenticate", Strings(user, password), where)
              .token();
}

edge::GrpcChannel& ApiScript::Channel(size_t id) {
  return channels_
      .try_emplace(id, environment().scheduler, over_ != nullptr ? *over_ : environment().network,
                   ClientAddressOf(id), channel_options)
      .first->second;
}

void ApiScript::Reconnect(runtime::Network* over) {
  channels_.clear();
  over_ = over;
}

edge::Metadata ApiScript::AllHeaders() const {
  edge::Metadata metadata = headers;
  if (!token.empty()) metadata.Add("token", token);
  return metadata;
}

void ApiScript::JudgeHeader(const std::string& response, Where where) {
  const pb::ResponseHeader header = Parse<pb::CompactionResponse>(response).header();
  Require(
      header.member_id() == node &&
          replica::IsPublicIdOf(ClusterId(header.cluster_id()), ClusterId(clusters_.at(node))) &&
          header.raft_term() > 0,
      "the header names member, cluster and term", where);
}

Answer ApiScript::Call(const std::string& method, const std::string& request) {
  NoteRequest(method, request);
  const edge::Metadata metadata = AllHeaders();
  const edge::GrpcResult result = Channel(node).Call(fiber(), PathOfMethod(method), request,
                                                     {fiber().now() + timeout, &metadata});
  if (!result.ok()) return {static_cast<int>(result.code), result.message};
  if (method.starts_with("/lockstep.Group/") || method.ends_with("/Defragment"))
    return {0, result.response};
  JudgeHeader(result.response);
  Require(RevisionOf({0, result.response}) > 0 || method.starts_with("Cluster/") ||
              method.ends_with("/MoveLeader"),
          "the header has a revision");
  return {0, result.response};
}

void ApiScript::Refused(const std::string& method, const Message& request, const std::string& text,
                        Where where) {
  const Answer answer = Call(method, request);
  Require(answer.code != 0 && absl::StrContains(answer.body, text), text + ", not " + Show(answer),
          where);
}

ApiScript::Stream ApiScript::Open(const std::string& method) {
  const edge::Metadata metadata = AllHeaders();
  return ValueOf(Channel(node).OpenStream(fiber(), PathOfMethod(method), {kNoDeadline, &metadata}));
}

ApiScript::Stream ApiScript::Open(const std::string& method, const Message& first) {
  Stream stream = Open(method);
  Send(stream, first);
  return stream;
}

void ApiScript::Send(const Stream& stream, const Message& request) {
  const std::string bytes = request.SerializeAsString();
  NoteRequest("on a stream", bytes);
  stream->Write(fiber(), bytes);
}

std::optional<std::string> ApiScript::Poll(const Stream& stream, Duration time) {
  std::string message;
  return stream->Read(fiber(), &message, fiber().now() + time) ? std::optional(message)
                                                               : std::nullopt;
}

void ApiScript::ExpectSilence(const Stream& stream, Duration time, Where where) {
  const auto message = Poll(stream, time);
  Require(!message && !stream->is_done(),
          "an open and silent stream, not " + message.value_or("its end"), where);
}

Answer ApiScript::End(const Stream& stream, Where where) {
  Require(!Poll(stream, timeout) && stream->is_done(), "the end of the stream", where);
  return {static_cast<int>(stream->status().code), stream->status().message};
}

edge::HttpResponse ApiScript::Http(const std::string& method, const std::string& target,
                                   const std::string& body, const edge::HttpHeaders& extra) {
  NoteRequest(method + " " + target, body);
  edge::HttpClient client(environment().network, ClientAddressOf(node));
  return ValueOf(client.Send(fiber(), {method, target, extra, body}, fiber().now() + timeout));
}

void ApiScript::ExpectMetrics(const std::map<std::string, int64_t>& values, Where where) {
  const std::string page = Http("GET", "/metrics").body;
  for (const auto& [name, expected] : values) {
    const std::string start = "\netcd_" + name + " ";
    const size_t at = page.find(start);
    const int64_t actual =
        at == std::string::npos ? -1 : std::stoll(page.substr(at + start.size(), 20));
    Require(actual == expected, absl::StrCat(name, " is ", expected, ", not ", actual), where);
  }
}

sim::RunResult RunKvApi(uint64_t seed, sim::Draws& steps) {
  sim::RunResult result;
  result.seed = seed;
  const auto run_all = [&](const std::vector<ApiScenario>& scenarios) {
    for (const auto& [name, run] : scenarios) {
      Script::AddRun(
          absl::StrCat("kv-api ", name), result, steps,
          [body = run](const Script::Context& context) { ApiScript(context).Run(body); });
    }
  };
  for (const auto table :
       {RequestScenarios, AuthScenarios, QuotaScenarios, WatchScenarios, LeaseScenarios,
        OperatorScenarios, HttpScenarios, MigrationScenarios, LargeReadScenarios}) {
    run_all(table());
  }
  // These judge delays, which small limits would add to.
  limits::Tuner* const tuner = std::exchange(limits::current_tuner, nullptr);
  run_all(FairnessScenarios());
  limits::current_tuner = tuner;
  return result;
}

}  // namespace lockstep::mixed
