#include "framework/edge/http/http_client.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/response_reading.h"

namespace lockstep::edge {

void HttpClient::Disconnect() {
  stream_.reset();
  reader_.reset();
}

absl::Status HttpClient::Connect(Fiber& fiber, MonoTime deadline) {
  const MonoTime dialed_by = std::min(deadline, fiber.now() + options_.dial_timeout);
  ASSIGN_OR_RETURN(stream_, network_.Dial(fiber, address_, dialed_by));
  reader_ = std::make_unique<HttpReader>(HttpReader::Side::kClient, options_.limits);
  return absl::OkStatus();
}

absl::Status HttpClient::Receive(Fiber& fiber, MonoTime deadline) {
  return ReceiveResponse(fiber, *stream_, address_, options_, deadline, *reader_).status();
}

absl::StatusOr<HttpResponse> HttpClient::Exchange(Fiber& fiber, const std::string& bytes,
                                                  MonoTime deadline) {
  stream_->SetWriteDeadline(deadline);
  stream_->SetReadDeadline(deadline);
  // (An error may mean that the server has refused already; then its answer is there.)
  const absl::Status written = stream_->Write(fiber, bytes);
  RETURN_IF_ERROR(Receive(fiber, deadline));
  bool keep_alive = false;
  HttpResponse response = reader_->TakeResponse(&keep_alive);
  if (!keep_alive || !written.ok()) Disconnect();
  return response;
}

absl::StatusOr<HttpResponse> HttpClient::Send(Fiber& fiber, const HttpRequest& request,
                                              MonoTime deadline) {
  const std::string bytes = EncodeRequest(request, address_);
  // Whoever is unwound in the middle leaves a connection behind that nobody can use.
  struct InHand {
    HttpClient& client;
    bool good = false;
    ~InHand() {
      if (!good) client.Disconnect();
    }
  } in_hand{*this};
  for (bool is_new = stream_ == nullptr;; is_new = true) {
    if (stream_ == nullptr) RETURN_IF_ERROR(Connect(fiber, deadline));
    if (request.method == "HEAD") reader_->ExpectNoBody();
    absl::StatusOr<HttpResponse> response = Exchange(fiber, bytes, deadline);
    in_hand.good = response.ok();
    if (response.ok()) return response;
    const bool again = !is_new && !reader_->has_begun() && fiber.now() < deadline;
    Disconnect();
    if (!again) return response;
  }
}

absl::StatusOr<HttpResponse> HttpClient::SendIgnoringBody(Fiber& fiber, HttpRequest request,
                                                          MonoTime deadline) {
  const absl::Cleanup end = [this] { Disconnect(); };
  RETURN_IF_ERROR(Connect(fiber, deadline));
  reader_->ExpectNoBody();
  if (!request.headers.Find("Connection")) request.headers.Add("Connection", "close");
  stream_->SetWriteDeadline(deadline);
  stream_->SetReadDeadline(deadline);
  stream_->Write(fiber, EncodeRequest(request, address_)).IgnoreError();  // as in Exchange
  RETURN_IF_ERROR(Receive(fiber, deadline));
  bool keep_alive = false;
  HttpResponse response = reader_->TakeResponse(&keep_alive);
  // A failure returns at once, so that the caller stops its other requests in time.
  if (response.status / 100 == 2 && HasBody(response) &&
      response.headers.Find("Content-Length") != "0")
    DrainIgnoredBody(fiber, *stream_);
  return response;
}

}  // namespace lockstep::edge
