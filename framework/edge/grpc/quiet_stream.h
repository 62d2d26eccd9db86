// How a stream's handler says that it has accepted its call, although it has nothing to write yet.
//
// HTTP has only its status for a refusal, so the gateway holds the headers back until it knows.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_QUIET_STREAM_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_QUIET_STREAM_H_

#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::edge {

// A transport's ResponseRoom implements this. Interceptors wrap the stream, but pass the room on.
class QuietStreamListener {
 public:
  virtual ~QuietStreamListener() = default;
  virtual void OnQuiet() = 0;
};

// Call it before waiting for something to write.
inline void NoteQuietStream(const GrpcRequest& request) {
  if (auto* listener = dynamic_cast<QuietStreamListener*>(&request.room)) listener->OnQuiet();
}

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_QUIET_STREAM_H_
