#include "workloads/replication/trial.h"

namespace lockstep::replication {

bool Trial::NextStep(uint64_t last) {
  while (step_ < last && !has_failed()) {
    if (steps_.Given("client.turn", ++step_, 1, 0) == 0) continue;
    AddToHash(Number() + checks_);
    random_ = base::SequentialRandom(sim::KeyOf(seed_, step_));
    return true;
  }
  return false;
}

bool Trial::ExpectCode(const absl::Status& status, absl::StatusCode code, const char* what) {
  ++checks_;
  return status.code() == code ||
         Expect(false, what, " must end with ", absl::StatusCodeToString(code), ", but ends with ",
                status.ToString());
}

Host::Host(Trial& trial, uint32_t shards)
    : trial_(trial),
      world_(trial.Number(), sim::CalmProfile()),
      network_(world_),
      node_(world_, network_, {NodeId(1), "n1", shards}) {
  sim::FaultRates& rates = world_.rates();
  rates.unsynced_lost_percent = rates.size_lost_percent = rates.name_lost_percent = 60;
}

Host::~Host() {
  trial_.AddToHash(world_.log().hash());
  for (const auto& [mark, count] : world_.marks()) trial_.marks()[mark] += count;
}

void Host::RunProcess(const sim::NodeMain& main) {
  bool has_returned = false;
  node_.Boot([&](Fiber& fiber, runtime::Environment& environment) {
    main(fiber, environment);
    has_returned |= environment.shard == ShardId(0);
  });
  const sim::VirtualTime limit = world_.now() + Seconds(600);
  while (!has_returned && world_.now() < limit && world_.Step()) {
  }
  trial_.Expect(has_returned, "a call never returns");
  node_.Kill();
}

}  // namespace lockstep::replication
