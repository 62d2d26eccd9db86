// etcd's messages as JSON, and the table of paths.
#include "framework/gateway/message_json.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/gateway/routes.h"
#include "kv/proto/rpc.pb.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::kv {
namespace {

using gateway::MessageJson;

std::string Text(const MessageJson& json, const std::string& type, const std::string& bytes) {
  std::string text;
  bool done = false;
  fiber::Scheduler scheduler;
  fiber::Scope fibers(scheduler);
  fibers.Spawn("json", [&](Fiber& fiber) {
    const auto written = json.ToJson(fiber, type, bytes);
    text = written.ok() ? *written : written.status().ToString();
    done = true;
  });
  EXPECT_TRUE(edge::RunUntil(scheduler, [&] { return done; }));
  return text;
}
std::string Text(const MessageJson& json, const google::protobuf::MessageLite& message) {
  return Text(json, message.GetTypeName(), message.SerializeAsString());
}

template <typename Message>
Message Read(const MessageJson& json, std::string_view text) {
  Message message;
  const auto bytes = json.ToBytes(message.GetTypeName(), text);
  EXPECT_TRUE(bytes.ok()) << text << bytes.status();
  EXPECT_TRUE(message.ParseFromString(bytes.value_or("")));
  return message;
}

std::string RefusalOf(const MessageJson& json, const std::string& type, const std::string& text) {
  return std::string(json.ToBytes(type, text).status().message());
}

TEST(MessageJson, WritesProtosNamesBytesInBase64AndNoZeros) {
  const MessageJson json(GatewayApi().schema);
  etcdserverpb::RangeResponse response;
  EXPECT_EQ(Text(json, response), "{}");
  response.mutable_header()->set_cluster_id(UINT64_MAX);
  response.mutable_header()->set_revision(-1);
  mvccpb::KeyValue& kv = *response.add_kvs();
  kv.set_key("foo");
  kv.set_create_revision(INT64_MAX);
  kv.set_value(std::string("\xFF\0<&>", 5));
  response.set_more(true);
  response.set_count(1);
  EXPECT_EQ(
      Text(json, response),
      R"({"header":{"cluster_id":"18446744073709551615","revision":"-1"},"kvs":[{"key":"Zm9v",)"
      R"("create_revision":"9223372036854775807","value":"/wA8Jj4="}],"more":true,"count":"1"})");
  etcdserverpb::AlarmResponse alarms;
  alarms.add_alarms()->set_alarm(etcdserverpb::NOSPACE);
  EXPECT_EQ(Text(json, alarms), R"({"alarms":[{"alarm":"NOSPACE"}]})");
}

// What is large is written in slices: the same text as in one go, which protobuf writes of a part.
TEST(MessageJson, WritesLargeMessagesAsSmallOnes) {
  const MessageJson json(GatewayApi().schema);
  etcdserverpb::RangeResponse range;
  range.mutable_header()->set_revision(9);
  std::string kvs;
  const auto add = [&](size_t value_bytes) {
    mvccpb::KeyValue& kv = *range.add_kvs();
    kv.set_key(std::to_string(range.kvs_size()));
    kv.set_value(std::string(value_bytes, 'v'));
    absl::StrAppend(&kvs, kvs.empty() ? "" : ",", Text(json, kv));
  };
  for (int i = 0; i < 2000; ++i) add(300);
  add(1'000'000);
  add(0);
  range.set_more(true);
  range.set_count(3000);
  const std::string expected = absl::StrCat(R"({"header":{"revision":"9"},"kvs":[)", kvs,
                                            R"(],"more":true,"count":"3000"})");
  EXPECT_TRUE(Text(json, range) == expected);

  etcdserverpb::TxnResponse txn;
  txn.set_succeeded(true);
  txn.add_responses()->mutable_response_put();
  *txn.add_responses()->mutable_response_range() = range;
  txn.add_responses()->mutable_response_delete_range()->set_deleted(1);
  EXPECT_TRUE(
      Text(json, txn) ==
      absl::StrCat(R"({"succeeded":true,"responses":[{"response_put":{}},{"response_range":)",
                   expected, R"(},{"response_delete_range":{"deleted":"1"}}]})"));

  std::string broken = range.SerializeAsString();
  broken.resize(broken.size() / 2);
  EXPECT_EQ(Text(json, range.GetTypeName(), broken), "INTERNAL: the answer is malformed");
}

TEST(MessageJson, LetsOthersRunWhileItWritesMuch) {
  const MessageJson json(GatewayApi().schema);
  etcdserverpb::RangeResponse range;
  for (int i = 0; i < 10'000; ++i) range.add_kvs()->set_value(std::string(1000, 'v'));
  fiber::Scheduler scheduler;
  fiber::Scope fibers(scheduler);
  bool done = false;
  int rounds = 0;
  fibers.Spawn("other", [&](Fiber& fiber) {
    while (!done) {
      fiber.SleepFor(Duration(1));
      ++rounds;
    }
  });
  fibers.Spawn("json", [&](Fiber& fiber) {
    EXPECT_TRUE(json.ToJson(fiber, range.GetTypeName(), range.SerializeAsString()).ok());
    done = true;
  });
  EXPECT_TRUE(edge::RunUntil(scheduler, [&] { return done; }));
  // 10 MB in slices of 256 KiB.
  EXPECT_GE(rounds, 30);
}

TEST(MessageJson, ReadsWhatClientsWrite) {
  const MessageJson json(GatewayApi().schema);
  using etcdserverpb::RangeRequest;
  const auto range = Read<RangeRequest>(
      json, R"({"key":"Zm9v","rangeEnd":"_-8=","limit":5,"revision":"7","sort_order":"DESCEND",)"
            R"("sortTarget":2,"keys_only":true,"nobody":{"knows":[1,{}]}})");
  EXPECT_EQ(range.key(), "foo");
  EXPECT_EQ(range.range_end(), "\xFF\xEF");
  EXPECT_EQ(range.limit(), 5);
  EXPECT_EQ(range.revision(), 7);
  EXPECT_EQ(range.sort_order(), RangeRequest::DESCEND);
  EXPECT_EQ(range.sort_target(), RangeRequest::CREATE);
  EXPECT_TRUE(range.keys_only());
  const auto txn = Read<etcdserverpb::TxnRequest>(
      json,
      R"({"compare":[{"result":"EQUAL","target":"MOD","key":"YQ==","mod_revision":"3"}],)"
      R"("success":[{"requestPut":{"key":"YQ==","value":"Yg=="}},{"request_range":{"key":"YQ=="}}]})");
  EXPECT_EQ(txn.compare(0).mod_revision(), 3);
  EXPECT_EQ(txn.success(0).request_put().value(), "b");
  EXPECT_EQ(txn.success(1).request_range().key(), "a");
}

TEST(MessageJson, SaysWhichFieldIsWrong) {
  const MessageJson json(GatewayApi().schema);
  const std::string range = "etcdserverpb.RangeRequest";
  EXPECT_EQ(RefusalOf(json, range, R"({"key":"***"})"), "illegal base64 data at input byte 0");
  EXPECT_EQ(RefusalOf(json, range, R"({"key":"Zm9v\"*"})"), "illegal base64 data at input byte 4");
  EXPECT_EQ(RefusalOf(json, range, R"({"key":"Zm9vZm9"})"), "illegal base64 data at input byte 4");
  EXPECT_EQ(RefusalOf(json, range, R"({"limit":"many"})"),
            R"((limit): invalid value "many" for type TYPE_INT64)");
  EXPECT_EQ(
      RefusalOf(json, range, R"({"sort_order":"SIDEWAYS"})"),
      R"((sort_order): invalid value "SIDEWAYS" for type etcdserverpb.RangeRequest.SortOrder)");
  // Also behind fields that nobody knows.
  EXPECT_EQ(
      RefusalOf(json, range, R"({"sort_order":"SIDEWAYS","nobody":{"knows":"it"}})"),
      R"((sort_order): invalid value "SIDEWAYS" for type etcdserverpb.RangeRequest.SortOrder)");
  EXPECT_EQ(RefusalOf(json, "etcdserverpb.TxnRequest",
                      R"({"compare":[{"key":"YQ==","result":"GREATR"}],"nobody":1})"),
            R"((result): invalid value "GREATR" for type etcdserverpb.Compare.CompareResult)");
  EXPECT_EQ(RefusalOf(json, range, "[1]"), "Root element must be a message.");
  // Of a megabyte of nonsense only the beginning.
  const std::string long_reason =
      RefusalOf(json, range, R"({"limit":")" + std::string(1'000'000, '*') + "\"}");
  EXPECT_LT(long_reason.size(), 250u);
  EXPECT_EQ(long_reason.substr(0, 30), R"((limit): invalid value "******)");
}

TEST(Routes, EveryMethodOfEtcdHasAPath) {
  const MessageJson json(GatewayApi().schema);
  std::set<std::string_view> methods;
  for (const Route& route : Routes()) {
    EXPECT_FALSE(json.TypesOf(route.method).request.empty());
    methods.insert(route.method);
  }
  // (RangeStream, which etcd offers by gRPC alone, is the 49th.)
  EXPECT_EQ(methods.size(), 48u);
  EXPECT_TRUE(json.TypesOf("/etcdserverpb.Watch/Watch").requests_stream);
  EXPECT_TRUE(json.TypesOf("/etcdserverpb.Watch/Watch").responses_stream);
  EXPECT_FALSE(json.TypesOf("/etcdserverpb.Maintenance/Snapshot").requests_stream);
  EXPECT_TRUE(json.TypesOf("/etcdserverpb.Maintenance/Snapshot").responses_stream);
}

TEST(Routes, ArePathsOfAllVersions) {
  for (const char* prefix : {"/v3", "/v3beta", "/v3alpha"}) {
    EXPECT_EQ(MethodAt(std::string(prefix) + "/kv/range"), "/etcdserverpb.KV/Range") << prefix;
  }
  for (const char* path : {"/v3/kv/range/", "/v3/kv", "/v3//kv/range", "/v2/kv/range", "/kv/range"})
    EXPECT_EQ(MethodAt(path), "") << path;
  EXPECT_TRUE(IsGatewayPath("/v3/nothing"));
  for (const char* path : {"/v3", "/v30/kv/range", "/health", "/"})
    EXPECT_FALSE(IsGatewayPath(path)) << path;
}

}  // namespace
}  // namespace lockstep::kv
