#include "workloads/services/sketch.h"

#include <stdexcept>
#include <utility>

#include "absl/strings/match.h"
#include "framework/service/command_runner.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"

namespace lockstep::services {

std::string UnlessFatal(const std::string& text) {
  // lint: allow(throw) as a faulty function does
  if (text == kFatalText) throw std::runtime_error("a fatal text");
  return text;
}

Sketch::Sketch(uint32_t version, const Script& script) : Service("sketch", version) {
  const auto run = [&script](View& view, Empty) {
    script(dynamic_cast<Transaction&>(view));
    return Empty();
  };
  Handle(kSketchWrite, run);
  Handle(kSketchRead, run);
}

void Sketch::DeclareTables() {
  for (const TextTable& table : {kTableA, kTableB, kTableC}) Declare(table);
}

Sketch::Index Sketch::DeclareIndex(TextTable table, const char* name, uint32_t since,
                                   Function of_value) {
  Index index(table, name, IndexKey{std::move(of_value)});
  Declare(index, Since{since});
  return index;
}

void Sketch::HandleConversion(TextTable from, TextTable to, uint32_t since, Function convert) {
  Handle(Conversion{from, to}, std::move(convert), Since{since});
}

void Sketch::HandleBackfill(TextTable table, uint32_t since, Visit visit) {
  const auto run = [visit = std::move(visit)](Transaction& tx, const std::string& key,
                                              const std::string& /*value*/) {
    if (visit) visit(tx, key);
  };
  Handle(Backfill{table}, run, Since{since});
}

void Sketch::HandleEffects() {
  const auto nothing = [](Transaction&, const std::string&) {};
  Handle(kSketchTimer, nothing);
  Handle(kSketchInbox, nothing);
  Handle(kSketchOutbox, [](Delivery&, const std::string&) { return absl::OkStatus(); });
}

void Sketch::HandleKeyed(std::string_view name, KeyFunction key) {
  Handle(Command<std::string, Empty>{name, key}, [](Transaction& tx, const std::string& table) {
    TextTable(table).Get(tx, "");
    return Empty();
  });
}

absl::Status SketchSteps::Found(std::shared_ptr<const Service> program, uint32_t slot) {
  return group_.emplace(fiber_, dice_, slot).Start(std::move(program));
}

absl::Status SketchSteps::UpgradeTo(std::shared_ptr<const Service> program) {
  RETURN_IF_ERROR(group_->Start(std::move(program)));
  ASSIGN_OR_RETURN(const bool has_agreed, group_->Migrate());
  return Require(has_agreed, "a harmless upgrade is refused");
}

absl::Status SketchSteps::RunBackfills() {
  for (int left = 20; left > 0; --left) {
    ASSIGN_OR_RETURN(const std::string result, ApplyOwn(service::kBackfillCommand));
    if (result == service::kBackfillsDone) return absl::OkStatus();
  }
  return absl::InternalError("a backfill does not end");
}

absl::Status SketchSteps::Write(Sketch::Script script) {
  std::swap(script, script_);
  const LoneMachine::Result result = group_->Apply(kSketchWrite().bytes);
  std::swap(script, script_);
  return result.ok() ? internal::DecodeResult(*result).status() : result.status();
}

absl::Status SketchSteps::Read(Sketch::Script script) {
  std::swap(script, script_);
  const LoneMachine::Result result = group_->Query(kSketchRead().bytes);
  std::swap(script, script_);
  return result.ok() ? internal::DecodeResult(*result).status() : result.status();
}

absl::Status SketchSteps::Fill(TextTable table) {
  return Write([table](Transaction& tx) {
    for (int i = 0; i < 6; ++i) table.Put(tx, absl::StrCat("k", i), absl::StrCat("v", i));
  });
}

LoneMachine::Result SketchSteps::ApplyOwn(std::string_view name, const std::string& message) {
  return group_->Apply(internal::EncodeRequest(name, message));
}

LoneMachine::Result SketchSteps::AskOwn(std::string_view name, const std::string& message) {
  return group_->Query(internal::EncodeRequest(name, message));
}

void SketchSteps::Plant(machine::Column column, const std::string& key,
                        std::optional<std::string> value) {
  group_->Edit([&](machine::StoreTransaction& rows) {
    value ? rows.Put(column, key, *value) : rows.Delete(column, key);
  });
}

std::optional<std::string> SketchSteps::Stored(machine::Column column, const std::string& key) {
  std::optional<std::string> value;
  group_->Edit(
      [&](machine::StoreTransaction& rows) { value = rows.Get(fiber_, column, key).value(); });
  return value;
}

absl::Status SketchSteps::Examine(
    const Service& program,
    absl::FunctionRef<absl::Status(machine::StateMachine&, machine::StoreTransaction&)> look,
    uint32_t slot, size_t scan_bytes_max) {
  const auto made = service::MakeTypedMachine(service::Handlers(program), slot, scan_bytes_max);
  absl::Status verdict;
  group_->Edit([&](machine::StoreTransaction& rows) { verdict = look(*made, rows); });
  return verdict;
}

absl::Status SketchSteps::CheckRows(const Service& program) {
  return Examine(program, [this](machine::StateMachine& made, machine::StoreTransaction& rows) {
    return dynamic_cast<machine::ChangingProgram&>(made).CheckRows(fiber_, rows);
  });
}

absl::Status SketchSteps::Verdict(const std::string& what, const absl::Status& verdict,
                                  const char* words) {
  if (words == nullptr) return HasCode(what, verdict, absl::StatusCode::kOk);
  RETURN_IF_ERROR(HasCode(what, verdict, absl::StatusCode::kFailedPrecondition));
  return Require(absl::StrContains(verdict.message(), words),
                 absl::StrCat("wrong ", what, ": ", verdict.message(), "; expected ", words));
}

}  // namespace lockstep::services
