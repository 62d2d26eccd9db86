// Splits and merges between the calls of the exact model.
#include <algorithm>
#include <string>

#include "framework/base/marks.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

constexpr int kLayoutChanges = 5;
constexpr int kProbesPerChange = 4;
constexpr const char* kSweptKeys[] = {"a", "b", "c", "d", "e", "f"};

bool HasBound(Rig& rig, const std::string& key) {
  const admin::v1::StatusResponse status = rig.Status();
  return std::ranges::any_of(status.groups(), [&](const GroupStatus& group) {
    return group.begin() == key && group.end() != key;
  });
}

void AwaitPlanner(Rig& rig) {
  rig.Within(Seconds(20), "a change of the layout does not end", [&] {
    return rig.Ask<admin::v1::ExplainResponse>(AdminMethod("Explain"), admin::v1::Empty())
        .is_at_rest();
  });
}

bool RefusesSweptKeys(Rig& rig, ranges::Stamp at) {
  return std::ranges::all_of(kSweptKeys, [&](const char* key) {
    v1::ReadRequest read;
    read.set_read_stamp(at);
    read.add_keys(key);
    return rig.Call(ranges::kReadMethod, read).code == Code::kOutOfRange;
  });
}

// Returns a timestamp whose versions of kSweptKeys are gone. The history is then long again, so
// that a new owner's own sweep cannot make up for a horizon that it has not taken over.
ranges::Stamp SweepVersions(Stage stage) {
  v1::CommitRequest overwrite;
  for (const char* key : kSweptKeys) overwrite.add_writes()->set_key(key);
  stage.data.Send(overwrite);
  const ranges::Stamp swept = stage.data.Begin().read_stamp();
  stage.data.Send(overwrite);
  stage.admin.Set("partitions/history-seconds", 2);
  stage.rig.Within(Seconds(20), "old versions are not swept",
                   [&] { return RefusesSweptKeys(stage.rig, swept); });
  stage.admin.Set("partitions/history-seconds", 3600);
  stage.rig.fiber.SleepFor(Milliseconds(500));
  stage.data.ForgetPast();
  return swept;
}

}  // namespace

void ChangeLayout(Stage stage) {
  Rig& rig = stage.rig;
  Transactions& data = stage.data;
  const ranges::Stamp swept = SweepVersions(stage);
  for (int change = 0; change < kLayoutChanges; ++change) {
    const std::string key = rig.random.Key(data.keys());
    if (key == data.keys().begin) continue;
    const v1::CommitRequest before = data.WriteInTwo();
    const bool is_committed = data.Send(before).ok();

    const bool splits = !HasBound(rig, key);
    admin::v1::SplitRequest split;
    split.add_keys(key);
    admin::v1::MergeRequest merge;
    merge.set_key(key);
    splits ? rig.Expect(AdminMethod("Split"), split, Code::kOk)
           : rig.Expect(AdminMethod("Merge"), merge, Code::kOk);
    data.NoteBound(key);
    rig.Within(Seconds(20), "the layout does not change",
               [&] { return HasBound(rig, key) == splits; });

    for (int probe = 0; probe < kProbesPerChange; ++probe) {
      rig.ChooseNode();
      data.Scan();
    }
    rig.Require(RefusesSweptKeys(rig, swept), "a new owner reads versions that were swept");
    marks::Reach({"probe.swept_at_new_owner"});
    data.ExpectOutcome(before,
                       is_committed ? v1::OutcomeResponse::COMMITTED : v1::OutcomeResponse::NEVER);
    AwaitPlanner(rig);
    rig.AwaitRest(Seconds(1));
    for (int probe = 0; probe < kProbesPerChange; ++probe) {
      rig.ChooseNode();
      rig.random.Chance(60) ? data.Commit() : data.Read();
    }
    marks::Reach({splits ? "serial.split" : "serial.merged"});
  }
}

}  // namespace lockstep::serial
