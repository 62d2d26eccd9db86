// StreamLoad: counts the messages of an open stream in the slice of time in which they pass.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_STREAM_LOAD_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_STREAM_LOAD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/telemetry/load_meter.h"

namespace lockstep::telemetry {

// A message costs one addition. The meter hears of it at the next Report, or when the stream ends.
class StreamLoad final {
 public:
  using List = std::list<StreamLoad*>;

  // It is in `open` while it lives. Both are borrowed. `describe` gives the stream's names, which
  // its handler may still change.
  StreamLoad(LoadMeter& meter, List& open, std::function<LoadMeter::Request()> describe);
  StreamLoad(const StreamLoad&) = delete;
  StreamLoad& operator=(const StreamLoad&) = delete;
  ~StreamLoad();

  void Add(size_t bytes) { bytes_ += bytes; }
  uint64_t bytes() const { return bytes_; }
  void Report();
  // Copies the names, and does not call `describe` again.
  void KeepNames();

 private:
  LoadMeter& meter_;
  List& open_;
  const List::iterator place_;
  std::function<LoadMeter::Request()> describe_;
  uint64_t bytes_ = 0;
  uint64_t reported_ = 0;
};

// Counts both directions, also after KeepOpen. Borrows the stream.
class CountedStream final : public edge::GrpcServerStream {
 public:
  CountedStream(edge::GrpcServerStream& stream, std::shared_ptr<StreamLoad> load)
      : stream_(stream), load_(std::move(load)) {}

  bool Read(Fiber& fiber, std::string* message) override;
  void Write(Fiber& fiber, absl::string_view message) override;
  size_t queued_bytes() const override { return stream_.queued_bytes(); }
  void KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) override;

 private:
  edge::GrpcServerStream& stream_;
  const std::shared_ptr<StreamLoad> load_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_STREAM_LOAD_H_
