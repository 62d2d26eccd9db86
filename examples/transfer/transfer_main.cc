// transfer FROM TO AMOUNT ADDRESS...: moves money between two keys, whichever partitions have them.
// A secured cluster needs the variables TRANSFER_CA_FILE, TRANSFER_USER and TRANSFER_PASSWORD.
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "framework/base/status_macros.h"
#include "lockstep/partitions.h"

namespace lockstep {
namespace {

absl::Status Transfer(Fiber& fiber, ranges::Client& client, const std::string& from,
                      const std::string& to, int64_t amount) {
  // The body runs again after a conflict, so it must have no other effects.
  const auto body = [&](ranges::Transaction& transaction) -> absl::Status {
    ASSIGN_OR_RETURN(const auto account, client.Get(fiber, transaction, from));
    if (!account || ranges::ParseNumber(account->value).value_or(0) < amount) {
      return absl::FailedPreconditionError(from + " does not have enough");
    }
    transaction.Add(from, -amount);
    transaction.Add(to, amount);
    return absl::OkStatus();
  };
  return client.Run(fiber, body).status();
}

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::Status Run(const std::vector<std::string>& words) {
  const int64_t amount = words.size() < 4 ? 0 : ranges::ParseNumber(words[2]).value_or(0);
  if (amount <= 0) return absl::InvalidArgumentError("usage: transfer FROM TO AMOUNT ADDRESS...");
  PartitionClient partitions({.client = {.endpoints = {words.begin() + 3, words.end()},
                                         .tls = {.ca_file = Variable("TRANSFER_CA_FILE")}},
                              .user = Variable("TRANSFER_USER"),
                              .password = Variable("TRANSFER_PASSWORD")});
  return partitions.Use([&](Fiber& fiber, ranges::Client& client) {
    return Transfer(fiber, client, words[0], words[1], amount);
  });
}

}  // namespace
}  // namespace lockstep

int main(int argc, char** argv) {
  const absl::Status status = lockstep::Run({argv + 1, argv + argc});
  if (!status.ok()) std::fprintf(stderr, "transfer: %s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
