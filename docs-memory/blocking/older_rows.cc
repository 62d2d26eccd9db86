#include "docs-memory/blocking/older_rows.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/blocking/opening.h"
#include "docs-memory/store/offline.h"
#include "framework/base/status_macros.h"
#include "framework/machine/unlisted_files.h"
#include "framework/store/fork_safety.h"
#include "framework/store/unlisted_tables.h"

namespace lockstep::docs {

absl::Status CheckRowsMayBeWritten(Fiber& fiber, runtime::Environment& environment,
                                   const std::string& path, const BlockingOptions& options,
                                   const runtime::Cipher* cipher) {
  const store::RocksStoreOptions files = RowsOf(path, options, environment, cipher);
  ASSIGN_OR_RETURN(const bool is_in_doubt, store::HasUnlistedTables(files));
  if (!is_in_doubt) return absl::OkStatus();
  auto rows = [&] {
    const store::ForkGuard no_fork;
    return store::RocksStore::OpenReadOnly(files);
  }();
  RETURN_IF_ERROR(rows.status());
  absl::Status opened =
      OfflineStore::Open(fiber, environment, **rows, LogOf(options, cipher)).status();
  const store::ForkGuard no_fork;
  rows->reset();
  if (!absl::IsDataLoss(opened)) return opened;
  return absl::DataLossError(absl::StrCat(opened.message(), machine::kUnlistedFilesAdvice));
}

}  // namespace lockstep::docs
