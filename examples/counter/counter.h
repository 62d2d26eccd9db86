#pragma once
#include <lockstep/lockstep.h>

#include "counter.pb.h"

using counter::Amount, counter::Name;

constexpr lockstep::Command<Amount, Amount> kAdd{"counter.Counter/Add"};
constexpr lockstep::Query<Name, Amount> kGet{"counter.Counter/Get"};
constexpr lockstep::Table<std::string, Amount> kTotals{"totals"};

struct CounterService : lockstep::Service {
  CounterService() : Service("counter") {
    Declare(kTotals);
    Handle(kAdd, [](lockstep::Transaction& tx, Amount total) {
      if (auto old = kTotals.Get(tx, total.name())) total.set_value(old->value() + total.value());
      kTotals.Put(tx, total.name(), total);
      return total;
    });
    Handle(kGet, [](lockstep::View& view, const Name& request) {
      return kTotals.Get(view, request.name()).value_or(Amount());
    });
  }
};
