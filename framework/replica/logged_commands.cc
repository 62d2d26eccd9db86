#include "framework/replica/logged_commands.h"

#include <algorithm>
#include <optional>

#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/members/agreement.h"
#include "framework/members/envelope.h"
#include "framework/replica/keyed_results.h"

namespace lockstep::replica {

absl::Status CheckLoggedCommands(const machine::StateMachine& machine, uint32_t agreed,
                                 const std::vector<raft::Entry>& log) {
  const auto* const program = dynamic_cast<const machine::ChangingProgram*>(&machine);
  if (program == nullptr || agreed >= machine::kManifestVersion) return absl::OkStatus();
  // After a crash, the state may be from before the agreement.
  const auto has_manifest = [](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand &&
           VersionProposed(entry.payload) >= machine::kManifestVersion;
  };
  if (std::ranges::any_of(log, has_manifest)) return absl::OkStatus();
  for (const raft::Entry& entry : log) {
    if (entry.kind != raft::EntryKind::kCommand) continue;
    const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
    if (const auto command =
            envelope ? MachineCommand(envelope->kind, envelope->command) : std::nullopt)
      RETURN_IF_ERROR(program->CheckLoggedCommand(*command));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
