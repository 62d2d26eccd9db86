#include "counter.h"

#include <lockstep/sim_test.h>

lockstep::Operation AddOrGet(lockstep::Turn& turn) {
  if (turn.Below(3) == 0) return kGet(Name());
  Amount amount;
  amount.set_value(turn.id());
  return kAdd(amount);
}

SIM_TEST(Counter, SurvivesFaults, 20, lockstep::Simulation(CounterService(), AddOrGet))
