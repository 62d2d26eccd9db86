// Reads and writes generated bbolt files: intact, with one flaw, or with one failing read.
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/bbolt/writer.h"
#include "workloads/cluster/conformance/tools/bolt_builder.h"
#include "workloads/cluster/conformance/tools/episodes.h"

namespace lockstep::mixed {
namespace {

BoltContent DrawBoltContent(Script& script) {
  BoltContent content;
  for (int64_t bucket = script.Between(0, 4); bucket > 0; --bucket) {
    auto& entries = content[absl::StrCat("b", bucket)];
    for (int key = script.OneOf({0, 1, 1, 3, 12}); key > 0; --key) {
      // Alone on a page, the longest fills it exactly.
      const auto bytes = script.OneOf<size_t>({0, 9, 300, 4096 - 32 - 3});
      entries[absl::StrCat(100 + key)] = std::string(bytes, static_cast<char>('a' + key));
    }
  }
  return content;
}

void ReadForeignBolt(Script& script, BoltFlaw flaw) {
  BoltContent content = DrawBoltContent(script);
  const size_t limit = flaw == BoltFlaw::kNone ? script.Below(16) : SIZE_MAX;
  const size_t excess = limit < 2 ? script.Below(2) : 0;
  if (limit == 0) content["long"][std::string(32768 + excess, 'k')] = "v";
  while (limit == 1 && content.size() < 1000 + excess)
    content.try_emplace(absl::StrCat(content.size()));
  BoltBuilder builder(script, flaw);
  const std::string bytes = builder.Build(content);
  script.NoteRequest("a bbolt file",
                     absl::StrCat(bytes.size(), " bytes, flaw ", static_cast<int>(flaw)));
  FailingFile file(bytes, script.Chance(25) ? script.Between(0, 15) : -1);
  const auto found = ReadBolt(script.fiber(), file);
  if (file.has_failed)
    return script.Require(absl::IsUnavailable(found.status()), "the error of the read");
  if (builder.is_flawed() || excess > 0)
    return script.Require(absl::IsDataLoss(found.status()), "a malformed file is refused");
  script.Require(script.ValueOf(found) == content, "the entries of the file");
}

void WriteOwnBolt(Script& script) {
  BoltContent content = DrawBoltContent(script);
  const auto key_bytes = script.OneOf<size_t>({0, 900, 1341, 2021, 5000});
  for (int64_t key = script.Between(0, 60); key > 0; --key)
    content["tree"][absl::StrCat(100 + key, std::string(key_bytes, 'k'))].resize(script.Below(5000),
                                                                                 'v');
  const auto write = [&](std::string* out, const bbolt::Layout& layout) {
    bbolt::Writer writer(out, layout);
    for (const auto& [name, entries] : content) {
      writer.BeginBucket(name);
      for (const auto& [key, value] : entries) writer.Add(key, value);
    }
    return writer.Finish();
  };
  std::string bytes;
  write(&bytes, write(nullptr, {}));
  FailingFile file(bytes);
  script.Require(script.ValueOf(ReadBolt(script.fiber(), file)) == content,
                 "the entries that were written");
}

}  // namespace

void BoltEpisodes(Script& script) {
  constexpr auto kFlaws = static_cast<uint64_t>(BoltFlaw::kCount);
  for (uint64_t step = 0; step < 8 * kFlaws; ++step) {
    if (!script.TakesStep(step, step % kFlaws)) continue;
    ReadForeignBolt(script, static_cast<BoltFlaw>(step % kFlaws));
    script.Chance(15) ? WriteOwnBolt(script) : ReadForeignBolt(script, BoltFlaw::kNone);
  }
}

}  // namespace lockstep::mixed
