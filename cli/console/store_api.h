// The console's calls on a document store.
#ifndef LOCKSTEP_CLI_CONSOLE_STORE_API_H_
#define LOCKSTEP_CLI_CONSOLE_STORE_API_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cli/console/options.h"

namespace lockstep::console {

// Takes and returns canonical Extended JSON, in which every type of _id survives a browser.
// REQUIRES: options.store. Blocks; any thread may call it.
absl::StatusOr<std::string> CallStoreBlocking(const Options& options, std::string_view name,
                                              std::string_view body);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_STORE_API_H_
