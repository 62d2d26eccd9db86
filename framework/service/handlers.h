// Handlers: finds what a Service has declared.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLERS_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lockstep/service.h"

namespace lockstep::service {

// Borrows the service. A value.
class Handlers final {
 public:
  using Kind = Service::Kind;
  using Handler = Service::Handler;

  explicit Handlers(const Service& service) : service_(&service) {}

  const Service& service() const { return *service_; }
  uint32_t version() const { return service_->version_; }
  bool is_plain() const { return service_->make_machine_ != nullptr; }
  const ClientLimits& limits() const { return service_->limits_; }
  const Slots& slots() const { return service_->slots_; }
  const Service::HandlerMap& all(Kind kind) const { return service_->handlers_.at(kind); }
  const std::map<Kind, Service::HandlerMap>& by_kind() const { return service_->handlers_; }
  // The handler that applies at `version`, or null.
  const Handler* Find(Kind kind, std::string_view name, uint32_t version = UINT32_MAX) const;
  const Handler* Authenticator(uint32_t version = UINT32_MAX) const {
    return Find(Kind::kHook, Service::kAuthenticationHook, version);
  }
  const Handler* FirstStart(uint32_t version = UINT32_MAX) const {
    return Find(Kind::kHook, Service::kFirstStartHook, version);
  }
  bool HasBackfills() const { return !all(Kind::kIndex).empty() || !all(Kind::kBackfill).empty(); }
  // Where a call runs. INVALID_ARGUMENT: the message is malformed, or Method::key threw.
  absl::StatusOr<uint32_t> SlotOfCall(std::string_view method, std::string_view message) const;
  // FAILED_PRECONDITION: the call has bypassed the client port, which knows its slot.
  absl::Status CheckRunsIn(const Handler& handler, uint32_t slot) const;
  // As Find, for a method. UNIMPLEMENTED, or FAILED_PRECONDITION if a later version has it.
  absl::StatusOr<const Handler*> FindMethod(std::string_view name, bool is_query,
                                            uint32_t version = UINT32_MAX) const;
  // Of a method, or machine::kUnknownMachineVersion.
  uint32_t FirstVersion(std::string_view name) const;
  // The type that the service gives this at `version`, or null.
  const internal::RowType* TypeOf(internal::Storage storage, std::string_view name,
                                  uint32_t version) const;
  // Whether the service declares tables, but not this one.
  bool OmitsTable(std::string_view name) const {
    return !all(Kind::kTable).empty() && !all(Kind::kTable).contains(name);
  }
  bool IgnoresType(std::string_view name) const { return service_->ignored_types_.contains(name); }
  bool IgnoresAnyType() const { return !is_plain() && !service_->ignored_types_.empty(); }
  // Whether the service has an rpc at `version`.
  bool ServesJson(uint32_t version) const;
  // The handlers that declare things of this kind.
  static Kind KindOf(internal::Storage storage);

 private:
  const Service* service_;
};

// For messages: the start of `bytes`, escaped and in quotes.
std::string Quoted(std::string_view bytes);
// For messages: "the main group" or "slot 3".
std::string GroupName(uint32_t slot);
// Whether a service may give a metric this name.
bool IsMetricName(std::string_view name);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLERS_H_
