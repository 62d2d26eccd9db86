#include "framework/service/routing_evidence.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/calls/call_format.h"
#include "framework/calls/routes.h"
#include "framework/machine/changing_program.h"
#include "framework/members/agreement.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/function_samples.h"
#include "framework/service/sample_crashes.h"
#include "framework/service/stored_schema.h"
#include "framework/service/tables.h"

namespace lockstep::service {
namespace {

// At each end of a table.
constexpr size_t kRowsTakenAsEvidence = 256;
constexpr size_t kEvidenceBytesMax = size_t{1} << 20;
// Rows prove a placement if chance would give it less than once in so many clusters.
constexpr uint64_t kEvidenceOdds = uint64_t{1} << 20;

using SlotKeys = std::set<std::string>;

// A text as it is, and a number in decimal.
std::optional<std::string> KeyPartAsText(const std::string& kind, std::string_view bytes) {
  if (kind == "std::string") return std::string(bytes);
  if (kind.starts_with("int")) return absl::StrCat(Codec<int64_t>::Decode(bytes).value_or(0));
  if (kind.starts_with("uint")) return absl::StrCat(Codec<uint64_t>::Decode(bytes).value_or(0));
  return std::nullopt;
}

std::vector<std::optional<std::string>> PartsOfRowKey(const TypeGraph& row, std::string_view key) {
  const TypeGraph::Node& type = row.nodes[row.nodes[0].fields.at(0).node];
  if (!type.kind.starts_with(TypeGraph::kTupleKind)) return {KeyPartAsText(type.kind, key)};
  std::vector<std::optional<std::string>> parts;
  for (const TypeGraph::Field& element : type.fields) {
    const std::string& kind = row.nodes[element.node].kind;
    if (kind.starts_with("int") || kind.starts_with("uint")) {
      const std::string_view number = key.substr(0, sizeof(uint64_t));
      key.remove_prefix(number.size());
      parts.push_back(KeyPartAsText(kind, number));
    } else {
      parts.push_back(KeyPartAsText(kind, internal::TakeEscaped(key).value_or("")));
    }
  }
  return parts;
}

// The values of the part of the key that hashes to the slot in all these rows. Empty: none does.
SlotKeys KeysThatPlace(const std::vector<machine::Row>& rows, const TypeGraph& type, uint32_t slot,
                       uint32_t slots) {
  std::vector<std::optional<SlotKeys>> by_part;
  for (const machine::Row& row : rows) {
    const std::vector<std::optional<std::string>> parts = PartsOfRowKey(type, row.key);
    by_part.resize(parts.size(), SlotKeys());
    for (size_t at = 0; at < parts.size(); ++at) {
      const std::optional<std::string>& part = parts[at];
      std::optional<SlotKeys>& keys = by_part[at];
      if (keys && part && SlotOf(*part, slots) == slot) {
        keys->insert(*part);
      } else {
        keys.reset();
      }
    }
  }
  SlotKeys most;
  for (std::optional<SlotKeys>& keys : by_part) {
    if (keys && keys->size() > most.size()) most = *std::move(keys);
  }
  return most;
}

// For each table with rows. Nothing if another rule has placed one of them.
std::optional<std::vector<SlotKeys>> KeysOfAllTables(Fiber& fiber, const machine::StoreView& view,
                                                     uint32_t slot, uint32_t slots) {
  const Rows records(fiber, view, machine::Column::kSystem);
  const Rows tables(fiber, view, machine::Column::kPrimary);
  std::vector<SlotKeys> by_table;
  for (const std::string& table : RecordedTables(records)) {
    std::vector<machine::Row> rows;
    for (const bool reverse : {false, true}) {
      for (machine::Row& row : ScanTable(
               tables, table,
               {.limit = kRowsTakenAsEvidence, .reverse = reverse, .bytes_max = kEvidenceBytesMax}))
        rows.push_back(std::move(row));
    }
    if (rows.empty()) continue;
    const std::optional<TypeGraph> type = StoredTypeOf(records, internal::Storage::kTable, table);
    if (!type) ThrowMalformed();
    if (by_table.emplace_back(KeysThatPlace(rows, *type, slot, slots)).empty()) return std::nullopt;
  }
  return by_table;
}

bool AreBeyondChance(size_t keys, uint32_t slots) {
  uint64_t odds = 1;
  for (; keys > 0 && odds < kEvidenceOdds; --keys) odds *= slots;
  return odds >= kEvidenceOdds;
}

// Nothing if the function rejects the request.
std::optional<std::string> KeyForSample(const Handlers::Handler& method, const Sample& request) {
  const RunningSample running(method);
  std::optional<std::string> key;
  replica::ExceptionOf([&] { key = method.key_of(request.key); });
  return key;
}

// For a request that has the text in every field.
std::string KeyForText(const Handlers::Handler& method, const TypeGraph& request,
                       const std::string& text) {
  return KeyForSample(method, SampleWith(request, text)).value_or("");
}

// What looks fixed in one request may come from an enum, a bool or a number.
bool AreFixedTexts(const Handlers::Handler& method, const TypeGraph& request,
                   const std::string& prefix, const std::string& suffix) {
  for (size_t number = 0; number < kSampleCount; ++number) {
    const std::optional<std::string> key = KeyForSample(method, SampleOf(request, number));
    if (key && !(key->starts_with(prefix) && key->ends_with(suffix))) return false;
  }
  return true;
}

// Empty unless the function puts the same texts around each key, whose case it may change.
// REQUIRES: there is a key.
SlotKeys KeysOutOfReach(const Handlers::Handler& method, const SlotKeys& keys, uint32_t slot,
                        uint32_t slots) {
  const TypeGraph request = ArgumentOf(method);
  const std::string& longest =
      *std::ranges::max_element(keys, {}, [](const std::string& key) { return key.size(); });
  const std::string example = KeyForText(method, request, longest);
  const size_t at = absl::AsciiStrToLower(example).find(absl::AsciiStrToLower(longest));
  if (at == std::string::npos) return {};
  const std::string prefix = example.substr(0, at);
  const std::string suffix = example.substr(at + longest.size());
  if (!AreFixedTexts(method, request, prefix, suffix)) return {};
  SlotKeys missed;
  for (const std::string& key : keys) {
    const std::string result = KeyForText(method, request, key);
    if (!absl::EqualsIgnoreCase(result, absl::StrCat(prefix, key, suffix))) return {};
    // A handler may store its row under the function's result.
    const bool is_result =
        result.size() > key.size() && key.starts_with(prefix) && key.ends_with(suffix);
    if (!is_result && SlotOf(result, slots) != slot) missed.insert(key);
  }
  return missed;
}

}  // namespace

std::optional<Incompatibility> CheckRouteOfLogged(Handlers handlers, uint32_t slot,
                                                  std::string_view command) {
  const CallParts call = SplitRequest(command);
  const Handlers::Handler* const method = handlers.Find(Handlers::Kind::kMethod, call.method);
  // Node and Group can put any command into the main log, and one without a key into a slot's.
  if (slot == 0 || method == nullptr || !method->key_of || handlers.IgnoresType(call.method) ||
      handlers.SlotOfCall(call.method, call.message).value_or(slot) == slot)
    return std::nullopt;
  return {{absl::StrCat(Named(internal::Storage::kRoute, call.method),
                        " has changed for a command in the log of ", GroupName(slot)),
           absl::StrCat(std::string(RulesOf(internal::Storage::kRoute).way_out),
                        ". If the program itself proposed the command to that slot, call "
                        "IgnoreStoredType for the method until the upgrade has finished")}};
}

std::optional<Incompatibility> CheckRoutesOfRows(Fiber& fiber, const machine::StoreView& view,
                                                 Handlers handlers, uint32_t slot) {
  const uint32_t slots = handlers.slots().count;
  if (slot == 0 || slots == 1) return std::nullopt;
  replica::Agreement agreement;
  if (absl::Status read = agreement.Load(fiber, view); !read.ok())
    throw StoreFailed{std::move(read)};  // lint: allow(throw) see StoreFailed
  if (agreement.version() >= machine::kManifestVersion) return std::nullopt;

  const auto by_table = KeysOfAllTables(fiber, view, slot, slots).value_or(std::vector<SlotKeys>());
  SlotKeys keys;
  for (const SlotKeys& of_table : by_table) keys.insert(of_table.begin(), of_table.end());
  if (!AreBeyondChance(keys.size(), slots)) return std::nullopt;

  SlotKeys missed_by_all = keys;
  const Handlers::Handler* named = nullptr;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    const Handlers::Handler& method = versions.rbegin()->second;
    if (!method.key_of) continue;
    if (handlers.IgnoresType(name)) return std::nullopt;
    const SlotKeys missed = KeysOutOfReach(method, keys, slot, slots);
    std::erase_if(missed_by_all, [&](const std::string& key) { return !missed.contains(key); });
    if (named == nullptr) named = &method;
  }
  // Inboxes may fill some tables by keys of their own.
  const auto has_lost_rows = [&](const SlotKeys& of_table) {
    return std::ranges::any_of(of_table,
                               [&](const std::string& key) { return missed_by_all.contains(key); });
  };
  if (named == nullptr || !std::ranges::all_of(by_table, has_lost_rows)) return std::nullopt;
  return {{absl::StrCat(Named(internal::Storage::kRoute, named->name), " has changed: the rows of ",
                        GroupName(slot), " were placed by keys that no method returns now"),
           std::string(RulesOf(internal::Storage::kRoute).way_out)}};
}

}  // namespace lockstep::service
