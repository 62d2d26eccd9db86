#include "framework/service/undeclared_tables.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/function_samples.h"
#include "framework/service/handler_failure.h"

namespace lockstep::service {
namespace {

// Ends the handler before it gets a row, so it never sees a state that it takes for impossible.
class TableProbe final : public Transaction {
 public:
  TableProbe(uint32_t version, TableTypes& found) : version_(version), found_(found) {}

  uint32_t version() override { return version_; }
  uint64_t index() const override { return 1; }
  WallTime time() const override { return {}; }
  void WaitFor(std::string_view /*event*/, Duration /*timeout*/) override {}
  void Notify(std::string_view /*event*/) override {}

 private:
  [[noreturn]] static void End() { FailHandler("the probe has ended"); }

  void CheckRead(const internal::Stored& stored) override {
    if (stored.storage == internal::Storage::kTable) found_.emplace(stored.name, stored.type);
    End();
  }
  void CheckWrite(const internal::Stored& stored, std::string_view, std::string_view) override {
    CheckRead(stored);
  }
  // One of those two comes before each of these.
  std::optional<std::string> GetRow(std::string_view, std::string_view) override { End(); }
  std::vector<machine::Row> ScanRows(std::string_view, const internal::RowRange&) override {
    End();
  }
  void RejectRow(std::string_view, std::string_view) override { End(); }
  void SetRow(std::string_view, std::string_view, std::optional<std::string>) override { End(); }
  void SetTimer(std::string_view, std::string_view, std::optional<Duration>) override { End(); }
  uint64_t AddMessage(std::string_view, std::string_view) override { End(); }

  const uint32_t version_;
  TableTypes& found_;
};

TableTypes ProbeMethod(Handlers handlers, const Handlers::Handler& method, std::string_view text) {
  TableTypes found;
  const Sample request = SampleWith(ArgumentOf(method), text);
  TableProbe probe(handlers.version(), found);
  replica::ExceptionOf([&] { method.run(handlers.service(), probe, request.key).IgnoreError(); });
  return found;
}

}  // namespace

bool HasUndeclaredTables(Handlers handlers) {
  return !handlers.is_plain() && handlers.all(Handlers::Kind::kTable).empty() &&
         internal::LinkedTable::first != nullptr;
}

TableTypes FindUndeclaredTables(Handlers handlers, uint32_t version) {
  TableTypes found;
  if (!HasUndeclaredTables(handlers)) return found;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    const Handlers::Handler& method = versions.rbegin()->second;
    // A handler may loop over a number, or divide by it.
    const TableTypes first = ProbeMethod(handlers, method, "1");
    // A name that depends on the request says nothing of the stored tables.
    for (const auto& table : ProbeMethod(handlers, method, "2")) {
      if (first.contains(table.first)) found.insert(table);
    }
  }
  while (version++ < handlers.version()) {
    TableProbe probe(version, found);
    replica::ExceptionOf([&] { handlers.service().Migrate(probe, version); });
  }
  return found;
}

std::optional<Incompatibility> CheckFoundTables(Handlers handlers, const TableTypes& found,
                                                const std::set<std::string>& recorded,
                                                const std::string& table, std::string_view record) {
  constexpr internal::Storage kStorage = internal::Storage::kTable;
  if (found.contains(table) || handlers.IgnoresType(table) ||
      handlers.Find(Handlers::Kind::kBackfill, table) != nullptr)
    return std::nullopt;
  for (const auto& [name, type] : found) {
    if (recorded.contains(name) || ChangeFrom(kStorage, record, type, handlers.version())) continue;
    return {{absl::StrCat(Named(kStorage, table), " seems to be renamed to ", Quoted(name)),
             "Rows stay under the old name, so keep it. If the service uses both tables, pass all "
             "its tables to Service::Declare"}};
  }
  return std::nullopt;
}

}  // namespace lockstep::service
