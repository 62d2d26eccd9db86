// The flags that make a written document expire.
#ifndef LOCKSTEP_CLI_DOCS_DOCS_EXPIRY_H_
#define LOCKSTEP_CLI_DOCS_DOCS_EXPIRY_H_

#include <cstdint>
#include <optional>
#include <string>

#include "cli/docs/docs_command.h"

namespace lockstep::cli {

struct ExpiryFlags final {
  std::optional<std::string> after;
  std::optional<std::string> at;
};

// Adds --expire-after and --expire-at.
void AddExpiryFlags(CLI::App& app, ExpiryFlags& flags);
// Returns WriteOptions::expires_at_ms; 0 without the flags. INVALID_ARGUMENT, also for a time that
// has passed: a mistyped year must not delete documents.
absl::StatusOr<int64_t> ExpiryMsOf(const ExpiryFlags& flags);

// Reads "30d", "12h", "5m", "10s" or "200ms".
std::optional<int64_t> ParseDurationMs(const std::string& text);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_DOCS_EXPIRY_H_
