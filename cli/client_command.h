// What the commands that call a cluster share: flags, password prompts, errors and exit codes.
#ifndef LOCKSTEP_CLI_CLIENT_COMMAND_H_
#define LOCKSTEP_CLI_CLIENT_COMMAND_H_

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cli/command.h"
#include "server/admin/client.h"

namespace lockstep::cli {

using server::Client;
using server::ClientOptions;

// Adds --endpoints, the timeouts, who asks, and the flags of TLS. What the command line leaves out
// comes from ClientSettings (cli/client_settings.h).
void AddClientFlags(CLI::App& app, ClientOptions& options);
// For a command that talks to nobody: scripts give every command of etcdctl the same flags. They
// have no effect, and --help leaves them out. `unused` lives as long as the app.
void AcceptClientFlags(CLI::App& app, ClientOptions& unused);

// kExitOk, kExitFailed or kExitUnreachable.
int ExitCodeOf(const Client::Answer& answer);

// Fills `response` and returns kExitOk, or prints the error as `what` and returns its exit code.
// --command-timeout bounds all these calls together. Suspends.
int CallOrReport(Fiber& fiber, Client& client, const std::string& what, std::string_view method,
                 const google::protobuf::MessageLite& request, Client::Retry retry,
                 google::protobuf::MessageLite& response);
// The same with messages in bytes.
int CallOrReport(Fiber& fiber, Client& client, const std::string& what, std::string_view method,
                 const std::string& request, Client::Retry retry, std::string* response);

// For a request that only the leader accepts, and that does no harm if it is repeated. Suspends.
Client::Answer AskLeader(Fiber& fiber, Client& client, std::string_view method,
                         const std::string& request, const edge::Metadata& metadata = {});

// Asks for the password of options.user, if that needs one. FAILED_PRECONDITION: there is nobody to
// ask. Blocks.
absl::Status AskForPassword(const std::string& prompt, ClientOptions& options);

// Runs `work` on an event loop of this thread and returns its exit code. Asks for a password that
// is missing. INVALID_ARGUMENT: the options make no sense; nothing was done. Blocks.
absl::StatusOr<int> WithClient(const ClientOptions& given, server::Interrupts interrupts,
                               const std::function<int(Fiber&, Client&)>& work);
// The same, and says on standard error, as `what`, if the options make no sense.
int RunClient(const std::string& what, const ClientOptions& options,
              const std::function<int(Fiber&, Client&)>& work);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_CLIENT_COMMAND_H_
