// transfer FROM TO AMOUNT ADDRESS...: moves money between two keys, whichever partitions have them.
#include <cstdio>
#include <string>
#include <vector>

#include "framework/base/status_macros.h"
#include "kv/partitions/client/client.h"
#include "net/loop.h"
#include "net/signals.h"
#include "net/system_devices.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"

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

absl::Status Run(const std::vector<std::string>& words) {
  const int64_t amount = words.size() < 4 ? 0 : ranges::ParseNumber(words[2]).value_or(0);
  if (amount <= 0) return absl::InvalidArgumentError("usage: transfer FROM TO AMOUNT ADDRESS...");
  net::IgnoreBrokenPipes();
  net::Loop loop;
  net::ThreadOffload offload(loop, {.general_threads = 1});
  net::TcpNetwork network(loop, offload);
  net::SystemRandom random;
  ranges::Client client(
      ranges::Connect(loop.scheduler(), network, {words.begin() + 3, words.end()}), random);
  absl::Status status;
  fiber::Scope scope(loop.scheduler());
  scope.Spawn("transfer", [&](Fiber& fiber) {
    status = Transfer(fiber, client, words[0], words[1], amount);
    loop.Stop();
  });
  loop.Run();
  return status;
}

}  // namespace
}  // namespace lockstep

int main(int argc, char** argv) {
  const absl::Status status = lockstep::Run({argv + 1, argv + argc});
  if (!status.ok()) std::fprintf(stderr, "transfer: %s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
