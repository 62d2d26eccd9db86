// A graph file gives back what was last written, or nothing.
#include <string>

#include "absl/strings/match.h"
#include "docs-memory/crypto/keyring.h"
#include "docs-memory/vector/graph_files.h"
#include "workloads/documents/parts/checks.h"
#include "workloads/documents/parts/fiber_threads.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kGraphPath[] = "s/vectors/1.graph";

void CheckGraphDamage(Trial& trial, MemoryFiles& disk, const GraphFiles& files) {
  const std::string intact = disk.contents[kGraphPath];
  disk.contents["s/vectors/2.graph"] = intact;
  trial.Expect(files.Read(2).empty(), "an index takes the graph of another");
  for (const std::string& damaged :
       {trial.DamageBytes(intact), intact.substr(0, trial.Below(40))}) {
    disk.contents[kGraphPath] = damaged;
    trial.Same("refusal of a damaged graph", files.Read(1).empty(), damaged != intact);
  }
  disk.contents["s/vectors/notes"] = "x";
  auto kept = disk.contents;
  kept.erase("s/vectors/2.graph");
  disk.contents["s/vectors/1.graph-new"] = "x";
  files.KeepOnly({1, 3});
  trial.Expect(disk.contents == kept, "the wrong graph files are removed");
}

}  // namespace

void CheckGraphFiles(Rig& rig) {
  constexpr size_t kFullPiece = (size_t{1} << 20) - 8;
  Trial& trial = rig.trial;
  const auto passphrase = trial.OneIn(2) ? std::optional<std::string>("horse") : std::nullopt;
  const auto keys =
      Keyring::ForStore(rig.fiber, rig.environment, rig.directory, passphrase, false, {16, 1, 1})
          .value();
  MemoryFiles disk;
  FiberPlatform platform(rig.environment, disk);
  const GraphFiles files("s", keys.get(), platform);
  trial.Expect(files.Read(1).empty(), "a missing file has a graph");
  std::string graph = "secret";
  rig.Ok(files.Write(1, graph));
  const std::string first = disk.contents[kGraphPath];
  rig.Ok(files.Write(1, graph));
  trial.Same("repetition of a file's bytes", first == disk.contents[kGraphPath], !passphrase);
  trial.Same("plaintext in a graph file", absl::StrContains(first, graph), !passphrase);

  const std::string next(trial.OneIn(8) ? kFullPiece + trial.Below(2) : 1 + trial.Below(9), 'n');
  disk.FailAfter(trial.Below(7));
  const bool is_written = files.Write(1, next).ok();
  trial.Same("success of a write", is_written, !disk.StopFailing());
  if (is_written) graph = next;
  trial.Expect(files.Read(1) == graph && disk.contents.size() == 1,
               "a write loses a graph, or leaves a file behind");
  disk.FailAfter(trial.Below(2));
  trial.Expect(files.Read(1).empty(), "an unreadable file has a graph");
  CheckGraphDamage(trial, disk, files);
}

}  // namespace lockstep::docs::queries
