#include "docs-memory/hub/repeated_erasures.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

void RepeatedErasures::Note(std::string_view command, WallTime time) {
  constexpr std::string_view kEraseUser = "erase-user";
  if (!command.contains(kEraseUser)) return;
  const absl::StatusOr<Document> call = ParseDocument(command);
  if (!call.ok()) return;
  sync_envelope::Fields fields(call->view());
  if (fields.String("c") != kEraseUser) return;
  const int64_t ms = (time - WallTime()) / Milliseconds(1);
  int64_t& first = erased_ms_.try_emplace(fields.DocumentOr("body", {}).bytes(), ms).first->second;
  first = std::min(first, ms);
}

void RepeatedErasures::AddTo(replica::NodeOptions& options) const {
  if (erased_ms_.empty()) return;
  ModuleSpec spec;
  spec.finish_restore = [erased = erased_ms_](Fiber& fiber,
                                              const RestoredState& state) -> absl::Status {
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, state.rows));
    if (version < kHubUsersVersion) {
      return absl::FailedPreconditionError(
          "users were erased later, and at that point the hub could not erase them yet: choose a "
          "time after its upgrade");
    }
    for (const auto& [body, ms] : erased) {
      ASSIGN_OR_RETURN(const Document user, ParseDocument(body));
      RETURN_IF_ERROR(BeginErasure(fiber, user, ms, state.rows).status());
    }
    state.report(absl::StrCat("the archive shows later erasures of users (", erased.size(),
                              "); the restored hub repeats them"));
    return absl::OkStatus();
  };
  AddModule(options, std::move(spec));
}

std::string RepeatedErasures::ListUsers() const {
  std::string users;
  for (const auto& [body, ms] : erased_ms_) {
    const Document user = ParseDocument(body).value_or(Document());
    sync_envelope::Fields fields(user.view());
    absl::StrAppend(&users, users.empty() ? "" : ", ", fields.String("tenant"), "/",
                    fields.String("ns"));
  }
  return users;
}

std::string RepeatedErasures::Fingerprint() const {
  std::string all;
  for (const auto& [body, ms] : erased_ms_) absl::StrAppend(&all, body, ms);
  return all;
}

}  // namespace lockstep::docs
