#include "workloads/kv/keys_comparison.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/edge/grpc/grpc_client.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/tunables.h"
#include "lockstep/module.h"
#include "workloads/kv/forwarding_machine.h"
#include "workloads/kv/kv_call.h"

namespace lockstep::kv {
namespace {

using checkers::KvRequest;

// Behind all other keys; a member reads 256 of them at a time, so that it is in the second part.
constexpr char kOddKey[] = "odd";
constexpr int kKeysBefore = 300;
constexpr int kPutsAtATime = 100;
constexpr char kFirstKeyBefore[] = "a100";

// As long as each other.
constexpr char kTold[] = "what it is told";
constexpr char kStored[] = "something other";
constexpr NodeId kOddNode{2};

constexpr Duration kInterval = Seconds(1);
constexpr Duration kCallTimeout = Seconds(2);
constexpr Duration kComparisonPause = Milliseconds(100);
// That members which can talk to each other may take to find out.
constexpr Duration kLimit = Seconds(15);

class OddMachine final : public ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    if (command.find(kTold) == std::string_view::npos) {
      return ForwardingMachine::Apply(fiber, command, context);
    }
    const absl::string_view told(command.data(), command.size());
    const std::string other = absl::StrReplaceAll(told, {{kTold, kStored}});
    return ForwardingMachine::Apply(fiber, other, context);
  }
};

int64_t NumberIn(absl::Span<const runtime::TraceField> fields, std::string_view key) {
  for (const runtime::TraceField& field : fields) {
    if (field.key != key) continue;
    if (const auto* number = std::get_if<int64_t>(&field.value)) return *number;
  }
  return 0;
}

std::string TextIn(absl::Span<const runtime::TraceField> fields, std::string_view key) {
  for (const runtime::TraceField& field : fields) {
    if (field.key != key) continue;
    if (const auto* text = std::get_if<std::string_view>(&field.value)) return std::string(*text);
  }
  return "";
}

}  // namespace

// What the node's own comparisons say; the log hears it too.
class KeysComparison::ListeningTrace final : public runtime::Trace {
 public:
  ListeningTrace(runtime::Environment& environment, KeysComparison& comparison)
      : log_(environment.trace), node_(environment.node), comparison_(comparison) {}

  bool enabled(runtime::TraceLevel) const override { return true; }
  using runtime::Trace::Emit;
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    if (log_.enabled(level)) log_.Emit(level, name, fields);
    if (name == "kv.keys_hashed" && TextIn(fields, "status") == "done") {
      comparison_.OnHashed(node_, NumberIn(fields, "check"), NumberIn(fields, "revision"));
    }
    if (name == "kv.keys_differ") {
      comparison_.OnDifferent(TextIn(fields, "from_key"), TextIn(fields, "to_key"));
    }
  }

 private:
  runtime::Trace& log_;
  const NodeId node_;
  KeysComparison& comparison_;
};

// Asks one node until it does not answer, and then the next.
class KeysComparison::Client final {
 public:
  Client(runtime::Environment& environment, const std::vector<runtime::Address>& endpoints) {
    for (const runtime::Address& endpoint : endpoints) {
      channels_.push_back(std::make_unique<edge::GrpcChannel>(environment.scheduler,
                                                              environment.network, endpoint));
    }
  }

  // The revision; nothing if it was not done.
  std::optional<int64_t> Do(Fiber& fiber, const KvRequest& request) {
    const CallResult result = CallKv(fiber, channel(), request, fiber.now() + kCallTimeout);
    if (result.outcome == CallOutcome::kAnswered) return result.response.revision;
    GoOn();
    return std::nullopt;
  }
  // What the members have, as far as they can talk to the leader.
  std::set<std::string> ReadAll(Fiber& fiber) {
    std::set<std::string> values;
    for (size_t i = 0; i < channels_.size(); ++i, GoOn()) {
      const CallResult result =
          CallKv(fiber, channel(), checkers::GetRequest(kOddKey), fiber.now() + kCallTimeout);
      if (result.outcome != CallOutcome::kAnswered || result.response.results.empty()) continue;
      for (const checkers::KvPair& pair : result.response.results[0].kvs) values.insert(pair.value);
    }
    return values;
  }
  // Returns whether it was done. A sweep of the usual size is over before states are compared.
  bool CompactAndSweep(Fiber& fiber, int64_t revision) {
    if (kSweepChanges() == kSweepChanges.usual()) {
      return Do(fiber, checkers::CompactRequest(revision)).has_value();
    }
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    const edge::GrpcResult result =
        channel().Call(fiber, "/etcdserverpb.KV/Compact", request.SerializeAsString(),
                       {fiber.now() + kCallTimeout, nullptr});
    if (!result.ok()) GoOn();
    return result.ok();
  }
  void TakeBackAlarms(Fiber& fiber) {
    etcdserverpb::AlarmResponse raised;
    const edge::GrpcResult listed = CallAlarm(fiber, {});
    if (!listed.ok() || !raised.ParseFromString(listed.response)) return GoOn();
    for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
      etcdserverpb::AlarmRequest request;
      request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
      request.set_memberid(alarm.memberid());
      request.set_alarm(alarm.alarm());
      CallAlarm(fiber, request);
    }
  }

 private:
  edge::GrpcChannel& channel() { return *channels_[at_]; }
  void GoOn() { at_ = (at_ + 1) % channels_.size(); }
  edge::GrpcResult CallAlarm(Fiber& fiber, const etcdserverpb::AlarmRequest& request) {
    return channel().Call(fiber, "/etcdserverpb.Maintenance/Alarm", request.SerializeAsString(),
                          {fiber.now() + kCallTimeout, nullptr});
  }

  std::vector<std::unique_ptr<edge::GrpcChannel>> channels_;
  size_t at_ = 0;
};

CorruptionCheckPolicy KeysComparison::Policy() {
  CorruptionCheckPolicy policy;
  policy.interval = kInterval;
  return policy;
}

void KeysComparison::Listen(replica::NodeOptions& options) {
  const auto odd = options.members.find(kOddNode);
  if (odd != options.members.end() && odd->second == options.peer_advertise) {
    options.make_machine = [make = options.make_machine] {
      return std::make_unique<OddMachine>(make());
    };
  }
  // Owns the environment of the KV's module.
  struct Listener final : Module {
    Listener(const ModuleHost& /*host*/, runtime::Environment& real, KeysComparison& comparison)
        : trace(real, comparison), heard{real.node,         real.shard,   real.scheduler,
                                         real.clock,        real.random,  real.network,
                                         real.disk,         real.offload, real.mailbox,
                                         real.fault_points, trace} {}
    ListeningTrace trace;
    runtime::Environment heard;
  };
  const auto spec = std::make_shared<ModuleSpec>(*options.modules.back());
  spec->start = [this, start = spec->start](const ModuleHost& host) {
    runtime::Environment& heard = host.Start<Listener>(host.environment, *this).heard;
    start({host.group, heard, host.is_first_group, host.large_response_bytes, host.started});
  };
  options.modules.back() = spec;
}

void KeysComparison::OnHashed(NodeId node, int64_t check, int64_t revision) {
  revisions_[check] = revision;
  have_hashed_[check].insert(node);
}

void KeysComparison::OnDifferent(const std::string& from, const std::string& to) {
  const bool is_there = from > kFirstKeyBefore && from <= kOddKey && (to.empty() || to > kOddKey);
  if (!is_tried_ || !is_there) {
    Accuse(absl::StrCat("members say that their keys from '", from, "' to '", to,
                        "' differ, and they do not"));
  }
  is_told_ = true;
}

bool KeysComparison::HaveCompared(int64_t revision) const {
  return std::any_of(have_hashed_.begin(), have_hashed_.end(), [&](const auto& check) {
    return revisions_.at(check.first) >= revision && check.second.contains(kOddNode) &&
           check.second.size() > 1;
  });
}

void KeysComparison::Try(Fiber& fiber, runtime::Environment& environment,
                         const std::vector<runtime::Address>& endpoints) {
  Client client(environment, endpoints);
  const MonoTime limit = fiber.now() + kLimit;
  for (int key = 0; key < kKeysBefore; key += kPutsAtATime) {
    KvRequest puts = checkers::PutRequest(absl::StrCat("a", 100 + key), "");
    for (int i = 1; i < kPutsAtATime; ++i) {
      puts.success.push_back(checkers::PutRequest(absl::StrCat("a", 100 + key + i), "").success[0]);
    }
    while (!client.Do(fiber, puts)) {
      if (fiber.now() > limit) return;
      fiber.SleepFor(kComparisonPause);
    }
  }
  // (So that little is left to be swept in the end.)
  if (const auto last = client.Do(fiber, checkers::PutRequest(kFirstKeyBefore, ""))) {
    client.Do(fiber, checkers::CompactRequest(*last));
  }
  // Only if it is not there, so that it comes to nothing if it comes later than all that follows.
  KvRequest put = checkers::PutRequest(kOddKey, kTold);
  checkers::KvCompare absent;
  absent.key = kOddKey;
  absent.target = checkers::KvCompare::Target::kVersion;
  put.compares.push_back(absent);
  is_tried_ = true;
  const std::optional<int64_t> revision = client.Do(fiber, put);
  while (revision && !is_told_ && fiber.now() < limit) fiber.SleepFor(kComparisonPause);
  if (revision && !is_told_ && HaveCompared(*revision) && client.ReadAll(fiber).size() > 1) {
    Accuse(absl::StrCat("a member has another value for ", kOddKey,
                        ", and nobody who compares them says so"));
  }
  // From here on all have the same. What they had goes with the change that superseded it.
  const KvRequest same = checkers::PutRequest(kOddKey, "the same");
  for (;; fiber.SleepFor(kComparisonPause)) {
    client.TakeBackAlarms(fiber);
    if (!client.Do(fiber, same)) continue;
    const std::optional<int64_t> last = client.Do(fiber, same);
    if (last && client.CompactAndSweep(fiber, *last)) return;
  }
}

void KeysComparison::Accuse(const std::string& verdict) {
  if (!violation_) violation_ = checkers::Violation{"comparison of keys", verdict, ""};
}

}  // namespace lockstep::kv
