// {update: ..., document: ..., filter: ..., array_filters: [...]}: an update makes a document of a
// document, and what differs then is an update as well.
#include "docs-memory/update/diff.h"
#include "docs-memory/update/update.h"
#include "framework/base/check.h"
#include "tests/fuzz/parts.h"

namespace lockstep::docs {
namespace {

void Check(const Parts& parts) {
  const auto update =
      Update::ParseWithPipeline(parts.Get("update").view(), parts.List("array_filters"));
  const auto filter = Filter::Parse(parts.Get("filter").view());
  const auto before = Canonicalize(parts.Get("document"), {});
  if (!update.ok() || !filter.ok() || !before.ok()) return;
  for (const bool is_inserting : {false, true}) {
    const auto changed = update->Apply(*before, {1'700'000'000'000, is_inserting, &*filter});
    if (!changed.ok()) continue;
    CHECK_OK(ParseDocument(changed->bytes()).status());
    const auto after = Canonicalize(*changed, {});
    if (!after.ok()) continue;
    if (before->Find("_id") != after->Find("_id")) {
      CHECK(is_inserting && !before->Find("_id"));
      continue;
    }
    const auto difference = Diff(*before, *after);
    if (!difference.ok()) continue;  // a name that no path leads to
    const auto step = Update::Parse(difference->view());
    CHECK(step.ok()) << step.status() << ToJson(*difference);
    const auto there = step->Apply(*before, {});
    CHECK(there.ok()) << there.status() << ToJson(*difference);
    // (Fields may be in another order.)
    CHECK(Diff(*there, *after)->empty()) << ToJson(*before) << ToJson(*difference);
  }
}

}  // namespace
}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::Check(lockstep::docs::Parts(data, size));
  return 0;
}
