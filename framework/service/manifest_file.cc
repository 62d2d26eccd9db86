#include "framework/service/manifest_file.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/service/backfills.h"
#include "framework/service/function_samples.h"
#include "framework/service/manifest.h"
#include "framework/service/manifest_text.h"
#include "framework/service/rows.h"
#include "framework/service/undeclared_tables.h"

namespace lockstep::service {
namespace {

ManifestText::Entry EntryOfDeclared(Handlers handlers, const RecordName& name) {
  const uint32_t version = handlers.version();
  if (!RulesOf(name.storage).is_function)
    return {name, TypeGraph::Of(*handlers.TypeOf(name.storage, name.name, version))};
  auto record = Decoded<FunctionRecord>(DeclaredRecord(handlers, version, name).value());
  return {name, TypeGraph::Decode(record.argument), std::move(record.results)};
}

std::string RecordOfEntry(const ManifestText::Entry& entry, uint32_t version) {
  if (!RulesOf(entry.name.storage).is_function) return TypeEntry(entry.type.value());
  return Encoded(FunctionRecord{version, entry.type ? entry.type->Encode() : "", entry.results});
}

// Of some, only the types are known. The order in which they were linked means nothing.
void AddUndeclaredTables(Handlers handlers, ManifestText& manifest) {
  std::set<std::string> nameless;
  for (const auto* table = internal::LinkedTable::first; table != nullptr; table = table->next)
    nameless.insert(TypeGraph::Of(table->type).Encode());
  for (const auto& [name, type] : FindUndeclaredTables(handlers, handlers.version())) {
    if (handlers.IgnoresType(name)) continue;
    manifest.entries.push_back({{internal::Storage::kTable, name}, TypeGraph::Of(type)});
    nameless.erase(TypeGraph::Of(type).Encode());
  }
  for (const std::string& type : nameless)
    manifest.entries.push_back({{internal::Storage::kTable, ""}, TypeGraph::Decode(type)});
}

void CheckUndeclaredNames(Handlers handlers, const ManifestText& earlier,
                          std::vector<Incompatibility>& problems) {
  const TableTypes found = FindUndeclaredTables(handlers, earlier.version);
  std::set<std::string> recorded;
  for (const ManifestText::Entry& entry : earlier.entries) {
    if (entry.name.storage == internal::Storage::kTable) recorded.insert(entry.name.name);
  }
  for (const ManifestText::Entry& entry : earlier.entries) {
    if (entry.name.storage != internal::Storage::kTable || entry.name.name.empty()) continue;
    if (auto one = CheckFoundTables(handlers, found, recorded, entry.name.name,
                                    RecordOfEntry(entry, earlier.version)))
      problems.push_back(*std::move(one));
  }
}

// With any of these, the rest cannot be compared.
std::optional<std::string> CheckIdentity(Handlers handlers, const ManifestText& earlier) {
  if (handlers.service().name() != earlier.service) {
    return absl::StrCat("the service was named ", Quoted(earlier.service), " and is named ",
                        Quoted(handlers.service().name()),
                        ". A member refuses the data of another service, so keep the name");
  }
  if (handlers.version() < earlier.version) {
    return absl::StrCat("the version was ", earlier.version, " and is ", handlers.version(),
                        ". A finished upgrade cannot be undone, so raise the version instead");
  }
  if (handlers.slots().count == earlier.slots) return std::nullopt;
  return absl::StrCat("the service had ", earlier.slots, " slots and has ", handlers.slots().count,
                      ". Declare that number, or create a new cluster and copy the data through "
                      "the service's methods");
}

std::vector<Incompatibility> CheckEntries(Handlers handlers, const ManifestText& earlier) {
  std::vector<Incompatibility> found = CheckLaterHandlers(handlers, earlier.version);
  std::set<RecordName> known;
  for (const ManifestText::Entry& entry : earlier.entries) {
    known.insert(entry.name);
    if (handlers.IgnoresType(entry.name.name)) continue;
    if (auto one = CheckRecord(handlers, earlier.version, entry.name,
                               RecordOfEntry(entry, earlier.version)))
      found.push_back(*std::move(one));
  }
  CheckUndeclaredNames(handlers, earlier, found);
  // A file does not say whether tables are empty.
  for (const uint32_t later : VersionsOfMigrations(handlers, earlier.version)) {
    if (auto second = SecondConversion(handlers, later))
      found.push_back({*std::move(second), "Merge the two tables with a Backfill"});
  }
  // Nothing would begin such a backfill.
  for (const RecordName& name : DeclaredNames(handlers, earlier.version)) {
    if (Handlers::KindOf(name.storage) != Handlers::Kind::kIndex &&
        Handlers::KindOf(name.storage) != Handlers::Kind::kBackfill)
      continue;
    if (known.contains(name)) continue;
    found.push_back(
        {Named(name.storage, name.name) + " is added to a version that has been reached",
         std::string(RulesOf(name.storage).way_out)});
  }
  return found;
}

}  // namespace

std::string WriteManifest(const Service& service) {
  const Handlers handlers(service);
  ManifestText manifest{service.name(), handlers.version(), handlers.slots().count};
  if (HasUndeclaredTables(handlers)) AddUndeclaredTables(handlers, manifest);
  for (const RecordName& name : DeclaredNames(handlers, handlers.version()))
    manifest.entries.push_back(EntryOfDeclared(handlers, name));
  return manifest.Write();
}

absl::StatusOr<std::vector<std::string>> CheckManifest(const Service& service,
                                                       std::string_view earlier) {
  ASSIGN_OR_RETURN(const ManifestText manifest, ManifestText::Parse(earlier));
  const Handlers handlers(service);
  if (auto other = CheckIdentity(handlers, manifest)) return std::vector{*std::move(other)};
  std::vector<std::string> sentences;
  for (const Incompatibility& one : CheckEntries(handlers, manifest)) {
    std::string sentence = absl::StrCat(one.problem, ". ", one.way_out);
    if (std::ranges::count(sentences, sentence) == 0) sentences.push_back(std::move(sentence));
  }
  return sentences;
}

}  // namespace lockstep::service
