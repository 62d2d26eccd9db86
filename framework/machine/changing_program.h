// ChangingProgram: a state machine whose program users change and deploy by themselves.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_CHANGING_PROGRAM_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_CHANGING_PROGRAM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// The agreed protocol version from which every member stores and checks the whole manifest.
inline constexpr uint32_t kManifestVersion = 9;

// A StateMachine derives from this too. Its replicas then compare the outcomes of different builds
// (framework/replica/build_check.h), and the deploy check can use the methods below. Those with a
// Fiber may suspend. Errors name the cause and the row.
class ChangingProgram {
 public:
  // Applies a command as the next entry, and commits it.
  using ApplyCommand = absl::FunctionRef<absl::StatusOr<std::string>(std::string_view)>;

  virtual ~ChangingProgram() = default;

  // See framework/service/manifest_file.h.
  virtual std::string WriteManifest() const = 0;
  virtual absl::StatusOr<std::vector<std::string>> CheckManifest(
      std::string_view earlier) const = 0;
  // For a command that an earlier program has logged before kManifestVersion.
  // FAILED_PRECONDITION: this program would have sent it to another group.
  virtual absl::Status CheckLoggedCommand(std::string_view command) const = 0;
  // Sentences about the changes that no check can see in a state of that protocol version.
  virtual std::vector<std::string> DescribeBlindSpots(uint32_t protocol) const = 0;
  // For messages: "slot 3".
  virtual std::string DescribeGroup() const = 0;
  // Whether the service has slots, which must all get a new version together.
  virtual bool HasSlots() const { return false; }
  // What the program declares at its highest version, for FindConflictWith of another member.
  virtual std::string EncodeTypes() const { return ""; }
  // Names a type or a migration in which this program conflicts with one of the same version.
  virtual std::optional<std::string> FindConflictWith(std::string_view /*types*/) const {
    return std::nullopt;
  }

  // Does what the leader would do in the background, until no migration of `rows` is running.
  // FAILED_PRECONDITION: one has stopped.
  virtual absl::Status FinishMigrations(Fiber& fiber, GroupStore& rows, ApplyCommand apply) = 0;
  // Why MigrateToMachineVersion has just refused.
  virtual std::string DescribeRefusedMigration() const = 0;
  // For a crash: the migration and the row that it is at. Empty outside a batch.
  virtual std::string DescribeRunningRow() const = 0;
  // Reads all rows as this program would. REQUIRES: no migration is running.
  virtual absl::Status CheckRows(Fiber& fiber, const StoreView& view) = 0;
  // Names the parts of the program that will never run on this state again.
  virtual absl::StatusOr<std::vector<std::string>> FindUnusedCode(Fiber& fiber,
                                                                  const StoreView& view) = 0;
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_CHANGING_PROGRAM_H_
