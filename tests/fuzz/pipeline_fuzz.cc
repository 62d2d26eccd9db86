// {pipeline: [...], c: [...], ...}: results are well-formed BSON, and $lookup gives the same
// through an index as through its table.
#include <string_view>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/check.h"
#include "tests/docs-memory/pipelines.h"

namespace lockstep::docs {
namespace {

void CheckPipeline(std::string_view bytes) {
  const auto input = bytes.starts_with('{') ? FromJson(bytes) : ParseDocument(bytes);
  if (!input.ok()) return;
  const PipelineLimits limits{.memory_bytes = size_t{1} << 20, .work_steps = 100'000};
  const auto results = RunPipeline(*input, limits);
  if (!results.ok()) return;
  CHECK_OK(ParseDocument(results->ref().bytes).status());
  const auto indexed = RunPipeline(*input, limits, /*claims_indexes=*/true);
  if (Is(indexed.status(), ErrorCode::kQueryLimit)) return;
  CHECK_OK(indexed.status());
  CHECK(indexed->ref() == results->ref()) << ToText(*indexed) << " and " << ToText(*results);
}

}  // namespace
}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::CheckPipeline({reinterpret_cast<const char*>(data), size});
  return 0;
}
