#include "framework/service/handlers.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/calls/routes.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/manifest.h"
#include "framework/service/proto_schema.h"

namespace lockstep::service {

const Handlers::Handler* Handlers::Find(Kind kind, std::string_view name, uint32_t version) const {
  const auto found = all(kind).find(name);
  if (found == all(kind).end()) return nullptr;
  const auto later = found->second.upper_bound(version);
  return later == found->second.begin() ? nullptr : &std::prev(later)->second;
}

absl::StatusOr<const Handlers::Handler*> Handlers::FindMethod(std::string_view name, bool is_query,
                                                              uint32_t version) const {
  const Handler* const handler = Find(Kind::kMethod, name, version);
  if (handler != nullptr && handler->is_query == is_query) return handler;
  if (handler == nullptr && Find(Kind::kMethod, name) != nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat(Quoted(name), " needs version ", FirstVersion(name),
                     " of the service, and the cluster is at version ", version,
                     "; upgrade all members, then run `lockstep upgrade finish`"));
  }
  return absl::UnimplementedError(absl::StrCat("the service ", service_->name(), " has no ",
                                               is_query ? "query " : "command ", Quoted(name)));
}

absl::StatusOr<uint32_t> Handlers::SlotOfCall(std::string_view method,
                                              std::string_view message) const {
  const Handler* const handler = slots().count > 0 ? Find(Kind::kMethod, method) : nullptr;
  if (handler == nullptr || !handler->key_of) return 0;
  std::optional<std::string> key;
  if (replica::ExceptionOf([&] { key = handler->key_of(message); }))
    return absl::InvalidArgumentError(
        "the method's key function threw an exception for this request");
  if (!key) return Service::Malformed("request");
  return SlotOf(*key, slots().count);
}

absl::Status Handlers::CheckRunsIn(const Handler& handler, uint32_t slot) const {
  if (slots().count == 0 || slot > 0 || !handler.key_of) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this method runs in a slot, which Node::Call and Group do not reach; use lockstep::Client");
}

uint32_t Handlers::FirstVersion(std::string_view name) const {
  const auto found = all(Kind::kMethod).find(name);
  return found == all(Kind::kMethod).end() ? machine::kUnknownMachineVersion
                                           : found->second.begin()->first;
}

const internal::RowType* Handlers::TypeOf(internal::Storage storage, std::string_view name,
                                          uint32_t version) const {
  const Handler* const handler = Find(KindOf(storage), name, version);
  if (handler == nullptr || (storage == internal::Storage::kCommand && handler->is_query))
    return nullptr;
  const bool is_second =
      storage == internal::Storage::kAnswer || storage == internal::Storage::kCursor;
  const internal::RowType& type = is_second ? handler->second_type : handler->type;
  return type.key == nullptr ? nullptr : &type;
}

bool Handlers::ServesJson(uint32_t version) const {
  return std::ranges::any_of(all(Kind::kMethod), [&](const auto& method) {
    return IsRpc(method.first) && method.second.begin()->first <= version;
  });
}

Handlers::Kind Handlers::KindOf(internal::Storage storage) { return RulesOf(storage).declared_by; }

std::string GroupName(uint32_t slot) {
  return slot == 0 ? "the main group" : absl::StrCat("slot ", slot);
}

bool IsMetricName(std::string_view name) {
  constexpr std::string_view kTaken[] = {"lockstep_", "etcd_", "grpc_", "process_"};
  return !name.empty() && absl::ascii_islower(name.front()) &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == name.npos &&
         std::ranges::none_of(kTaken, [&](std::string_view one) { return name.starts_with(one); });
}

std::string Quoted(std::string_view bytes) {
  constexpr size_t kShownBytes = 100;
  return absl::StrCat("'", absl::CHexEscape(std::string(bytes.substr(0, kShownBytes))),
                      bytes.size() > kShownBytes ? "...'" : "'");
}

}  // namespace lockstep::service
