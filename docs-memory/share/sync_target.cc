#include "docs-memory/share/sync_target.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace lockstep::docs {

absl::StatusOr<std::vector<std::string>> ParseHubUrls(const std::vector<std::string>& urls,
                                                      const std::string& option, bool* is_tls) {
  std::vector<std::string> addresses;
  for (const std::string& url : urls) {
    absl::string_view address = url;
    const bool secure = absl::ConsumePrefix(&address, "https://");
    if (!secure) absl::ConsumePrefix(&address, "http://");
    if (!addresses.empty() && secure != *is_tls)
      return absl::InvalidArgumentError(option + ": all https, or none");
    *is_tls = secure;
    while (absl::EndsWith(address, "/")) address.remove_suffix(1);
    if (!absl::StrContains(address, ':')) {
      return absl::InvalidArgumentError(
          absl::StrCat(option, " '", url, "' is not http://HOST:PORT or https://HOST:PORT"));
    }
    addresses.emplace_back(address);
  }
  return addresses;
}

}  // namespace lockstep::docs
