// Http2Peer: one end of an HTTP/2 connection that sends only the frames that it is given.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_HTTP2_PEER_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_HTTP2_PEER_H_

#include <map>
#include <memory>
#include <string>

#include "framework/runtime/network.h"
#include "workloads/components/edge/http2_frames.h"

namespace lockstep::components {

namespace frames = edge::wire;

class Http2Peer final {
 public:
  // What has arrived for one stream.
  struct Seen final {
    std::map<std::string, std::string> headers;  // and trailers
    std::string data;
    bool has_ended = false;
    int reset = -1;  // the error code
  };

  explicit Http2Peer(std::unique_ptr<runtime::Stream> stream);

  void Send(Fiber& fiber, const std::string& bytes) { stream_->Write(fiber, bytes).IgnoreError(); }
  // Reads for that time, or until the connection ends.
  void Collect(Fiber& fiber, Duration time);

  std::map<uint32_t, Seen> streams;
  int pings = 0;
  int go_away = -1;  // the error code
  bool is_closed = false;

 private:
  void Decode(std::string_view block, Seen& seen);

  std::unique_ptr<runtime::Stream> stream_;
  std::shared_ptr<void> inflater_;
  std::string unread_;
};

// One stored block. REQUIRES: fewer than 65,536 bytes.
std::string AsGzip(const std::string& bytes);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_HTTP2_PEER_H_
