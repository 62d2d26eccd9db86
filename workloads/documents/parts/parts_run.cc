#include "workloads/documents/parts/parts_run.h"

#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "sim/profile_text.h"
#include "workloads/documents/language/query_grammar.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kPartRules[] = R"~(
odd-name: a | _a | $a |  | $ref | $id | $db | _id | lockstep:`lockstep:``_`a | lockstep:
odd-value: 1 | {'<odd-name>': <odd-value>} | [<odd-value>] | {'$ref': 'c', '$id': 1`, '$db': 'd'``, '$x': 1`}
meta-name: a | _rev | _updated_at | _source_node | _score | _conflicts
one-or-two: <digit> | [<digit>, 4]
invertible-id: 'a`\u0000``b`' | '' | <digit> | -7 | `-`922337203685477580<digit> | {'$oid': '65f0a1b2c3d4e5f60718293<digit>'} | {'$binary': {'base64': '`AAEC`', 'subType': '8<digit>'}}
)~";

// With the number of trials.
constexpr std::pair<void (*)(Rig&), int> kPartChecks[] = {
    {CheckEncodings, 4},          {CheckMetaFields, 12},     {CheckPortableNames, 20},
    {CheckRevisions, 8},          {CheckMetricsText, 2},     {CheckGraphFiles, 2},
    {CheckEmbeddingEndpoint, 6},  {CheckReceipts, 1},        {CheckAlteredRows, 1},
    {CheckStoreLimits, 1},        {CheckCollectionCalls, 1}, {CheckPulledDocuments, 1},
    {CheckScopeChanges, 2},       {CheckDeletedIds, 1},      {CheckSyncedExpiry, 1},
    {CheckHandshake, 4},          {CheckAuditPages, 1},      {CheckVectorIndexes, 1},
    {CheckDiskErrors, 1},         {CheckPushEnvelopes, 8},   {CheckPullEnvelopes, 8},
    {CheckSharedDefinitions, 12}, {CheckRepeatedTexts, 60},  {CheckWordsOfText, 20}};

absl::Status RunParts(sim::Stage& stage, sim::SimNode& node, Fiber& fiber,
                      runtime::Environment& environment) {
  Grammar grammar = QueryGrammar();
  grammar.Add(kPartRules);
  uint64_t turn = 0;
  for (const auto& [check, trials] : kPartChecks) {
    for (int i = 0; i < trials; ++i) {
      Trial trial(grammar, sim::KeyOf(stage.seed(), ++turn));
      if (!stage.TakesTurn(0)) continue;
      Rig rig{fiber, environment, node, trial, "store" + std::to_string(turn)};
      check(rig);
      RETURN_IF_ERROR(trial.verdict());
      // This puts the trial into the hash of the run.
      fiber.SleepFor(Duration(1 + trial.hash() % 100'000));
    }
  }
  return absl::OkStatus();
}

}  // namespace

sim::RunOptions PartsRun() {
  const auto profile =
      sim::ParseProfile("parts", "base calm\nsync_ns 100% 200us 3ms\nfiber_shuffle 50% 1 1\n");
  return sim::Directed("document model", profile.value(), [](sim::Stage& stage) {
    sim::SimNode& node = stage.AddHost({NodeId(1), "device"});
    stage.Boot(node, std::bind_front(RunParts, std::ref(stage), std::ref(node)));
    stage.Await(Seconds(600), "a part of the store hangs", [&] { return !node.running(); });
  });
}

}  // namespace lockstep::docs::queries
