#include "workloads/kv/audit_monitor.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/access/audit_chain.h"
#include "framework/access/audit_log.h"
#include "framework/base/status_macros.h"

namespace lockstep::kv {
namespace {

using sim::FaultClass;

absl::StatusOr<std::string> ReadAuditLog(Fiber& fiber, runtime::Disk& disk) {
  const auto file = disk.Open(fiber, access::kAuditLogFile, runtime::OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return std::string();
  RETURN_IF_ERROR(file.status());
  ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size(fiber));
  std::string text(size, '\0');
  ASSIGN_OR_RETURN(const size_t read, (*file)->Read(fiber, 0, absl::MakeSpan(text)));
  text.resize(read);
  return text;
}

}  // namespace

void AuditMonitor::Listen(replica::NodeOptions& options) {
  options.upkeep = [this, member = options.client_listen.front(), keep = options.upkeep](
                       Fiber& fiber, replica::GroupClient& client,
                       runtime::Environment& environment) {
    const uint64_t changes = changes_[member];
    // (It may have come to be before the node was up, and it only grows.)
    const absl::StatusOr<std::string> file = ReadAuditLog(fiber, environment.disk);
    if (file.ok()) Judge(member, *file, changes);
    if (keep) keep(fiber, client, environment);
  };
}

bool AuditMonitor::DisksAreGood() const {
  constexpr FaultClass kBad[] = {FaultClass::kReadError,
                                 FaultClass::kWriteError,
                                 FaultClass::kSyncErrorKeepDirty,
                                 FaultClass::kSyncErrorMarkClean,
                                 FaultClass::kSyncErrorDropPage,
                                 FaultClass::kNoSpace,
                                 FaultClass::kQuotaReached,
                                 FaultClass::kNoSpaceAtSync,
                                 FaultClass::kBitRot,
                                 FaultClass::kLatentSector,
                                 FaultClass::kMisdirectedWrite,
                                 FaultClass::kMisdirectedRead,
                                 FaultClass::kLostWrite,
                                 FaultClass::kDiskSwapped,
                                 FaultClass::kNodeLost,
                                 FaultClass::kDiskWiped,
                                 FaultClass::kDiskSetBack};
  return std::none_of(std::begin(kBad), std::end(kBad),
                      [&](FaultClass fault) { return world_.faults().of(fault) > 0; });
}

void AuditMonitor::Judge(const runtime::Address& member, const std::string& file,
                         uint64_t changes) {
  if (violation_ || !DisksAreGood()) return;
  // What does not follow may be what is left of the last write, which nobody was told of. Later
  // lines take its place.
  uint64_t lines = 0;
  access::AuditChain chain;
  std::string_view rest = file;
  for (size_t end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
    if (!chain.Follow(rest.substr(0, end))) break;
    ++lines;
    rest.remove_prefix(end + 1);
  }
  if (lines >= changes) return;
  violation_ =
      checkers::Violation{"audit log",
                          absl::StrCat("it has ", lines, " lines that follow from each other, and ",
                                       changes, " changes were acknowledged"),
                          member};
}

}  // namespace lockstep::kv
