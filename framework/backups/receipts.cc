#include "framework/backups/receipts.h"

#include "framework/base/status_macros.h"
#include "framework/members/backup_receipt.h"
#include "framework/node/group_client.h"

namespace lockstep::backups {
namespace {

constexpr Duration kReceiptTimeout = Seconds(5);

class ReplicatedReceipts final : public Receipts {
 public:
  explicit ReplicatedReceipts(replica::GroupClient& group) : group_(group) {}

  absl::StatusOr<std::set<std::string>> Find(Fiber& fiber,
                                             const std::set<std::string>& wanted) override {
    const MonoTime deadline = fiber.now() + kReceiptTimeout;
    const auto find = [wanted, deadline](
                          Fiber& serving,
                          replica::Replica& replica) -> absl::StatusOr<std::set<std::string>> {
      RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
      RETURN_IF_ERROR(replica.CheckReadable());
      const auto view = replica.Snapshot();
      std::set<std::string> found;
      for (const std::string& receipt : wanted) {
        ASSIGN_OR_RETURN(const auto row, view->Get(serving, machine::Column::kSystem,
                                                   replica::BackupReceiptKey(receipt)));
        if (row) found.insert(receipt);
      }
      return found;
    };
    return group_.Ask(fiber, deadline, find);
  }

  absl::Status Set(Fiber& fiber, const std::string& receipt, bool is_stored) override {
    const MonoTime deadline = fiber.now() + kReceiptTimeout;
    const auto set = [command = replica::BackupReceiptCommand(receipt, is_stored), deadline](
                         Fiber& serving, replica::Replica& replica) {
      if (replica.agreed_version() < replica::kBackupReceiptsVersion)
        return absl::FailedPreconditionError("receipts need `lockstep upgrade finish`");
      return replica.ProposeAgreement(serving, command, deadline);
    };
    return group_.Ask(fiber, deadline, set);
  }

 private:
  replica::GroupClient& group_;
};

}  // namespace

std::unique_ptr<Receipts> MakeReplicatedReceipts(replica::GroupClient& group) {
  return std::make_unique<ReplicatedReceipts>(group);
}

}  // namespace lockstep::backups
