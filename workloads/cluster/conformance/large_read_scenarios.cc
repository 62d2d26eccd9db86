// Reads whose responses exceed the memory for one response, and clients that take them slowly.
#include <string>
#include <vector>

#include "framework/gateway/message_json.h"
#include "kv/gateway/routes.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/kv/kv_workload.h"

namespace lockstep::mixed {
namespace {

constexpr size_t kBuiltResponseBytes = 3000;

// Stores more than kBuiltResponseBytes, in few enough keys to sort them.
void StartWithLargeRange(ApiScript& api, kv::KvModel& model) {
  api.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions& kv) {
    kv.responses.bytes_max = kBuiltResponseBytes;
    // One unsent byte then leaves no room for a response of unknown size.
    options.client_port.budget.response_bytes_max = limits::kResponseRoomBytes;
  };
  api.Start();
  for (const int64_t keys : {api.Between(8, 12), api.Between(1, 7)}) {
    const pb::TxnRequest txn = PutsOf(keys, std::string(400 + api.Below(200), 'v'));
    api.Expect(api.Call("KV/Txn", txn), model.Txn(txn));
  }
}

void ResponsesInParts(ApiScript& api) {
  kv::KvModel model;
  StartWithLargeRange(api, model);
  kv::KvWorkload requests(api.Below(SIZE_MAX), {.with_bad_requests = false});
  const gateway::MessageJson json(kv::GatewayApi().schema);
  for (int i = 0; i < 4; ++i) {
    pb::RangeRequest range = requests.Range(model.revision());
    range.set_key("k");
    range.set_range_end("l");
    if (range.sort_target() == pb::RangeRequest::VALUE) range.clear_sort_target();
    api.Expect(api.Call("KV/Range", range), model.Range(range));
    pb::TxnRequest txn;
    *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_range() = range;
    *txn.add_success()->mutable_request_range() = AllKeysAt();
    const Answer answer = api.Call("KV/Txn", txn);
    api.Expect(answer, model.Txn(txn));
    if (answer.code != 0 || i > 0) continue;
    const std::string body =
        api.ValueOf(json.ToJson(api.fiber(), "etcdserverpb.TxnRequest", txn.SerializeAsString()));
    const std::string expected =
        api.ValueOf(json.ToJson(api.fiber(), "etcdserverpb.TxnResponse", answer.body));
    api.Require(api.Http("POST", "/v3/kv/txn", body).body == expected, "the same response as JSON");
  }
}

// A list takes hundreds of round trips, and a small read a few.
void SlowLists(ApiScript& api) {
  kv::KvModel model;
  StartWithLargeRange(api, model);
  edge::GrpcChannelOptions narrow;
  narrow.limits.stream_window_bytes = 8;
  edge::GrpcChannel channel(api.environment().scheduler, api.environment().network, "n1:2379",
                            narrow);
  fiber::Scope lists(api.environment().scheduler);
  // The first is built in memory, and the second is streamed.
  for (const int64_t limit : {4, 0}) {
    pb::RangeRequest range = AllKeysAt();
    range.set_limit(limit);
    lists.Spawn("conformance.list", [&, range, expected = model.Range(range)](Fiber& fiber) {
      const edge::GrpcResult result =
          channel.Call(fiber, "/etcdserverpb.KV/Range", range.SerializeAsString());
      api.Expect({static_cast<int>(result.code), result.response}, expected);
    });
  }
  for (int i = 0; i < 20; ++i)
    api.Expect(api.Call("KV/Range", RangeOf("none")), model.Range(RangeOf("none")));
  api.Require(lists.size() == 2, "small reads overtake slow lists");
  pb::CompactionRequest compaction;
  compaction.set_revision(api.Succeed("KV/DeleteRange", RangeOf("k", "l")).header().revision());
  api.Succeed("KV/Compact", compaction);
  for (const MonoTime deadline = api.fiber().now() + Seconds(60); lists.size() > 0;
       api.Sleep(Milliseconds(50)))
    api.Require(api.fiber().now() < deadline, "slow lists end");
}

}  // namespace

std::vector<ApiScenario> LargeReadScenarios() {
  return {{"responses in parts", ResponsesInParts}, {"slow lists", SlowLists}};
}

}  // namespace lockstep::mixed
