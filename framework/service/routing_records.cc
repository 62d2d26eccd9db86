#include "framework/service/routing_records.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "framework/service/function_samples.h"
#include "framework/service/rows.h"

namespace lockstep::service {
namespace {

constexpr internal::Storage kRouteStorage = internal::Storage::kRoute;
constexpr size_t kRouteChangeBytes = size_t{256} << 10;

}  // namespace

StoredRoutes StoredRoutes::Read(Fiber& fiber, const machine::StoreView& view, uint32_t version) {
  const std::string prefix = RecordKey(kRouteStorage, "");
  StoredRoutes stored{version};
  for (machine::Row& row : Rows(fiber, view, machine::Column::kSystem).Scan({prefix}))
    stored.routes.push_back({row.key.substr(prefix.size()), std::move(row.value)});
  return stored;
}

std::map<std::string, Incompatibility, std::less<>> StoredRoutes::Check(Handlers handlers) const {
  std::map<std::string, Incompatibility, std::less<>> found;
  for (const auto& [method, record] : routes) {
    if (handlers.IgnoresType(method)) continue;
    if (auto one = CheckRecord(handlers, version, {kRouteStorage, method}, record))
      found.emplace(method, *std::move(one));
  }
  return found;
}

std::string StoredRoutes::NextChange(Handlers handlers) const {
  std::vector<RouteRecord> changes;
  size_t bytes = 0;
  for (const auto& [method, versions] : handlers.all(Handlers::Kind::kMethod)) {
    if (bytes >= kRouteChangeBytes) break;
    const auto stored = std::ranges::find(routes, method, &RouteRecord::method);
    std::optional<std::string> own = DeclaredRecord(handlers, version, {kRouteStorage, method});
    if (stored != routes.end() && !handlers.IgnoresType(method)) {
      // Samples of a request's new fields must wait until no member lacks those fields.
      const auto old = Decoded<FunctionRecord>(stored->record);
      if (!own || old.version >= version || handlers.version() > version ||
          old.argument == Decoded<FunctionRecord>(*own).argument)
        continue;
    }
    if (stored == routes.end() && !own) continue;
    bytes += changes.emplace_back(RouteRecord{method, std::move(own).value_or("")}).record.size();
  }
  return Encoded(changes);
}

void StoreRoutes(Fiber& fiber, machine::StoreTransaction& store, std::string_view message) {
  Rows records(fiber, store, machine::Column::kSystem);
  for (RouteRecord& change :
       Codec<std::vector<RouteRecord>>::Decode(message).value_or(std::vector<RouteRecord>())) {
    const std::string key = RecordKey(kRouteStorage, change.method);
    if (change.record.empty()) {
      records.Set(key, std::nullopt);
      continue;
    }
    const auto offered = Codec<FunctionRecord>::Decode(change.record);
    if (offered && offered->version > records.GetAs<FunctionRecord>(key).version)
      records.Set(key, std::move(change.record));
  }
  records.WriteTo(store);
}

}  // namespace lockstep::service
