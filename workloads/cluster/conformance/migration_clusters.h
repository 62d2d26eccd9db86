// The source and the target of a live migration, for scripts.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MIGRATION_CLUSTERS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MIGRATION_CLUSTERS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "kv/migration/steady_client.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {

// The first endpoint refuses connections.
class CopyEndpoints final : public client::Connection {
 public:
  CopyEndpoints(ApiScript& api, size_t node)
      : Connection({.targets = {{"dead", api.Channel(0).address()},
                                {"live", api.Channel(node).address()}}}) {
    api.ExpectOk(Prepare(api.fiber(), client::DevicesOf(api.environment())));
  }

  // Runs before each unary call of the copy, and may answer it with an error. OK gives a malformed
  // answer.
  std::function<std::optional<edge::GrpcStatus>(std::string_view method)> intercept;
  // If set, it answers in the cluster's place.
  std::function<mixed::Answer(std::string_view request)> answer_range;
  int64_t answers_to_lose = 0;  // of transactions that were carried out

 private:
  struct Intercepted final : client::Endpoint {
    using Endpoint::Endpoint;

    edge::GrpcResult Send(Fiber& fiber, std::string_view method, std::string_view request,
                          const edge::GrpcCallOptions& options) override {
      const bool asks = owner->intercept && method != client::kProbeMethod;
      if (const auto error = asks ? owner->intercept(method) : std::nullopt)
        return {error->code, error->message, edge::GrpcOutcome::kAnswered, kGarbage};
      if (owner->answer_range && method == kv::kRangeMethod) {
        const mixed::Answer answer = owner->answer_range(request);
        return {static_cast<edge::GrpcCode>(answer.code), answer.body, edge::GrpcOutcome::kAnswered,
                answer.body};
      }
      edge::GrpcResult result = Endpoint::Send(fiber, method, request, options);
      if (result.ok() && method.ends_with("/Txn") && owner->answers_to_lose-- > 0)
        result.code = edge::GrpcCode::kUnavailable;
      return result;
    }

    CopyEndpoints* owner = nullptr;
  };

  std::shared_ptr<client::Endpoint> MakeEndpoint(fiber::Scheduler& scheduler,
                                                 runtime::Network& network,
                                                 const client::Target& target) override {
    auto made = std::make_shared<Intercepted>(scheduler, network, target, settings());
    made->owner = this;
    return made;
  }
};

inline constexpr size_t kCopyTarget = 1;
inline constexpr size_t kCopySource = 2;

inline void ChangeSource(ApiScript& api) {
  const std::string key = absl::StrCat("k", api.Below(12));
  const int64_t lease = api.Between(0, 2);
  if (api.Chance(70)) {
    api.Put(key, absl::StrCat(api.Below(3)), lease);
  } else {
    api.Succeed("KV/DeleteRange", RangeOf(key, api.Chance(20) ? key + "5" : ""));
  }
}

inline void ExpectCopied(ApiScript& api, Script::Where where = Script::Where::current()) {
  const pb::RangeResponse source = api.AllKeys();
  api.node = kCopyTarget;
  const pb::RangeResponse target = api.AllKeys();
  api.node = kCopySource;
  api.Expect(target.count(), source.count(), where);
  for (int i = 0; i < source.kvs_size(); ++i) {
    const auto content = [](const mvccpb::KeyValue& row) {
      return PutOf(row.key(), row.value(), row.lease()).SerializeAsString();
    };
    api.Require(content(target.kvs(i)) == content(source.kvs(i)),
                content(source.kvs(i)) + " in the target, not " + content(target.kvs(i)), where);
    api.Require(target.kvs(i).mod_revision() > source.header().revision(),
                "a revision that the source never had", where);
  }
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MIGRATION_CLUSTERS_H_
