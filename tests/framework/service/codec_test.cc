#include <gtest/gtest.h>

#include <vector>

#include "framework/calls/type_changes.h"
#include "lockstep/capnp.h"
#include "notes.pb.h"
#include "shape.capnp.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

TEST(Codec, TuplesSortAsInCpp) {
  using Key = std::tuple<std::string, int64_t>;
  std::vector<Key> keys;
  for (const auto& text :
       std::vector<std::string>{"", {0}, {0, 0}, {0, 1}, "\1", "a", "ab", "\xff"}) {
    for (const int64_t number : {INT64_MIN, -1L, 0L, 256L, INT64_MAX})
      keys.emplace_back(text, number);
  }
  for (const Key& a : keys) {
    EXPECT_EQ(Codec<Key>::Decode(Codec<Key>::Encode(a)), a);
    for (const Key& b : keys) EXPECT_EQ(Codec<Key>::Encode(a) < Codec<Key>::Encode(b), a < b);
  }
}

struct SeatKey {
  static constexpr bool kIsKey = true;
  std::string row;
  int32_t number;
};
struct SwappedSeatKey {
  static constexpr bool kIsKey = true;
  std::string number;
  int32_t row;
};

TEST(Codec, AKeyStructIsStoredAsTheTupleOfItsFields) {
  using Tuple = std::tuple<std::string, int32_t>;
  const std::string bytes = Codec<SeatKey>::Encode({"a", -3});
  EXPECT_EQ(bytes, Codec<Tuple>::Encode({"a", -3}));
  EXPECT_EQ(Codec<SeatKey>::Decode(bytes).value().number, -3);
  EXPECT_FALSE(Codec<SeatKey>::Decode(bytes + "x").has_value());
  EXPECT_TRUE(bytes.starts_with(Table<SeatKey, Empty>::Prefix("a").prefix));
  const auto graph = [](const internal::TypeInfo& key) {
    return service::TypeGraph::Of({&key, &internal::kTypeOf<Empty>});
  };
  const service::TypeGraph named = graph(internal::kTypeOf<SeatKey>);
  EXPECT_FALSE(service::BreakingChange(graph(internal::kTypeOf<Tuple>), named).has_value());
  EXPECT_TRUE(service::BreakingChange(named, graph(internal::kTypeOf<SwappedSeatKey>)).has_value());
}

TEST(Codec, IntegersWidenAndDoNotTruncate) {
  EXPECT_EQ(Codec<int64_t>::Decode(Codec<int16_t>::Encode(-5)), -5);
  EXPECT_FALSE(Codec<uint8_t>::Decode(Codec<uint64_t>::Encode(256)));
}

TEST(Codec, EqualProtobufMapsAreEqualBytes) {
  notes::Note up;
  notes::Note down;
  for (int i = 0; i < 100; ++i) {
    (*up.mutable_tags())[absl::StrCat(i)] = "x";
    (*down.mutable_tags())[absl::StrCat(99 - i)] = "x";
  }
  EXPECT_EQ(Codec<notes::Note>::Encode(up), Codec<notes::Note>::Encode(down));
}

Capnp<Shape> House() {
  return Capnp<Shape>([](Shape::Builder shape) {
    shape.initParts(2)[1].setName("roof");
    shape.setName("house");
    shape.setSides(5);
  });
}

TEST(Codec, AnAcceptedCapnpMessageCanBeReadWithoutAnException) {
  const Capnp<Blob> other([](Blob::Builder blob) { blob.initBytes(1)[0] = 'x'; });
  EXPECT_FALSE(Codec<Capnp<Shape>>::Decode(Codec<Capnp<Blob>>::Encode(other)));
  EXPECT_TRUE(Codec<Capnp<Shape>>::Decode(Codec<Capnp<Shape>>::Encode({})));
  const std::string intact = Codec<Capnp<Shape>>::Encode(House());
  for (size_t bit = 0; bit < 8 * intact.size(); ++bit) {
    std::string bytes = intact;
    bytes[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const auto shape = Codec<Capnp<Shape>>::Decode(bytes);
    if (!shape) continue;
    EXPECT_GT(shape->reader().toString().size(), 0u);
  }
}

using CapnpService = TestCluster;

TEST_F(CapnpService, StoresAndReturnsMessages) {
  static constexpr Command<Capnp<Shape>, Capnp<Shape>> kSwap{"swap"};
  static constexpr Table<int, Capnp<Shape>> kShapes{"shapes"};
  adder.Handle(kSwap, [](Transaction& tx, const Capnp<Shape>& shape) {
    const auto old = kShapes.Get(tx, 0);
    kShapes.Put(tx, 0, Capnp<Shape>(shape.reader().getParts()[1]));
    return old.value_or(shape);
  });
  Play([&] {
    EXPECT_EQ(Call(kSwap(House())).value().reader().getSides(), 5u);
    EXPECT_STREQ(Call(kSwap(House())).value().reader().getName().cStr(), "roof");
  });
}

}  // namespace
}  // namespace lockstep::service
