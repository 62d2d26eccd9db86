#include "docs-memory/blocking/library_statics.h"

#include <mutex>

#include "absl/time/time.h"
#include "docs-memory/crypto/openssl_exit.h"
#include "docs-memory/query/regex.h"
#include "framework/base/check.h"
#include "framework/store/fork_safety.h"

namespace lockstep::docs {

void InitializeLibraryStatics() {
  const store::ForkGuard no_fork;
  static std::once_flag once;
  std::call_once(once, [] {
    store::InitializeRocksStatics();
    KeepOpenSslAtExit();
    absl::UTCTimeZone();
    CHECK_OK(Regex::Parse("(?P<name>)", "").status());  // RE2's table of letters in group names
  });
}

}  // namespace lockstep::docs
