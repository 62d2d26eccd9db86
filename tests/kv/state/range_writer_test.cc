#include "kv/state/mvcc/range_writer.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "kv/state/mvcc/range.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

// What message objects would say, byte for byte.
std::string ByObjects(TestKv& kv, const etcdserverpb::RangeRequest& request) {
  etcdserverpb::RangeResponse response;
  kv.machine.InFiber([&](Fiber& fiber) {
    const auto head = ReadHead(fiber, kv.machine.store());
    CHECK_OK(head.status());
    const auto verdict = ExecuteRange(fiber, kv.machine.store(), *head, request, response);
    CHECK_OK(verdict.status());
    CHECK(*verdict == nullptr);
  });
  return EncodeResponse(response);
}

TEST(RangeWriter, WritesWhatMessageObjectsWould) {
  base::SequentialRandom random(3);
  TestKv kv;
  for (int i = 0; i < 400; ++i) {
    etcdserverpb::PutRequest put;
    put.set_key(absl::StrCat("k", random.Below(60)));
    put.set_value(std::string(random.Below(4) == 0 ? 0 : random.Below(300), 'v'));
    ASSERT_EQ(kv.Put(put).code, GrpcCode::kOk);
  }
  for (int i = 0; i < 300; ++i) {
    etcdserverpb::RangeRequest request;
    request.set_key(absl::StrCat("k", random.Below(60)));
    if (random.Below(4) != 0) request.set_range_end("l");
    request.set_limit(static_cast<int64_t>(random.Below(30)));
    request.set_keys_only(random.Below(4) == 0);
    request.set_count_only(random.Below(10) == 0);
    if (random.Below(3) == 0) request.set_revision(static_cast<int64_t>(2 + random.Below(399)));
    if (random.Below(4) == 0) request.set_min_mod_revision(200);
    if (random.Below(4) == 0) request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
    EXPECT_EQ(kv.machine.Query(EncodeCommand(CommandKind::kRange, request)), ByObjects(kv, request))
        << request.ShortDebugString();
  }
}

TEST(RangeWriter, PutsTheLargeTogetherFromPieces) {
  TestKv kv;
  for (int i = 0; i < 40; ++i) kv.Put(absl::StrCat("k", 100 + i), std::string(50'000, 'v'));
  etcdserverpb::RangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  // The first time from pieces; then it is known how much room they need, until there are more.
  EXPECT_EQ(kv.machine.Query(EncodeCommand(CommandKind::kRange, all)), ByObjects(kv, all));
  EXPECT_EQ(kv.machine.Query(EncodeCommand(CommandKind::kRange, all)), ByObjects(kv, all));
  for (int i = 40; i < 80; ++i) kv.Put(absl::StrCat("k", 100 + i), std::string(50'000, 'v'));
  EXPECT_EQ(kv.machine.Query(EncodeCommand(CommandKind::kRange, all)), ByObjects(kv, all));
}

}  // namespace
}  // namespace lockstep::kv
