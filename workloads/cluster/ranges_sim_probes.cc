// What RangesSimClient asks right after keys have changed their partition or their nodes.
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "workloads/cluster/ranges_sim_client.h"

namespace lockstep::system {
namespace {

constexpr Duration kOwnershipLookPause = Milliseconds(20);
// Shorter than the lifetime of any transaction.
constexpr Duration kProbeReadAgeMax = Milliseconds(400);
// Above those of the strands of turns.
constexpr uint64_t kFirstProbeNumber = 1'000'000;

}  // namespace

void RangesSimClient::ProbeOwnershipChanges(Fiber& fiber) {
  if (!plan_.turns->TakesStep(kProbeSteps, kProbeSteps)) return;
  const auto changes = [this] { return history_.votes().transfers() + history_.moves; };
  const ranges::ClientOptions options{.call_timeout = Milliseconds(600),
                                      .patience = Milliseconds(600)};
  for (uint64_t round = 0, probed = 0; plan_.go_on(); ++round) {
    Strand strand{fiber, base::SequentialRandom(sim::KeyOf(plan_.seed, round)),
                  ranges::Client(endpoints_, environment_.random, options),
                  kFirstProbeNumber + round, round % kKeyDigits};
    strand.client.Prefer(strand.Below(endpoints_.count));
    // A write to a key that this has read must conflict with it at the key's new owner, too.
    std::optional<Open> early = Begin(strand);
    if (early && !(Get(strand, *early, strand.Key("r")) && Get(strand, *early, strand.Member())))
      early.reset();
    for (const MonoTime end = fiber.now() + kProbeReadAgeMax;
         changes() == probed && fiber.now() < end;)
      fiber.SleepFor(kOwnershipLookPause);
    if (std::exchange(probed, changes()) == changes() ||
        !plan_.turns->TakesStep(sim::KeyOf(kProbeSteps, probed), kProbeSteps))
      continue;

    if (early) {
      early->transaction.Put(strand.Key("r"), strand.Value());
      Commit(strand, *early);
    }
    const std::optional<Open> now = Begin(strand);
    if (!now) continue;
    const ranges::Stamp newest = now->transaction.read_stamp();
    // Beyond its length, history may be refused, but not answered wrongly. The oldest comes first,
    // before the new owner has swept by itself.
    const Duration length = history_.length;
    for (const Duration age : {length * 2, length * 5 / 4, length * 9 / 10, kProbeReadAgeMax})
      ProbeHistory(strand, newest - age.count(), newest);
    ProbeOutcomes(strand);
  }
}

void RangesSimClient::ProbeHistory(Strand& strand, ranges::Stamp at, ranges::Stamp now) {
  checkers::StampedOperation scan =
      Call(strand, checkers::StampedOperation::Kind::kPastRead, "probe");
  scan.reads.emplace_back();
  absl::Status status = strand.client.Scan(strand.fiber, {}, {}, at, [&](const ranges::Rows& page) {
    for (const ranges::Row& row : page.rows)
      scan.reads.back().rows.push_back({row.key, row.value, row.stamp});
  });
  history_.JudgeRefusal(strand.fiber, strand.client, status, at, history_.length);
  if (status.ok()) Return(std::move(scan), at);

  FeedWindow window{{}, at, now};
  for (ranges::ChangeCursor cursor{{}, at}; cursor.after < now;) {
    const auto page = strand.client.ReadChanges(strand.fiber, cursor, {.until = now});
    if (!page.ok())
      return history_.JudgeRefusal(strand.fiber, strand.client, page.status(), at, history_.length);
    window.changes.insert(window.changes.end(), page->begin(), page->end());
  }
  marks::Sometimes(status.ok(), {"probe.history_at_new_owner"});
  history_.AddWindow(std::move(window));
}

void RangesSimClient::ProbeOutcomes(Strand& strand) {
  for (int left = 3; left > 0 && !history_.acknowledged.empty(); --left) {
    const auto [transaction, stamp] =
        history_.acknowledged[strand.Below(history_.acknowledged.size())];
    const auto outcome = strand.client.AskOutcome(strand.fiber, transaction);
    history_.JudgeRefusal(strand.fiber, strand.client, outcome.status(),
                          ranges::StampOfId(transaction.id()), history_.length);
    marks::Sometimes(outcome.ok(), {"probe.outcome_at_new_owner"});
    if (!outcome.ok() || *outcome == stamp) continue;
    history_.Report(
        {"all or nothing",
         absl::StrCat("an acknowledged commit has another outcome after a change of ownership: ",
                      outcome->value_or(0), ", not ", stamp),
         "key \"" + transaction.writes().front().key + "\""});
  }
}

}  // namespace lockstep::system
