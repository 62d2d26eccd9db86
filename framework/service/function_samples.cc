#include "framework/service/function_samples.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/calls/type_changes.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_failure.h"
#include "framework/service/rows.h"
#include "framework/service/sample_crashes.h"

namespace lockstep::service {
namespace {

// The function of an index needs a view only to reject a row.
class ViewWithoutRows final : public View {
 public:
  uint32_t version() override { return 0; }
  void WaitFor(std::string_view /*event*/, Duration /*timeout*/) override {}

 private:
  std::optional<std::string> GetRow(std::string_view, std::string_view) override { return {}; }
  std::vector<machine::Row> ScanRows(std::string_view, const internal::RowRange&) override {
    return {};
  }
  void RejectRow(std::string_view, std::string_view) override { FailHandler("a malformed sample"); }
};

// All that decides where the sample goes.
std::optional<std::string> PlaceOfSample(Handlers handlers, const Handlers::Handler& handler,
                                         const Sample& sample) {
  if (handler.derive) {
    ViewWithoutRows view;
    return Pack(handler.table, handler.is_unique, handler.derive(view, sample.key, sample.value));
  }
  std::optional<std::string> key = handler.key_of(sample.key);
  if (key && handlers.slots().count <= 1) key->clear();
  return key;
}

bool HasFunction(const Handlers::Handler& handler) { return handler.derive || handler.key_of; }

}  // namespace

uint16_t ResultOfFunction(Handlers handlers, const Handlers::Handler& handler,
                          const Sample& sample) {
  const RunningSample running(handler);
  std::optional<std::string> place;
  replica::ExceptionOf([&] { place = PlaceOfSample(handlers, handler, sample); });
  return place ? static_cast<uint16_t>(1 + base::Checksum64(*place) % UINT16_MAX) : uint16_t{0};
}

TypeGraph ArgumentOf(const Handlers::Handler& handler) {
  return TypeGraph::Of(
      {handler.type.key, handler.derive ? handler.type.value : &internal::kTypeOf<Empty>});
}

FunctionRecord SampleFunction(Handlers handlers, const Handlers::Handler& handler,
                              uint32_t version) {
  FunctionRecord record{version};
  if (!HasFunction(handler)) return record;
  const TypeGraph argument = ArgumentOf(handler);
  record.argument = argument.Encode();
  for (size_t number = 0; number < kSampleCount; ++number)
    record.results.push_back(ResultOfFunction(handlers, handler, SampleOf(argument, number)));
  return record;
}

std::optional<std::string> ChangeOfFunction(const FunctionRecord& record, Handlers handlers,
                                            const Handlers::Handler& handler) {
  if (record.argument.empty() == HasFunction(handler)) {
    return HasFunction(handler) ? "the method had none, and so ran in the main group"
                                : "the method has none now, and so would run in the main group";
  }
  if (!HasFunction(handler)) return std::nullopt;
  const std::optional<TypeGraph> argument = TypeGraph::Decode(record.argument);
  if (!argument) ThrowMalformed();
  size_t accepted = 0;
  size_t compared = 0;
  size_t different = 0;
  for (size_t number = 0; number < std::min(record.results.size(), kSampleCount); ++number) {
    if (record.results[number] == 0) continue;
    ++accepted;
    const uint16_t result = ResultOfFunction(handlers, handler, SampleOf(*argument, number));
    if (result == 0) continue;
    ++compared;
    if (result != record.results[number]) ++different;
  }
  if (different > 0)
    return absl::StrCat("it has another result for ", different, " of ", compared, " samples");
  if (compared > 0 || accepted == 0) return std::nullopt;
  const auto change = BreakingChange(*argument, ArgumentOf(handler));
  if (!change) return std::nullopt;
  return "it cannot read its old argument, whose " + *change;
}

}  // namespace lockstep::service
