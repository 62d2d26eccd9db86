// CallRecord: a call of the gateway, as monitors see it: like that of any client.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_CALL_RECORD_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_CALL_RECORD_H_

#include <cstddef>
#include <memory>
#include <utility>

#include "framework/edge/grpc/grpc_counts.h"
#include "framework/edge/grpc/grpc_types.h"

namespace lockstep::gateway {

// Counts the call from its beginning; one that goes without an end was cancelled.
class CallRecord final {
 public:
  // `turn`: whatever lets the call run, for as long as it does.
  CallRecord(std::shared_ptr<edge::GrpcCounts> counts, std::shared_ptr<void> turn)
      : counts_(std::move(counts)), turn_(std::move(turn)) {
    ++counts_->started;
  }
  CallRecord(const CallRecord&) = delete;
  CallRecord& operator=(const CallRecord&) = delete;
  ~CallRecord() { End(edge::GrpcCode::kCancelled); }

  void Received(size_t bytes) { counts_->Received(bytes); }
  void Sent(size_t bytes) { counts_->Sent(bytes); }
  // The first end counts.
  void End(edge::GrpcCode code) {
    if (!std::exchange(has_ended_, true)) counts_->Ended(code);
  }

 private:
  std::shared_ptr<edge::GrpcCounts> counts_;
  std::shared_ptr<void> turn_;
  bool has_ended_ = false;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_CALL_RECORD_H_
