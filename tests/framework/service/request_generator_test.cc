#include "framework/service/request_generator.h"

#include <gtest/gtest.h>

#include "framework/base/random.h"
#include "notes.pb.h"

namespace lockstep::service {
namespace {

TEST(RequestGenerator, RepeatsNoKeyOfAMap) {
  constexpr Query<notes::Note, Empty> kTakeNote{"take"};
  Service service("notes");
  service.Handle(kTakeNote, [](View&, const notes::Note&) { return Empty(); });
  const RequestGenerator generator{Handlers(service)};
  base::SequentialRandom random(1);
  for (int i = 0; i < 100; ++i) {
    const auto request = generator.Generate([&](uint64_t bound) { return random.Below(bound); });
    // Parsing drops an entry whose key comes again.
    EXPECT_EQ(kTakeNote(kTakeNote.Parse(request.bytes).value()).bytes.size(), request.bytes.size());
  }
}

}  // namespace
}  // namespace lockstep::service
