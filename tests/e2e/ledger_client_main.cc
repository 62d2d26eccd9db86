// ledger-client ENDPOINTS CA_FILE TOKEN ID: opens an account through lockstep::Client, and reads
// it.
#include <iostream>
#include <string>

#include "ledger.pb.h"
#include "lockstep/client.h"

int main(int argc, char** argv) {
  using ledger::Account;
  if (argc != 5) return 2;
  lockstep::Client client({.endpoints = {argv[1]},
                           .timeout = lockstep::Seconds(60),
                           .token = argv[3],
                           .tls = {.ca_file = argv[2]}});
  Account account;
  account.set_id(std::stoull(argv[4]));
  auto answer = client.Call(lockstep::Command<Account, Account>{"ledger.Ledger/Open"}(account));
  if (answer.ok())
    answer = client.Call(lockstep::Query<Account, Account>{"ledger.Ledger/Get"}(account));
  std::cerr << answer.status() << "\n";
  return answer.ok() ? 0 : 1;
}
