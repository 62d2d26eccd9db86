// Any method with any request, by any caller and over any transport, judged by rules that hold for
// all methods. Other workloads have the exact models.
#include <google/protobuf/descriptor.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "framework/gateway/message_json.h"
#include "kv/gateway/descriptors.h"
#include "kv/state/auth/auth_refusals.h"
#include "workloads/cluster/conformance/methods/method_table.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

class AnyMethod final {
 public:
  explicit AnyMethod(ServedCluster& cluster) : cluster_(cluster) {
    cluster.has_failing_queries = !is_isolated_ && api_.Chance(70);
    cluster.has_failing_calls = cluster.has_failing_queries && api_.Chance(50);
    api_.client_threads = !cluster.has_failing_queries && api_.Chance(70) ? 1 : 0;
    api_.settings.audit_log = api_.Chance(30);
    api_.settings.max_request_bytes = kRequestBytes;
    api_.Start(is_isolated_ ? 3 : 1);
    if (has_partitions_) api_.Expect(cluster.Put("a", "1").code, 0);
    for (const int64_t lease : {1, 2}) api_.Succeed("Lease/LeaseGrant", LeaseOf(lease, 5000));
    api_.Put("a/1", "v", 1);
    api_.EnableAuth();
    api_.Succeed("Auth/UserAdd", UserOf("nobody", "p"));
    Prepare();
    if (is_isolated_) api_.Isolate(api_.node);
  }

  void Call() {
    const ServedMethod& method = DrawMethod();
    const std::string request = table_.DrawRequest(method, stamp_);
    const std::string caller =
        has_auth_ && api_.Chance(45) ? api_.OneOf({"", "forged", "nobody"}) : "root";
    api_.token = tokens_.at(caller);
    const bool is_json =
        !method.json_paths.empty() && !method.Has(kWaits) && !is_isolated_ && api_.Chance(40);
    Answer answer;
    const bool has_failed = cluster_.FailsQuery(api_.Chance(25) ? api_.Between(0, 8) : INT64_MAX,
                                                [&] { answer = Send(method, request, is_json); });
    JudgeAccess(method, caller, answer, has_failed);
    const bool is_open = answer.code == static_cast<int>(Code::kDeadlineExceeded) ||
                         answer.code == static_cast<int>(Code::kUnavailable);
    if (is_isolated_)
      return api_.Require(answer.code != 0 || method.Has(kLocal), "no success without a quorum");
    api_.Require(
        has_failed || (is_open ? method.Has(kWaits) ||
                                     absl::StrContains(answer.body, "older than the history")
                               : answer.code != static_cast<int>(Code::kInternal)),
        "a definite answer, not " + Show(answer));
    const bool may_have_written =
        method.Has(kWrites) && (answer.code == 0 || is_open || has_failed);
    if (!may_have_written && !is_open && !has_failed)
      Repeat(method, request, caller, answer, !is_json);
    api_.token = tokens_.at("root");
    if (may_have_written)
      return Prepare(method.path.starts_with("/etcdserverpb.Auth/Auth"), is_open || has_failed);
    api_.Require(State() == state_,
                 "a read or a refusal changes nothing, but " + method.path + " did");
  }

  void SendMalformed() {
    const ServedMethod& method = DrawMethod();
    if (is_isolated_ || method.descriptor->input_type()->field_count() == 0) return;
    const Answer answer = OverGrpc(method, kGarbage);
    // Only the state machine reads some requests of these services.
    const bool is_parsed_late =
        absl::StrContains("Auth Lease Maintenance", method.descriptor->service()->name()) &&
        !method.descriptor->client_streaming();
    api_.Require(method.path.starts_with("/lockstep.") && !method.path.starts_with("/lockstep.kv.")
                     ? answer.code != 0 && absl::StrContains(answer.body, "malformed")
                     : answer == Refuse(kv::kMalformed) ||
                           (is_parsed_late && answer == Refuse(kv::kUnknownCommand)),
                 "malformed, not " + Show(answer));
    // As in etcd, a transaction that only reads has no such limit.
    if (!method.Has(kWrites) || method.path.ends_with("/Txn")) return;
    api_.Expect(OverGrpc(method, Strings(std::string(kRequestBytes, 'x')).SerializeAsString()),
                kv::kRequestTooLarge);
  }

  // The framework's methods have no descriptors here.
  void CallOthersWithoutLogin() {
    std::set<std::string> others = cluster_.registered;
    for (const ServedMethod& method : table_.methods())
      api_.Require(others.erase(method.path) == 1, method.path + " is served");
    if (!has_auth_ || is_isolated_) return;
    api_.token.clear();
    for (const std::string& path : others) {
      if (!path.starts_with("/grpc.health.")) api_.Expect(cluster_.Call(path), kv::kUserEmpty);
    }
  }

 private:
  using Code = edge::GrpcCode;
  using enum ServedMethod::Trait;
  static constexpr int64_t kRequestBytes = 40'000;

  // Client threads serve only a few methods themselves.
  const ServedMethod& DrawMethod() {
    if (api_.client_threads == 0 || api_.Chance(50)) return PickFrom(api_, table_.methods());
    const std::string path = api_.OneOf({"KV/Range", "KV/Txn", "KV/Txn", "Watch/Watch"});
    return *std::ranges::find(table_.methods(), "/etcdserverpb." + path, &ServedMethod::path);
  }

  // Undoes what would refuse all further calls, and notes the state.
  void Prepare(bool resets_auth = true, bool may_still_write = false) {
    if (may_still_write) api_.Sleep(Milliseconds(300));
    if (resets_auth) {
      const bool is_on = api_.Succeed<pb::AuthStatusResponse>("Auth/AuthStatus").enabled();
      api_.token.clear();
      if (!is_on) api_.Succeed("Auth/AuthEnable");
      for (const char* user : {"nobody", "root"}) {
        api_.LogIn(user);
        tokens_[user] = api_.token;
      }
      if (!has_auth_) api_.Succeed("Auth/AuthDisable");
    }
    const auto alarms = api_.Succeed<pb::AlarmResponse>("Maintenance/Alarm");
    for (const auto& alarm : alarms.alarms())
      api_.Succeed("Maintenance/Alarm",
                   AlarmOf(pb::AlarmRequest::DEACTIVATE, alarm.alarm(), alarm.memberid()));
    if (has_partitions_) stamp_ = cluster_.Now();
    state_ = State();
  }

  ServedCluster::Rows State() {
    ServedCluster::Rows state = has_partitions_ ? cluster_.Scan() : ServedCluster::Rows();
    for (const char* method : {"Maintenance/HashKV", "Auth/AuthStatus", "Maintenance/Alarm"})
      state[method] = api_.Call(method).body;
    state["leases"] =
        absl::StrCat(api_.Succeed<pb::LeaseLeasesResponse>("Lease/LeaseLeases").leases_size());
    if (!has_partitions_) return state;
    for (const auto& [key, value] : cluster_.List("_/")) {
      for (const char* prefix : {"config/", "splits/", "nodes/", "holds/named/", "clock/lost/"}) {
        if (key.starts_with(prefix)) state[key] = value;
      }
    }
    return state;
  }

  void JudgeAccess(const ServedMethod& method, const std::string& caller, const Answer& answer,
                   bool has_failed) {
    if (caller == "root") {
      api_.Require(has_failed || (answer != Refuse(kv::kPermissionDenied) &&
                                  answer != Refuse(kv::kInvalidAuthToken)),
                   "root is admitted");
      return;
    }
    if (method.Has(kAnybody) || (caller == "nobody" && method.Has(kAnyUser))) return;
    // A member that cannot read its users still tells its own trouble.
    if ((has_failed || is_isolated_) && method.Has(kAnyUser) &&
        method.path.starts_with("/etcdserverpb.Maintenance/"))
      return;
    api_.Require(answer.code != 0 &&
                     (is_isolated_ || answer.code != static_cast<int>(Code::kDeadlineExceeded)),
                 "the caller '" + caller + "' is refused");
  }

  // For a call without an effect: over the other transport, and with each query failing in turn.
  void Repeat(const ServedMethod& method, const std::string& request, const std::string& caller,
              const Answer& first, bool is_json) {
    const auto expect_same = [&](const Answer& again) {
      if (first.code == 0 && again.code == 0 && method.Has(kVaries)) return;
      // The first refusal has recorded that the transaction never commits.
      if (method.path == ranges::kCommitMethod && again.code == static_cast<int>(Code::kAborted))
        return;
      api_.Require(first.code == 0 ? again == first : again.code == first.code,
                   "the same answer again: " + Show(first) + ", not " + Show(again));
    };
    if (!method.json_paths.empty() && (!method.Has(kWaits) || first.code != 0))
      expect_same(Send(method, request, is_json));
    for (int64_t good = 0; cluster_.has_failing_queries && good < 16; ++good) {
      Answer again;
      if (!cluster_.FailsQuery(good, [&] { again = OverGrpc(method, request); })) return;
      JudgeAccess(method, caller, again, /*has_failed=*/true);
      if (again.code != 0 || IsAuthRefusal(first)) continue;
      if (!LacksOnlyTerm(method, first, again)) expect_same(again);
    }
  }

  // A header lacks the term if the call for that has failed.
  static bool LacksOnlyTerm(const ServedMethod& method, Answer first, Answer again) {
    if (first.code != 0) return false;
    if (method.descriptor->name() == "RangeStream") {
      for (Answer* answer : {&first, &again})
        *answer = Ok(Parse<pb::RangeStreamResponse>(answer->body).range_response());
    } else if (method.descriptor->output_type()->FindFieldByName("header") == nullptr) {
      return false;
    }
    return HeaderOf(again).raft_term() == 0 && Matches(first, again);
  }

  Answer Send(const ServedMethod& method, const std::string& request, bool is_json) {
    return is_json ? OverJson(method, request) : OverGrpc(method, request);
  }

  // The answer has all responses, one after the other.
  Answer OverGrpc(const ServedMethod& method, const std::string& request) {
    api_.NoteRequest(method.path, request);
    const edge::Metadata metadata = api_.AllHeaders();
    const MonoTime deadline =
        api_.fiber().now() +
        (method.Has(kWaits) || is_isolated_ ? Milliseconds(200) : api_.timeout);
    const auto stream = api_.ValueOf(
        api_.Channel(api_.node).OpenStream(api_.fiber(), method.path, {deadline, &metadata}));
    stream->Write(api_.fiber(), request);
    stream->EndWrites();
    Answer answer;
    for (std::string message; stream->Read(api_.fiber(), &message);)
      answer.body += table_.Canonical(method, message);
    return stream->status().ok()
               ? answer
               : Answer{static_cast<int>(stream->status().code), stream->status().message};
  }

  Answer OverJson(const ServedMethod& method, const std::string& request) {
    const gateway::MethodTypes types = json_.TypesOf(method.path);
    std::string body = api_.ValueOf(json_.ToJson(api_.fiber(), types.request, request));
    // The gate sees so large a body before it is converted.
    if (api_.token == tokens_.at("root") && api_.Chance(3)) body.insert(1, 70'000, ' ');
    edge::HttpHeaders headers;
    if (!api_.token.empty()) headers.Add("Authorization", api_.token);
    const edge::HttpResponse response =
        api_.Http("POST", PickFrom(api_, method.json_paths), body, headers);
    Answer answer;
    for (const absl::string_view line : absl::StrSplit(response.body, '\n', absl::SkipEmpty())) {
      api_.Require(line.front() == '{', "JSON, not " + std::string(line));
      boost::json::object found = boost::json::parse(std::string(line)).as_object();
      if (response.status == 200 && !found.contains("error")) {
        const std::string text =
            types.responses_stream ? boost::json::serialize(found["result"]) : std::string(line);
        answer.body += table_.Canonical(method, api_.ValueOf(json_.ToBytes(types.response, text)));
        continue;
      }
      const boost::json::object& error =
          found["error"].is_object() ? found["error"].as_object() : found;
      return {error.at(error.contains("code") ? "code" : "grpc_code").to_number<int>(),
              std::string(error.at("message").as_string())};
    }
    return answer;
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const bool is_isolated_ = api_.Chance(15);
  const bool has_auth_ = api_.Chance(is_isolated_ ? 30 : 70);
  const bool has_partitions_ = api_.Chance(70);  // from the start
  MethodTable table_{api_};
  gateway::MessageJson json_{{std::string(kv::Descriptors())}};
  std::map<std::string, std::string> tokens_ = {
      {"", ""}, {"forged", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAcm9vdA.1"}};
  ServedCluster::Rows state_;
  ranges::Stamp stamp_ = 1;
};

}  // namespace

void RunAnyMethod(ServedCluster& cluster) {
  AnyMethod script(cluster);
  RunSteps(cluster.api, script, 160,
           {{"call", 12, &AnyMethod::Call}, {"malformed", 1, &AnyMethod::SendMalformed}});
  script.CallOthersWithoutLogin();
}

}  // namespace lockstep::mixed
