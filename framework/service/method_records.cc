#include "framework/service/method_records.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "framework/service/function_samples.h"
#include "framework/service/rows.h"

namespace lockstep::service {
namespace {

constexpr size_t kMethodChangeBytes = size_t{256} << 10;

RecordName NameOf(const MethodRecord& one) {
  return {one.is_cursor ? internal::Storage::kCursor : internal::Storage::kRoute, one.method};
}

// Clients may hold cursors of every type that a program has handed out. A further type binds only
// from the next version, or one member with a wider cursor would shut out all others.
std::string WithCursor(Handlers handlers, uint32_t version, const MethodRecord& stored) {
  const TypeGraph own =
      TypeGraph::Of(*handlers.TypeOf(internal::Storage::kCursor, stored.method, version));
  const auto is_own = [&](const RecordedType& type) { return type.graph.Encode() == own.Encode(); };
  if (std::ranges::any_of(TypesOfRecord(stored.record), is_own)) return stored.record;
  return stored.record + TypeEntry(own, std::max(handlers.version(), version + 1));
}

// What the program would store in the place of `stored`, which is empty if there is no record.
std::string WantedRecord(Handlers handlers, uint32_t version, const MethodRecord& stored) {
  if (handlers.IgnoresType(stored.method)) return "";
  const std::optional<std::string> own = DeclaredRecord(handlers, version, NameOf(stored));
  if (!own) return stored.record;
  if (stored.record.empty()) return *own;
  if (stored.is_cursor) return WithCursor(handlers, version, stored);
  // Samples of a request's new fields must wait until no member lacks those fields.
  const auto old = Decoded<FunctionRecord>(stored.record);
  const bool stays = old.version >= version || handlers.version() > version ||
                     old.argument == Decoded<FunctionRecord>(*own).argument;
  return stays ? stored.record : *own;
}

// Whether the proposer has seen the stored record, or has a later version.
bool Replaces(const MethodRecord& change, const Rows& records, const std::string& key) {
  if (change.is_cursor) return change.record.starts_with(records.Get(key).value_or(""));
  const auto offered = Codec<FunctionRecord>::Decode(change.record);
  return offered && offered->version > records.GetAs<FunctionRecord>(key).version;
}

}  // namespace

MethodRecords MethodRecords::Read(Fiber& fiber, const machine::StoreView& view, uint32_t version) {
  MethodRecords stored{version};
  for (const bool is_cursor : {false, true}) {
    const std::string prefix = RecordKey(NameOf({.is_cursor = is_cursor}).storage, "");
    for (machine::Row& row : Rows(fiber, view, machine::Column::kSystem).Scan({prefix}))
      stored.records.push_back({row.key.substr(prefix.size()), std::move(row.value), is_cursor});
  }
  return stored;
}

std::map<std::string, Incompatibility, std::less<>> MethodRecords::Check(Handlers handlers) const {
  std::map<std::string, Incompatibility, std::less<>> found;
  for (const MethodRecord& stored : records) {
    if (handlers.IgnoresType(stored.method)) continue;
    if (auto one = CheckRecord(handlers, version, NameOf(stored), stored.record))
      found.emplace(stored.method, *std::move(one));
  }
  return found;
}

std::string MethodRecords::NextChange(Handlers handlers) const {
  std::vector<MethodRecord> changes;
  size_t bytes = 0;
  for (const auto& [method, versions] : handlers.all(Handlers::Kind::kMethod)) {
    if (bytes >= kMethodChangeBytes) break;
    for (const bool is_cursor : {false, true}) {
      const MethodRecord absent{method, "", is_cursor};
      const auto found = std::ranges::find(records, NameOf(absent), NameOf);
      const MethodRecord& stored = found == records.end() ? absent : *found;
      std::string wanted = WantedRecord(handlers, version, stored);
      if (wanted == stored.record) continue;
      bytes += wanted.size();
      changes.push_back({method, std::move(wanted), is_cursor});
    }
  }
  return Encoded(changes);
}

void StoreMethodRecords(Fiber& fiber, machine::StoreTransaction& store, std::string_view message) {
  Rows records(fiber, store, machine::Column::kSystem);
  for (MethodRecord& change :
       Codec<std::vector<MethodRecord>>::Decode(message).value_or(std::vector<MethodRecord>())) {
    const std::string key = RecordKey(NameOf(change).storage, change.method);
    if (change.record.empty()) {
      records.Set(key, std::nullopt);
    } else if (Replaces(change, records, key)) {
      records.Set(key, std::move(change.record));
    }
  }
  records.WriteTo(store);
}

}  // namespace lockstep::service
