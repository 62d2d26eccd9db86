#include "cli/serve/token_keys.h"

#include <filesystem>
#include <string>

#include "absl/strings/escaping.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "kv/auth_token_flag.h"

namespace lockstep::cli {
namespace {

absl::StatusOr<std::string> ReadKey(const std::string& file) {
  return file.empty() ? absl::StatusOr<std::string>("") : disk::ReadTextFileBlocking(file);
}

}  // namespace

absl::StatusOr<std::shared_ptr<const kv::JsonTokens>> ReadJsonTokensBlocking(
    const kv::KvSettings& settings) {
  ASSIGN_OR_RETURN(const kv::AuthTokenFlag flag, kv::ParseAuthToken(settings.auth_token));
  if (!flag.is_json) return std::shared_ptr<const kv::JsonTokens>();
  ASSIGN_OR_RETURN(const std::string public_key, ReadKey(flag.public_key_file));
  ASSIGN_OR_RETURN(const std::string private_key, ReadKey(flag.private_key_file));
  return kv::MakeJsonTokens(flag, public_key, private_key);
}

void AddTokenSettingsBlocking(const kv::KvSettings& settings,
                              std::map<std::string, std::string>& shared) {
  const auto flag = kv::ParseAuthToken(settings.auth_token);
  if (!flag.ok()) return;
  shared["auth-token"] = flag->is_json ? "jwt with " + flag->sign_method : "simple";
  for (const auto& [name, file] : {std::pair("auth-token pub-key", flag->public_key_file),
                                   std::pair("auth-token priv-key", flag->private_key_file)}) {
    // A pipe can be read only once.
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(file, ignored)) continue;
    shared[name] = "a file with the fingerprint " +
                   absl::BytesToHexString(edge::Sha256(ReadKey(file).value_or("")).substr(0, 4));
  }
}

}  // namespace lockstep::cli
