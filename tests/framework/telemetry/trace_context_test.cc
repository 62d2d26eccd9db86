#include "framework/telemetry/trace_context.h"

#include <gtest/gtest.h>

namespace lockstep::telemetry {
namespace {

const std::string kIds = "-0af7651916cd43dd0448eb211c80319c-b7ad6b7169203331-";

TEST(TraceParent, HasIdsAndASampledFlag) {
  const TraceContext context = ParseTraceParent("00" + kIds + "03").value();
  EXPECT_EQ(context.TraceId(), "0af7651916cd43dd0448eb211c80319c");
  EXPECT_EQ(context.parent, 0xb7ad6b7169203331);
  EXPECT_TRUE(context.is_sampled);
  EXPECT_FALSE(ParseTraceParent("00" + kIds + "02").value().is_sampled);
  EXPECT_TRUE(ParseTraceParent("cc" + kIds + "01-later-fields"));
}

TEST(TraceParent, MalformedHeadersAreIgnored) {
  for (const std::string& header :
       {std::string(), "00" + kIds + "1", "00" + kIds + "0A", "00" + kIds + "01-more",
        "cc" + kIds + "01x", "ff" + kIds + "01",
        "00-" + std::string(32, '0') + "-b7ad6b7169203331-01",
        "00-" + std::string(32, 'a') + "-0000000000000000-01"}) {
    EXPECT_FALSE(ParseTraceParent(header)) << header;
  }
}

TEST(TraceState, IsBoundedAndPrintable) {
  EXPECT_TRUE(IsUsableTraceState(std::string(512, 'a')));
  EXPECT_FALSE(IsUsableTraceState(std::string(513, 'a')));
  EXPECT_FALSE(IsUsableTraceState("a=\xff"));
}

}  // namespace

}  // namespace lockstep::telemetry
