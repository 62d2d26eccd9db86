// The input is pieces, each behind a byte with its length. Each piece is a command and a query of a
// partition, whose invariants hold afterwards, and is read as each format of hosted groups.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "cli/partitions/txn_file.h"
#include "framework/node/directory/group_records.h"
#include "framework/replica/row_segments.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/partitions/partition_rig.h"

namespace lockstep {
namespace {

void ReadAsEachFormat(std::string_view bytes) {
  if (const auto place = ranges::SplitRowKey(bytes); place.ok()) {
    CHECK_EQ(ranges::RowsOf(place->key) + std::string(place->suffix), bytes);
  }
  if (const auto table = replica::DecodeSegments(bytes); table.ok()) {
    CHECK_EQ(replica::EncodeSegments(*table), bytes);
  }
  if (const auto groups = replica::DecodeHostedGroups(bytes); groups.ok()) {
    CHECK(replica::DecodeHostedGroups(replica::EncodeHostedGroups(*groups)) == groups);
  }
  if (bytes.find('\n') != std::string_view::npos) return;
  if (const auto saved = cli::DecodeSavedTransaction(replica::WithSum(std::string(bytes)));
      saved.ok()) {
    CHECK(cli::DecodeSavedTransaction(cli::EncodeSavedTransaction(*saved)) == saved);
  }
}

void RunPieces(Fiber& fiber, std::string_view input) {
  ranges::PartitionRig rig(fiber, {"b", "m"});
  while (!input.empty()) {
    const std::string_view piece = input.substr(1, static_cast<uint8_t>(input[0]));
    input.remove_prefix(1 + piece.size());
    ReadAsEachFormat(piece);
    rig.Ask(piece);
    rig.Apply(piece);
    // So that votes and versions grow old.
    rig.Pass(piece.empty() ? ranges::kDefaultHistory : Duration());
    if (piece.empty()) rig.Restart();
  }
}

}  // namespace
}  // namespace lockstep

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  lockstep::RunInFiber([&](lockstep::Fiber& fiber) { lockstep::RunPieces(fiber, input); });
  return 0;
}
