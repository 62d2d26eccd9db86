#include "framework/gateway/json_lines.h"

#include <optional>
#include <string>

#include "framework/edge/http/http_streams.h"
#include "framework/gateway/answers.h"

namespace lockstep::gateway {
namespace {

class JsonLines final {
 public:
  JsonLines(std::shared_ptr<StreamCall> call, Padding padding)
      : call_(std::move(call)), padding_(padding) {}

  std::optional<std::string> operator()(Fiber& fiber) {
    while (!call_->AwaitNews(fiber, fiber.now() + edge::kStreamHeartbeat)) {
      if (padding_ == Padding::kHeartbeat) return " ";
      call_->AskForHeartbeat();
    }
    std::optional<std::string> lines = call_->Take(fiber);
    if (padding_ == Padding::kOpenLine && !call_->is_over()) *lines += ' ';
    return lines;
  }

 private:
  std::shared_ptr<StreamCall> call_;
  Padding padding_;
};

}  // namespace

edge::HttpResponse AnswerWithLines(Fiber& fiber, const std::shared_ptr<StreamCall>& call,
                                   Padding padding) {
  // No proxy gives up before so near a deadline, so its passing can still be the HTTP status.
  const bool may_start_empty = padding != Padding::kSilence && padding != Padding::kOpenLine &&
                               call->deadline() > fiber.now() + edge::kStreamHeartbeat;
  JsonLines lines(call, padding);
  std::optional<std::string> first = "";
  if (call->AwaitAcceptance(fiber) || !may_start_empty) first = lines(fiber);
  edge::HttpResponse answer = JsonAnswer(call->http_status(), first.value_or(""));
  // A cut can also fall between a line and the space. This tells the client to call again even
  // then.
  if (padding == Padding::kOpenLine) answer.headers.Add("Lockstep-Unframed", "true");
  if (first) answer.more = std::move(lines);
  return answer;
}

}  // namespace lockstep::gateway
