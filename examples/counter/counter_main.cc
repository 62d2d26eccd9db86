#include <iostream>

#include "counter.h"

// `counter FLAGS...` runs a member. `counter add NAME ENDPOINTS` adds 1.
int main(int argc, char** argv) {
  if (argc != 4 || argv[1] != std::string("add"))
    return lockstep::Serve(argc, argv, CounterService());
  Amount one;
  one.set_name(argv[2]);
  one.set_value(1);
  const auto total = lockstep::Client({.endpoints = {argv[3]}}).Call(kAdd(one));
  (total.ok() ? std::cout << total->value() : std::cerr << total.status()) << "\n";
  return total.ok() ? 0 : 1;
}
