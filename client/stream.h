// Stream: a streaming call that is opened again, at a member with a quorum, after it breaks.
#ifndef LOCKSTEP_CLIENT_STREAM_H_
#define LOCKSTEP_CLIENT_STREAM_H_

#include <memory>
#include <string>

#include "client/connection.h"

namespace lockstep::client {

// Errors are UNAVAILABLE if another Open may help, and otherwise have the member's code.
// Belongs to one fiber, except that another may write. The connection outlives it.
class Stream final {
 public:
  // `method` is a literal.
  Stream(Connection& connection, const char* method) : connection_(connection), method_(method) {}

  // Does nothing if it is open. After a failure, it pauses first.
  absl::Status Open(Fiber& fiber, MonoTime deadline);
  // REQUIRES for these four: is_open(). The next Read reports a failed Write.
  void Write(Fiber& fiber, const std::string& message) { call_->Write(fiber, message); }
  // False if the call has ended or the deadline has passed.
  bool Read(Fiber& fiber, std::string& message, MonoTime deadline = kNoDeadline);
  bool has_ended() const { return call_->is_done(); }
  // Leaves the member, and returns `reason` or else why Read failed.
  absl::Status Close(const std::string& reason = "");

  bool is_open() const { return call_ != nullptr; }
  // Whether any Open has reached a member.
  bool is_seen() const { return is_seen_; }

 private:
  Connection& connection_;
  const char* const method_;
  std::unique_ptr<edge::GrpcClientStream> call_;
  size_t endpoint_ = 0;
  size_t opens_ = 0;  // counted from the last one that brought a message
  bool is_seen_ = false;
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_STREAM_H_
