// A rival's report: whatever is accepted survives a round trip, and can be judged.
// No text of the file GAVE_WAY lets a node serve.
#include <cstddef>
#include <cstdint>
#include <string>

#include "framework/base/check.h"
#include "framework/node/directory/twin_file.h"
#include "framework/node/safety/gave_way_file.h"
#include "framework/node/safety/rivalry.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace replica = lockstep::replica;
  CHECK(replica::DecodeGaveWay(replica::WithSum(std::string(data, data + size))).yields);
  const auto report = replica::DecodeHistoryReport(std::string(data, data + size));
  if (!report.ok()) return 0;
  const std::string bytes = replica::EncodeHistoryReport(*report);
  const auto again = replica::DecodeHistoryReport(bytes);
  CHECK(again.ok() && replica::EncodeHistoryReport(*again) == bytes);
  const replica::RivalSide side{*report, {"a:1"}};
  CHECK(!replica::JudgeRivalry(side, side, /*is_auto=*/false).problem.empty());
  return 0;
}
