// The flags of commands that put, get and delete keys.
#ifndef LOCKSTEP_CLI_KV_KV_FLAGS_H_
#define LOCKSTEP_CLI_KV_KV_FLAGS_H_

#include "absl/status/statusor.h"
#include "cli/client_command.h"
#include "cli/kv/kv_requests.h"
#include "framework/base/time.h"

namespace CLI {
class App;
}

namespace lockstep::cli {

void AddPutFlags(CLI::App& app, KvFlags& flags);
void AddGetFlags(CLI::App& app, KvFlags& flags);
void AddDeleteFlags(CLI::App& app, KvFlags& flags);

// How old an answer may be; 0: --max-staleness was not given. INVALID_ARGUMENT.
absl::StatusOr<Duration> StalenessOf(const KvFlags& flags);
// Has the calls of `client` answered by state that is at most so old.
void AllowStaleness(Duration staleness, Client& client);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_KV_KV_FLAGS_H_
