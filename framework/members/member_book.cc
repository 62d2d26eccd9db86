#include "framework/members/member_book.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/members/member_change.h"

namespace lockstep::replica {

absl::Status MemberBook::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kMembersKey));
  is_stored_ = row.has_value();
  if (!row) {
    list_ = std::make_shared<const MemberList>(initial_);
    return absl::OkStatus();
  }
  auto list = DecodeMemberList(*row);
  if (!list.ok()) return absl::DataLossError(list.status().message());
  list_ = std::make_shared<const MemberList>(*std::move(list));
  return absl::OkStatus();
}

std::string MemberBook::Apply(std::string_view change, const raft::Configuration& configuration,
                              uint32_t agreed_version) {
  MemberList list = *list_;
  const MemberRefusal refusal = Grant(change, configuration, list, agreed_version);
  if (list.version != list_->version) {
    list_ = std::make_shared<const MemberList>(std::move(list));
    is_stored_ = false;
  }
  return EncodeRefusal(refusal);
}

void MemberBook::FinishBatch(machine::StoreTransaction& store) {
  if (is_stored_) return;
  if (base::AreCostlyChecksOn()) {
    const absl::StatusOr<MemberList> decoded = DecodeMemberList(EncodeMemberList(*list_));
    CHECK(decoded.ok() && *decoded == *list_) << "a restart would load another member list";
  }
  store.Put(machine::Column::kSystem, kMembersKey, EncodeMemberList(*list_));
  is_stored_ = true;
}

}  // namespace lockstep::replica
