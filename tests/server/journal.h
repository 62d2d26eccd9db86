// A tiny service: each command is appended to one text, and a query returns the text.
#ifndef LOCKSTEP_TESTS_SERVER_JOURNAL_H_
#define LOCKSTEP_TESTS_SERVER_JOURNAL_H_

#include <unistd.h>

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>

#include "framework/base/status_macros.h"
#include "framework/node/node_options.h"
#include "lockstep/node_service.h"

namespace lockstep::server {

class JournalMachine final : public machine::StateMachine {
 public:
  explicit JournalMachine(uint32_t version) : version_(version) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    if (command == "throw") throw std::runtime_error("asked to throw");
    if (command == "deep") UseStack(1024);
    ASSIGN_OR_RETURN(std::string text, Query(fiber, "", context.store()));
    // Differs between replicas.
    text += command == "pid" ? std::to_string(getpid()) : std::string(command);
    context.store().Put(machine::Column::kPrimary, "text", text);
    return text;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto text, view.Get(fiber, machine::Column::kPrimary, "text"));
    return text.value_or("");
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  absl::Status CheckInvariants(Fiber&, const machine::StoreView&) override {
    return absl::OkStatus();
  }
  uint32_t HighestMachineVersion() const override { return version_; }

 private:
  static int UseStack(int kibibytes) {
    volatile char frame[1024] = {};
    const int below = kibibytes == 0 ? 0 : UseStack(kibibytes - 1);
    return below + frame[below];
  }

  const uint32_t version_;
};

struct Journal final : NodeService {
  std::string name() const override { return service; }
  void Configure(replica::NodeOptions& options) const override {
    options.make_machine = [this] { return std::make_unique<JournalMachine>(version); };
    if (adjust) adjust(options);
  }

  std::string service = "journal";
  int64_t version = 1;
  std::function<void(replica::NodeOptions&)> adjust;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_TESTS_SERVER_JOURNAL_H_
