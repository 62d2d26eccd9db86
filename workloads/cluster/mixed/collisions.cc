// Requests that meet each other, arrive twice, or follow a change of their node.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/base/marks.h"
#include "framework/fiber/parallel.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

constexpr char kRangeMethod[] = "/etcdserverpb.KV/Range";

// Reads of one key reach one node together or just after each other, while another node
// acknowledges a write. The node batches them, and each must still get what its own options ask
// for.
void ReadTogether(Turn& turn) {
  const std::string key = turn.Key();
  const uint64_t seed = turn.Below(UINT64_MAX);
  const size_t node = turn.node;
  const auto readers = static_cast<size_t>(turn.Between(2, 5));
  fiber::RunInParallel(turn.fiber, "mixed.read", readers + 1, [&](Fiber& fiber, size_t i) {
    Turn own(fiber, turn.stage, turn.host, turn.keyspace, base::Mix64(seed + i));
    own.login = turn.login;
    pb::RangeRequest read = own.Chance(25) ? PrefixRange("k") : RangeOf(key);
    if (i == readers) {
      pb::PutRequest put;
      put.set_key(key);
      put.set_value(own.Value());
      own.Write("/etcdserverpb.KV/Put", CommandKind::kPut, put);
    } else {
      if (own.Chance(40)) fiber.SleepFor(Microseconds(int64_t{50} << own.Below(9)));
      read.set_serializable(own.Chance(40));
      read.set_keys_only(own.Chance(15));
      read.set_count_only(own.Chance(10));
      if (own.Chance(15))
        read.set_revision(std::max<int64_t>(1, own.revision() - own.Between(0, 3)));
    }
    own.node = node;
    own.Read(kRangeMethod, CommandKind::kRange, read, read.serializable());
  });
}

}  // namespace

Reply WriteAndRepeat(Turn& turn, const std::string& method, CommandKind kind,
                     const Message& request) {
  Reply first = turn.Write(method, kind, request);
  const std::optional<Duration> pause = turn.host.plan.turns->DrawRepeat(turn.Below(UINT64_MAX));
  if (!pause) return first;
  turn.fiber.SleepFor(*pause);
  turn.ChooseNode();
  marks::Sometimes(turn.Write(method, kind, request).is_definite, {"client.write_repeated"});
  return first;
}

void ProbeEdges(Turn& turn) {
  const int64_t compacted = turn.ledger.model().keys().compacted();
  bool is_answered = true;
  for (const int64_t revision : {int64_t{0}, compacted, compacted - 1, turn.revision() + 1}) {
    if (revision < 0) continue;
    pb::RangeRequest read = PrefixRange("k");
    read.set_revision(revision);
    // The first does not wait for the leader, so it sees what the node had at once.
    read.set_serializable(revision == 0);
    is_answered &=
        turn.Read(kRangeMethod, CommandKind::kRange, read, read.serializable()).is_definite;
  }
  marks::Sometimes(is_answered && compacted > 0, {"probe.compaction_at_changed_node"});
  if (turn.stage.features.Has(Feature::kLeases)) CheckLeases(turn);
}

std::vector<Operation> Collisions() { return {{Feature::kKv, 15, ReadTogether}}; }

}  // namespace lockstep::mixed
