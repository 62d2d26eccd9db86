// Keys for JSON Web Tokens, from the files that --auth-token names.
#ifndef LOCKSTEP_CLI_SERVE_TOKEN_KEYS_H_
#define LOCKSTEP_CLI_SERVE_TOKEN_KEYS_H_

#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kv/api/auth/json_tokens.h"
#include "kv/kv_settings.h"

namespace lockstep::cli {

// Null if the flag asks for simple tokens. Fails with the name of a file that cannot be read, or
// with what is wrong with a key. Blocks.
absl::StatusOr<std::shared_ptr<const kv::JsonTokens>> ReadJsonTokensBlocking(
    const kv::KvSettings& settings);

// Members with different keys refuse each other's tokens. Adds the kind of token and fingerprints
// of the key files to the settings that the doctor compares. Blocks.
void AddTokenSettingsBlocking(const kv::KvSettings& settings,
                              std::map<std::string, std::string>& shared);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_TOKEN_KEYS_H_
