#include "workloads/cluster/conformance/machine_script.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/state/auth/auth_actor.h"
#include "workloads/cluster/conformance/conformance.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::mixed {
namespace {

constexpr size_t kLongKeyBytes = 300;
constexpr size_t kLongValueBytes = 5000;

// The operations behind a response, and bounds for the memory that it takes to build it.
struct ResponseTally final {
  ResponseTally(const std::string& request, const Answer& answer) {
    if (answer.code != 0) return;
    const auto kind = static_cast<CommandKind>(request.front());
    if (kind == CommandKind::kRange) Add(Parse<pb::RangeResponse>(answer.body));
    if (kind == CommandKind::kPut) Add(Parse<pb::PutResponse>(answer.body));
    if (kind == CommandKind::kDeleteRange) Add(Parse<pb::DeleteRangeResponse>(answer.body));
    if (kind == CommandKind::kTxn) Add(Parse<pb::TxnResponse>(answer.body));
    // Only a plain range is written without message objects.
    if (kind != CommandKind::kRange) least += objects * kv::kKeyObjectBytes;
    if (kind != CommandKind::kLeaseTimeToLive) return;
    const auto lease = Parse<pb::LeaseTimeToLiveResponse>(answer.body);
    for (const std::string& key : lease.keys()) most = least += key.size() + sizeof(std::string);
  }
  void Add(const mvccpb::KeyValue& row) {
    ++objects;
    least += row.key().size() + row.value().size();
    most += row.key().size() + row.value().size() + kv::kKeyObjectBytes;
  }
  void Add(const pb::RangeResponse& range) {
    ++ranges;
    for (const auto& row : range.kvs()) Add(row);
    // A sort holds keys and values that are not returned.
    const bool held_more = range.more() || (!range.kvs().empty() && range.kvs(0).value().empty());
    most += static_cast<size_t>(range.count()) * (held_more ? 2 * kLongValueBytes : 1);
  }
  void Add(const pb::PutResponse& put) {
    ++puts;
    if (put.has_prev_kv()) Add(put.prev_kv());
  }
  void Add(const pb::DeleteRangeResponse& deletion) {
    ++deletes;
    for (const auto& row : deletion.prev_kvs()) Add(row);
  }
  void Add(const pb::TxnResponse& txn) {
    ++txns;
    for (const pb::ResponseOp& op : txn.responses()) {
      if (op.has_response_range()) Add(op.response_range());
      if (op.has_response_put()) Add(op.response_put());
      if (op.has_response_delete_range()) Add(op.response_delete_range());
      if (op.has_response_txn()) Add(op.response_txn());
    }
  }

  size_t least = 0, most = 0, objects = 0;
  int64_t ranges = 0, puts = 0, deletes = 0, txns = 0;
};

void UpgradeMachine(MachineScript& script) {
  auto transaction = script.rows->Begin();
  ScriptContext context(*transaction, script.environment().clock.Wall(), false);
  script.ExpectOk(
      script.machine->MigrateToMachineVersion(script.fiber(), kv::kSeparateValuesVersion, context));
  script.ExpectOk(script.rows->Commit(script.fiber(), std::move(transaction)));
}

// Scripts also send malformed bytes.
void NoteCommand(Script& script, const std::string& command) {
  if (command.empty()) return script.NoteRequest("an empty command", "");
  script.NoteRequest(kv::NameOf(static_cast<CommandKind>(command.front())), command.substr(1));
}

void RunMachineSteps(MachineScript& script) {
  constexpr int kSteps = 1000;
  std::map<size_t, MachineStep> steps;  // by the sum of the weights up to each
  size_t weights = 0;
  for (const auto table : {MachineCommands, MachineQueries, MachineStorage}) {
    for (const MachineStep& step : table())
      steps.emplace(weights += step.weight << script.Below(3), step);
  }
  script.Reload();
  const int64_t upgrade_step = script.Between(0, kSteps * 2 / 3);
  base::SequentialRandom choices(script.Below(SIZE_MAX));
  for (int i = 0; i < kSteps; ++i) {
    if (i == upgrade_step && script.TakesStep(kSteps, 0)) UpgradeMachine(script);
    const auto& [kind, step] = *steps.upper_bound(choices.Below(weights));
    if (!script.TakesStep(static_cast<uint64_t>(i), kind)) continue;
    script.requests.Reseed(script.Below(SIZE_MAX));
    step.run(script);
  }
  uint64_t number = kSteps + 2;
  for (const auto table : {MachineDamage, MachineFormats, MachineTwins, MachineStandby}) {
    for (const MachineStep& step : table()) {
      for (const uint64_t end = number + step.weight; number < end; ++number) {
        if (!script.TakesStep(number, end)) continue;
        script.requests.Reseed(script.Below(SIZE_MAX));
        step.run(script);
      }
    }
  }
  if (script.TakesStep(kSteps + 1, 0)) RestoreMachine(script);
}

}  // namespace

MachineScript::MachineScript(const Context& context)
    : Script(context),
      requests{Below(SIZE_MAX),
               {.keys = 6 << Below(4), .lease_permille = Chance(50) ? 1 : 0, .leases = 3}} {
  if (Chance(40)) limits.result_bytes_max = 100 + Below(300);
  if (Chance(25)) limits.bytes_max = 400 + Below(600);
}

int MachineScript::DrawFailingRead(size_t percent) {
  return Chance(percent) ? static_cast<int>(Between(1, 2 << Below(6))) : 0;
}

void MachineScript::Reload() {
  if (machine == nullptr || Chance(50)) machine = std::make_unique<kv::KvMachine>(limits);
  const auto transaction = rows->Begin();
  if (machine->Load(fiber(), kv::CountingStore(*transaction, DrawFailingRead(50))).ok()) return;
  ExpectOk(machine->Load(fiber(), *transaction));
}

Answer MachineScript::Apply(const Login& login, const std::string& command) {
  NoteCommand(*this, command);
  for (int failing = DrawFailingRead(4);; failing = 0, Reload()) {
    auto transaction = rows->Begin();
    kv::CountingStore counted(*transaction, failing);
    is_awaited_ = Chance(70);
    counts_before_ = machine->counts();
    ScriptContext context(counted, environment().clock.Wall(), is_awaited_);
    auto result = machine->Apply(fiber(), OnBehalfOf(login, command), context);
    if (failing != 0 && absl::IsUnavailable(result.status())) continue;
    full_answer_ = context.answer;
    ExpectOk(rows->Commit(fiber(), std::move(transaction)));
    return FromOutcome(ValueOf(std::move(result)));
  }
}

Answer MachineScript::Query(const Login& login, const std::string& query,
                            const machine::StoreView* view) {
  NoteCommand(*this, query);
  const std::string request = OnBehalfOf(login, query);
  if (view != nullptr) return FromOutcome(ValueOf(machine->Query(fiber(), request, *view)));
  const auto transaction = rows->Begin();
  auto result =
      machine->Query(fiber(), request, kv::CountingStore(*transaction, DrawFailingRead(30)));
  if (absl::IsUnavailable(result.status())) result = machine->Query(fiber(), request, *transaction);
  return FromOutcome(ValueOf(std::move(result)));
}

void MachineScript::JudgeSized(const std::string& request, const Answer& actual,
                               const Answer& expected, size_t bytes_max,
                               const kv::Refusal& too_large) {
  if (bytes_max == kv::kResponseBytesCeiling) return Expect(actual, expected);
  const ResponseTally tally(request, expected);
  if (tally.most > bytes_max && actual == Refuse(too_large)) return;
  Expect(actual, tally.least > bytes_max ? Refuse(too_large) : expected);
}

void MachineScript::Read(const Login& login, const std::string& query) {
  const Answer actual = Query(login, query);
  Answer expected = model.Try(login, query);
  if (query.starts_with(static_cast<char>(CommandKind::kLeaseTimeToLive)) && actual.code == 0 &&
      expected.code == 0) {
    // The model knows only the last tick, and simulated time passes when a fiber yields very often.
    const int64_t passed =
        std::chrono::ceil<std::chrono::seconds>(world().now() - sim::VirtualTime()).count();
    auto lease = Parse<pb::LeaseTimeToLiveResponse>(expected.body);
    if (lease.ttl() > 0)
      lease.set_ttl(std::clamp(Parse<pb::LeaseTimeToLiveResponse>(actual.body).ttl(),
                               std::max<int64_t>(0, lease.ttl() - passed), lease.ttl()));
    expected = Ok(lease);
  }
  JudgeSized(query, actual, expected, limits.bytes_max, kv::kResponseOverLimit);
}

void MachineScript::Write(const Login& login, const std::string& command) {
  const KeyspaceModel before = model;
  const Answer expected = model.Apply(login, command);
  const Answer actual = Apply(login, command);
  JudgeSized(command, actual, expected, limits.result_bytes_max, kv::kResponseNotKept);
  Expect(full_answer_.has_value(), is_awaited_ && actual == Refuse(kv::kResponseNotKept));
  if (full_answer_)
    JudgeSized(command, FromOutcome(*full_answer_), expected, limits.bytes_max,
               kv::kResponseOverLimit);
  for (mvccpb::Event& event : model.keys().EventsAfter(before.keys().revision()))
    events.push_back(std::move(event));
  JudgeCounts(command, expected, before);
  Require(machine->head() == ValueOf(kv::ReadHead(fiber(), *rows->Snapshot())),
          "the head in memory is the stored one");
}

void MachineScript::JudgeCounts(const std::string& command, const Answer& answer,
                                const KeyspaceModel& before) {
  ResponseTally tally(command, answer);
  int64_t ended = 0;
  const auto leases = model.keys().LeaseTtls();
  for (const auto& [id, ttl] : before.keys().LeaseTtls()) {
    if (leases.contains(id)) continue;
    ++ended;
    tally.deletes += std::ssize(before.keys().KeysOf(id));
  }
  const auto rise = [&](uint64_t kv::KvCounts::*count) {
    return static_cast<int64_t>(machine->counts().*count - counts_before_.*count);
  };
  Expect(rise(&kv::KvCounts::puts), tally.puts);
  Expect(rise(&kv::KvCounts::deletes), tally.deletes);
  Expect(rise(&kv::KvCounts::ranges), tally.ranges);
  Expect(rise(&kv::KvCounts::txns), tally.txns);
  Expect(rise(&kv::KvCounts::leases_ended), ended);
  Expect(rise(&kv::KvCounts::leases_expired),
         command.starts_with(static_cast<char>(CommandKind::kLeaseTick)) ? ended : 0);
}

Login MachineScript::DrawLogin() {
  if (Chance(25)) return kMember;
  if (Chance(3)) return {};
  const uint64_t now = model.auth().revision();
  return {OneOf({kRoot, "u", "u", "u1"}),
          Chance(80) ? now : OneOf<uint64_t>({now - 1, Below(now), kv::kProvenByCertificate})};
}

std::string MachineScript::Key() {
  if (Chance(3))
    return OneOf<std::string>(
        {kZeroKey, kGarbage, "k1" + std::string(kLongKeyBytes >> Below(3), 'y')});
  const std::string key = requests.DeleteRange().key();
  return key.empty() ? "k" : key;
}

std::string MachineScript::Value() {
  // A length of 128 is the first that takes two bytes.
  const size_t bytes = Chance(90)   ? Below(12)
                       : Chance(90) ? 126 + Below(4)
                                    : Below(kLongValueBytes);
  return std::string(bytes, static_cast<char>(Between('a', 'z')));
}

int64_t MachineScript::Revision() {
  const int64_t near = OneOf({compacted(), revision(), Between(compacted(), revision())});
  return std::max<int64_t>(1, near + Between(-1, 1));
}

sim::RunResult RunKvMachine(uint64_t seed, sim::Draws& steps) {
  constexpr int kScripts = 3;
  sim::RunResult result;
  result.seed = seed;
  for (int i = 0; i < kScripts; ++i) {
    Script::AddRun(absl::StrCat("kv-machine ", i), result, steps,
                   [](const Script::Context& context) {
                     MachineScript script(context);
                     script.Play([&] { RunMachineSteps(script); });
                   });
  }
  return result;
}

}  // namespace lockstep::mixed
