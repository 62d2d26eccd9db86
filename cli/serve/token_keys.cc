#include "cli/serve/token_keys.h"

#include <string>

#include "disk/text_file.h"
#include "framework/base/status_macros.h"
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

}  // namespace lockstep::cli
