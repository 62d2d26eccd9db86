// {put: BODY, update: BODY, ...}: requests of the hub's JSON API, and a push. No request stops the
// state machine, a refused one changes no document, and a store can read whatever was written.
#include <string>

#include "docs-memory/bson/utf8.h"
#include "docs-memory/hub/hub_merge.h"
#include "tests/docs-memory/hub/api_hub.h"
#include "tests/fuzz/parts.h"

namespace lockstep::docs {
namespace {

void Check(const Parts& parts) {
  ApiHub hub;
  hub.pause_length = Seconds(1);
  const auto checkpoint = [&hub] {
    const HubReply pulled = hub.Query("pull", {{"tenant", "t"}, {"ns", "n"}});
    return DecodePullAnswer(pulled.body.view()).value().checkpoint;
  };
  hub.Run([&] {
    const Document first{{"_id", 1}, {"n", 1}, {"a", Value::Array({1, 2})}};
    hub.Call("put", {{"coll", "c"}, {"docs", Value::Array({first, Document{{"n", "x"}}})}});
    if (const Document push = parts.Get("push"); !push.empty()) {
      hub.version = kHubMergeVersion;
      hub.Apply("push", push);
      checkpoint();
    }
    for (const char* what : {"catalog", "put", "update", "find", "aggregate", "delete"}) {
      const Document body = parts.Get(what);
      if (body.empty()) continue;
      const uint64_t before = checkpoint();
      const HubReply reply = hub.Call(what, body);
      CHECK(IsUtf8(ToJson(reply.body)));
      CHECK(checkpoint() == before || reply.status == 200) << ToJson(reply.body);
      if (!body.Find("request_id")) continue;
      const uint64_t after = checkpoint();
      CHECK_EQ(hub.Call(what, body).status, reply.status);
      CHECK_EQ(checkpoint(), after);
    }
  });
}

}  // namespace

}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::Check(lockstep::docs::Parts(data, size));
  return 0;
}
