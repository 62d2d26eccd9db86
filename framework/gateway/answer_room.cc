#include "framework/gateway/answer_room.h"

namespace lockstep::gateway {

edge::GrpcStatus AnswerRoom::Admit(size_t bytes) {
  is_admitted_ = true;
  return room_.Admit(bytes);
}

void AnswerRoom::Hold(size_t bytes) {
  // A stream keeps its whole lease for the messages to come.
  if (is_admitted_) room_.lease().Resize(bytes);
  budget_.Settle(0, room_.is_large() ? 0 : bytes);
  room_.Unreserve();
}

}  // namespace lockstep::gateway
