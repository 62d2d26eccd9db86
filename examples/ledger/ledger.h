// Book: the ledger as a service.
#pragma once
#include <lockstep/lockstep.h>

#include <cstdint>
#include <string>
#include <vector>

#include "ledger_methods.h"
#include "ledger_state.h"

namespace ledger {

class Book : public lockstep::Service {
 public:
  // Your service has one version at a time. This one builds either, to show an upgrade.
  explicit Book(uint32_t version = 2, uint32_t slots = 8);

  std::vector<lockstep::Setting> DeclareSettings() const override;

  // Members may have different settings, so only Identify and Pay read them.
  mutable std::string provider_url = "http://provider:80/payouts";
  mutable std::string operator_token_sha256;

 private:
  absl::StatusOr<std::string> Identify(lockstep::View& view, const lockstep::Caller& caller) const;
  // Returns whether the provider has paid. After an error it is called again.
  absl::StatusOr<bool> Pay(lockstep::Delivery& delivery, const Order& order) const;
};

}  // namespace ledger
