#include "workloads/cluster/resumed_watches.h"

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::system {
namespace {

constexpr char kResumedKey[] = "resumed";
constexpr Duration kResumedWatchTimeout = Seconds(20);

class ResumingClient final {
 public:
  ResumingClient(Fiber& fiber, runtime::Environment& environment, const runtime::Address& endpoint)
      : fiber_(fiber), channel_(environment.scheduler, environment.network, endpoint) {}

  absl::Status Run() {
    // A further keyspace opens its port a moment after the main one.
    while (!Read(0).ok()) fiber_.SleepFor(Milliseconds(100));
    // The old cluster may have run out of space.
    etcdserverpb::AlarmResponse alarms;
    RETURN_IF_ERROR(
        Call("/etcdserverpb.Maintenance/Alarm", etcdserverpb::AlarmRequest(), alarms).status());
    if (alarms.alarms_size() > 0) return absl::OkStatus();
    RETURN_IF_ERROR(CheckRestore());
    return CheckImport();
  }

 private:
  struct Watch final {
    int64_t start = 0;
    std::unique_ptr<edge::GrpcClientStream> stream;
  };

  absl::Status CheckRestore() {
    ASSIGN_OR_RETURN(const int64_t restored, Read(0));
    // An earlier restore of the same data may have used these revisions.
    ASSIGN_OR_RETURN(Watch foreign, Open(restored + 2));
    ASSIGN_OR_RETURN(Watch current, Open(restored + 1));
    ASSIGN_OR_RETURN(const int64_t first, Put());
    if (first >= 100'000'000'000'000) return absl::InternalError("a revision has 15 digits");
    RETURN_IF_ERROR(Expect(current, first));
    RETURN_IF_ERROR(Expect(foreign, 0));
    for (const int64_t start :
         {restored - 1, restored, restored + 1, restored + 2, first - 2, first - 1, first}) {
      ASSIGN_OR_RETURN(Watch watch, Open(start));
      const bool is_readable = start == restored || start >= first - 1;
      RETURN_IF_ERROR(Expect(watch, is_readable || start == restored + 1 ? first : 0));
      if (Read(start).ok() != is_readable) {
        return absl::InternalError(absl::StrCat("wrong result of a read at revision ", start));
      }
    }
    return absl::OkStatus();
  }

  absl::Status CheckImport() {
    ASSIGN_OR_RETURN(const int64_t before, Read(0));
    ASSIGN_OR_RETURN(Watch early, Open(before + 500));
    RETURN_IF_ERROR(Put().status());
    RETURN_IF_ERROR(Put().status());
    etcdserverpb::CompactionRequest request;
    request.set_revision(before + 1000);
    etcdserverpb::CompactionResponse response;
    RETURN_IF_ERROR(Call("/lockstep.kv.Revisions/Advance", request, response).status());
    ASSIGN_OR_RETURN(Watch late, Open(0));
    RETURN_IF_ERROR(Put().status());
    RETURN_IF_ERROR(Expect(late, request.revision() + 1));
    return Expect(early, 0);
  }

  // Returns the revision in the response's header.
  template <typename Response>
  absl::StatusOr<int64_t> Call(const char* method, const google::protobuf::MessageLite& request,
                               Response& response) {
    const edge::GrpcResult result = channel_.Call(fiber_, method, request.SerializeAsString(),
                                                  {fiber_.now() + kResumedWatchTimeout});
    if (result.ok() && response.ParseFromString(result.response))
      return response.header().revision();
    return absl::InternalError(absl::StrCat(method, ": ", result.message));
  }

  absl::StatusOr<int64_t> Read(int64_t revision) {
    etcdserverpb::RangeRequest request;
    request.set_key(kResumedKey);
    request.set_revision(revision);
    etcdserverpb::RangeResponse response;
    return Call("/etcdserverpb.KV/Range", request, response);
  }

  absl::StatusOr<int64_t> Put() {
    etcdserverpb::PutRequest request;
    request.set_key(kResumedKey);
    etcdserverpb::PutResponse response;
    return Call("/etcdserverpb.KV/Put", request, response);
  }

  absl::StatusOr<Watch> Open(int64_t start) {
    Watch watch{start, nullptr};
    ASSIGN_OR_RETURN(watch.stream, channel_.OpenStream(fiber_, "/etcdserverpb.Watch/Watch", {}));
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(kResumedKey);
    request.mutable_create_request()->set_start_revision(start);
    watch.stream->Write(fiber_, request.SerializeAsString());
    if (!Next(watch).created()) return absl::InternalError("a watch was not created");
    return watch;
  }

  etcdserverpb::WatchResponse Next(Watch& watch) {
    std::string bytes;
    watch.stream->Read(fiber_, &bytes, fiber_.now() + kResumedWatchTimeout);
    etcdserverpb::WatchResponse response;
    response.ParseFromString(bytes);
    return response;
  }

  // `event`: the revision of the next event, or 0 for "compacted".
  absl::Status Expect(Watch& watch, int64_t event) {
    const etcdserverpb::WatchResponse response = Next(watch);
    if (event == 0 && response.compact_revision() > 0)
      return Read(response.compact_revision()).status();
    if (response.events_size() == 1 && response.events(0).kv().mod_revision() == event)
      return absl::OkStatus();
    return absl::InternalError(absl::StrCat("a watch from revision ", watch.start, " did not get ",
                                            event == 0 ? "compacted" : "its event"));
  }

  Fiber& fiber_;
  edge::GrpcChannel channel_;
};

}  // namespace

absl::Status CheckResumedWatches(Fiber& fiber, runtime::Environment& environment,
                                 const runtime::Address& endpoint) {
  return ResumingClient(fiber, environment, endpoint).Run();
}

}  // namespace lockstep::system
