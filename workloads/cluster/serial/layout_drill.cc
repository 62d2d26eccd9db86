// Splits and merges between the calls of the exact model.
#include <algorithm>
#include <string>

#include "framework/base/marks.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

constexpr int kLayoutChanges = 5;
constexpr int kProbesPerChange = 4;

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

}  // namespace

void ChangeLayout(Stage stage) {
  Rig& rig = stage.rig;
  Transactions& data = stage.data;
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
