#include "framework/calls/type_changes.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/wrappers.pb.h>
#include <gtest/gtest.h>

#include "absl/strings/substitute.h"
#include "lockstep/capnp.h"
#include "shape.capnp.h"

namespace lockstep {

template <int kNumber>
struct OwnType {};
template <int kNumber>
struct Codec<OwnType<kNumber>> {};
template <>
struct Codec<OwnType<3>> {
  static constexpr std::string_view kStoredName = "lockstep::OwnType<1>";
};

namespace service {
namespace {

namespace pb = google::protobuf;

TypeGraph StoredGraph(const internal::TypeInfo& value) {
  return TypeGraph::Decode(TypeGraph::Of({&internal::kTypeOf<Empty>, &value}).Encode()).value();
}

template <typename Old, typename New>
std::string ChangeOf() {
  return BreakingChange(StoredGraph(internal::kTypeOf<Old>), StoredGraph(internal::kTypeOf<New>))
      .value_or("");
}

// Parts of a DescriptorProto as text.
std::string Has(const char* type, const char* name, int number, const char* more = "") {
  return absl::Substitute("field { type: TYPE_$0 name: '$1' number: $2 $3 }", type, name, number,
                          more);
}
std::string HasEnum(int number_of_x) {
  return Has("ENUM", "a", 1, "type_name: 'E'") + absl::Substitute(
                                                     "enum_type { name: 'E' value { name: 'NONE' "
                                                     "number: 0 } value { name: 'X' number: $0 } }",
                                                     number_of_x);
}
std::string HasOneof(const char* second, int number) {
  return Has("INT32", "a", 1, "oneof_index: 0") + Has("INT32", second, number, "oneof_index: 0") +
         "oneof_decl { name: 'o' }";
}

TypeGraph GraphOfProto(const std::string& name, const std::string& fields) {
  pb::FileDescriptorProto file;
  CHECK(pb::TextFormat::ParseFromString(
      absl::Substitute("name: 'm.proto' message_type { name: '$0' $1 }", name, fields), &file));
  pb::DescriptorPool pool;
  pb::DynamicMessageFactory factory;
  static const pb::MessageLite* prototype = nullptr;
  prototype = factory.GetPrototype(pool.BuildFile(file)->message_type(0));
  return StoredGraph({.kind = internal::TypeInfo::Kind::kProtobuf,
                      .prototype = []() -> const pb::MessageLite& { return *prototype; }});
}

std::string ProtoChange(const std::string& old, const std::string& now,
                        const char* new_name = "M") {
  return BreakingChange(GraphOfProto("M", old), GraphOfProto(new_name, now)).value_or("");
}

TEST(TypeChanges, OfCppTypesOnlyWideningIsCompatible) {
  using std::tuple;
  EXPECT_EQ((ChangeOf<tuple<int8_t, uint32_t>, tuple<int64_t, uint64_t>>()), "");
  EXPECT_EQ((ChangeOf<int64_t, uint64_t>()), "value was int64_t and is uint64_t");
  EXPECT_EQ((ChangeOf<tuple<int64_t>, tuple<int32_t>>()), "value.0 was int64_t and is int32_t");
  EXPECT_NE((ChangeOf<uint32_t, int64_t>()), "");
  EXPECT_NE((ChangeOf<uint64_t, std::string>()), "");
  EXPECT_NE((ChangeOf<tuple<int>, tuple<int, int>>()), "");
  EXPECT_NE((ChangeOf<OwnType<1>, OwnType<2>>()), "");
  EXPECT_EQ((ChangeOf<OwnType<1>, OwnType<3>>()), "");
  EXPECT_EQ((ChangeOf<Capnp<Shape>, Capnp<Shape>>()), "");
  EXPECT_NE((ChangeOf<Capnp<Shape>, Capnp<Blob>>()), "");
}

TEST(TypeChanges, CompatibleProtobufChangesPass) {
  const std::string old = Has("INT32", "a", 1) + Has("STRING", "b", 2);
  for (const std::string& now :
       {old + Has("BOOL", "c", 3), Has("INT32", "renamed", 1),
        Has("INT64", "a", 1) + Has("BYTES", "b", 2), Has("STRING", "b", 2, "label: LABEL_REPEATED"),
        HasOneof("c", 3), HasEnum(1), Has("STRING", "a", 3) + "reserved_range { start: 1 end: 2 }",
        Has("INT32", "old_a", 1) + Has("STRING", "a", 3)}) {
    EXPECT_EQ(ProtoChange(old, now), "") << now;
  }
  EXPECT_EQ(ProtoChange(Has("MESSAGE", "next", 1, "type_name: 'M'"),
                        Has("MESSAGE", "next", 1, "type_name: 'N'"), "N"),
            "");
}

TEST(TypeChanges, CapnpChangesThatMisreadAreNamed) {
  const std::string moved = " has another default value or place, which changes what rows mean";
  EXPECT_EQ((ChangeOf<Capnp<Ticket>, Capnp<LongerTicket>>()), "");
  EXPECT_EQ((ChangeOf<Capnp<Ticket>, Capnp<DearerTicket>>()), "value.cents" + moved);
  EXPECT_EQ((ChangeOf<Capnp<Ticket>, Capnp<TicketWithUnion>>()), "value.seat" + moved);
  EXPECT_EQ((ChangeOf<Capnp<Ticket>, Capnp<TicketWithMiddleTier>>()),
            "value.tier.high had the number 1 and has another");
}

TEST(TypeChanges, AKeyMustKeepItsBytes) {
  const auto of_key = [](const internal::TypeInfo& key) {
    return TypeGraph::Of({&key, &internal::kTypeOf<Empty>});
  };
  const auto expect_only_readable = [](const TypeGraph& old, const TypeGraph& now) {
    const TypeGraph stored = TypeGraph::Decode(old.Encode()).value();
    EXPECT_EQ(BreakingChange(stored, old, /*is_looked_up=*/true), std::nullopt);
    EXPECT_EQ(BreakingChange(stored, now), std::nullopt);
    EXPECT_NE(BreakingChange(stored, now, /*is_looked_up=*/true), std::nullopt);
  };
  expect_only_readable(of_key(internal::kTypeOf<float>), of_key(internal::kTypeOf<double>));
  const TypeGraph implicit = of_key(internal::kTypeOf<pb::Int32Value>);
  const size_t message = implicit.nodes[0].fields[0].node;
  TypeGraph optional = implicit;
  optional.nodes[message].fields[0].omitted_value = TypeGraph::DigestOf("");
  expect_only_readable(implicit, optional);
  TypeGraph repeated = implicit;
  repeated.nodes[message].fields[0].label = TypeGraph::Label::kRepeated;
  expect_only_readable(implicit, repeated);
  TypeGraph released = implicit;
  released.nodes[message].fields[0].omitted_value.clear();
  EXPECT_EQ(BreakingChange(released, optional, /*is_looked_up=*/true), std::nullopt);
}

TEST(TypeChanges, ADefaultOfProto2MustStay) {
  const std::string five = Has("INT32", "a", 1, "default_value: '5'");
  EXPECT_EQ(ProtoChange(five, Has("INT64", "b", 1, "default_value: '5'")), "");
  EXPECT_NE(ProtoChange(five, Has("INT32", "a", 1)), "");
  EXPECT_NE(ProtoChange(Has("INT32", "a", 1), five), "");
  EXPECT_EQ(ProtoChange(Has("INT32", "a", 1), Has("INT32", "a", 1, "default_value: '0'")), "");
  const TypeGraph proto3 = StoredGraph(internal::kTypeOf<pb::Int32Value>);
  const auto of_proto2 = [](const char* more) {
    return GraphOfProto("M", Has("INT32", "value", 1, more));
  };
  EXPECT_EQ(BreakingChange(of_proto2(""), proto3), std::nullopt);
  EXPECT_NE(BreakingChange(of_proto2("default_value: '5'"), proto3), std::nullopt);
  EXPECT_NE(BreakingChange(proto3, of_proto2("default_value: '5'")), std::nullopt);
}

TEST(TypeChanges, AnEnumOfProto2KeepsItsValues) {
  const std::string shorter = Has("ENUM", "a", 1, "type_name: 'E'") +
                              "enum_type { name: 'E' value { name: 'NONE' number: 0 } }";
  EXPECT_EQ(ProtoChange(shorter, HasEnum(1)), "");
  EXPECT_EQ(ProtoChange(HasEnum(1), shorter),
            "value.a.X is gone, and proto2 would read it as the default");
}

TEST(TypeChanges, ProtobufChangesThatMisreadAreNamed) {
  const std::string old = Has("INT32", "a", 1) + Has("INT32", "b", 2);
  for (const std::string& now :
       {Has("UINT64", "a", 1), Has("SINT32", "a", 1), Has("BOOL", "a", 1), Has("STRING", "a", 1),
        Has("INT32", "a", 3), Has("INT32", "b", 1) + Has("INT32", "a", 2), HasOneof("b", 2),
        old + Has("BOOL", "c", 3, "label: LABEL_REQUIRED")}) {
    EXPECT_NE(ProtoChange(old, now), "") << now;
  }
  EXPECT_EQ(ProtoChange(old, Has("INT32", "x", 1), "N"), "value was M and is N");
  EXPECT_EQ(ProtoChange(Has("INT32", "a", 1, "label: LABEL_REPEATED"), old),
            "value.a is no longer repeated");
  EXPECT_EQ(ProtoChange(Has("BYTES", "a", 1), Has("STRING", "a", 1)),
            "value.a was bytes and is string");
  EXPECT_EQ(ProtoChange(HasEnum(1), HasEnum(2)), "value.a.X had the number 1 and has another");
}

}  // namespace
}  // namespace service
}  // namespace lockstep
