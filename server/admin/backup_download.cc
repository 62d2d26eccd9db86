#include "server/admin/backup_download.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_message.h"
#include "framework/node/backup/backup_service.h"

namespace lockstep::server {
namespace {

// A backup may take hours, so only silence ends it.
constexpr Duration kBackupSilenceTimeout = Seconds(60);
constexpr size_t kRefusalBytesMax = 1000;

absl::StatusOr<replica::BackupInput> RequestByGrpc(Fiber& fiber, Client& client, size_t endpoint,
                                                   bool& is_reached) {
  std::unique_ptr<edge::GrpcClientStream> opened;
  absl::Status status = client::StatusOf(client.endpoint(endpoint).OpenStream(
      fiber, replica::kBackupMethod, fiber.now() + client.command_timeout(), opened));
  if (!status.ok()) {
    is_reached |= !absl::IsUnavailable(status);
    if (absl::IsInvalidArgument(status)) return status;
    return absl::Status(status.code(),
                        absl::StrCat(status.message(),
                                     " (a hub needs --token-file; without a quorum, stop a member "
                                     "and use --data-dir)"));
  }
  const std::shared_ptr<edge::GrpcClientStream> stream = std::move(opened);
  is_reached = true;
  stream->Write(fiber, "");
  stream->EndWrites();
  return [stream](Fiber& reading) -> absl::StatusOr<std::string> {
    std::string bytes;
    if (stream->Read(reading, &bytes, reading.now() + kBackupSilenceTimeout)) return bytes;
    if (!stream->is_done()) return absl::DeadlineExceededError("the node stopped sending");
    if (stream->status().code == edge::GrpcCode::kUnimplemented) {
      return absl::UnimplementedError(
          "this port has no backups: name the main client port of an upgraded Lockstep node, or "
          "stop a member and use --data-dir");
    }
    if (stream->status().code == edge::GrpcCode::kUnavailable &&
        absl::StartsWith(stream->status().message, "etcdserver:")) {
      return absl::UnavailableError(stream->status().message +
                                    "; if the quorum is lost, stop this member and use --data-dir");
    }
    if (!stream->status().ok()) return absl::UnknownError(stream->status().message);
    return "";
  };
}

struct HttpDownload final {
  absl::StatusOr<std::string> Next(Fiber& fiber) {
    for (;;) {
      if (reader.refusal()) return absl::UnavailableError(reader.refusal()->reason);
      std::string part = reader.has_header() ? reader.TakeBodyPart() : "";
      if (!part.empty() || reader.is_done()) {
        if (reader.status() == 200) return part;
        part.resize(std::min(part.size(), kRefusalBytesMax));
        return absl::UnknownError(
            absl::StrCat("HTTP status ", reader.status(), ": ", absl::StripAsciiWhitespace(part)));
      }
      stream->SetReadDeadline(reader.has_header() ? fiber.now() + kBackupSilenceTimeout
                                                  : header_deadline);
      ASSIGN_OR_RETURN(const size_t count, stream->Read(fiber, absl::MakeSpan(buffer)));
      count == 0 ? reader.FeedEnd() : reader.Feed({buffer.data(), count});
    }
  }

  Client::HttpRoute route;
  MonoTime header_deadline;
  std::unique_ptr<runtime::Stream> stream;
  edge::HttpReader reader{edge::HttpReader::Side::kClient,
                          {.body_bytes_max = std::numeric_limits<size_t>::max()}};
  std::string buffer = std::string(replica::kBackupRecordBytes, '\0');
};

}  // namespace

absl::StatusOr<replica::BackupInput> RequestBackup(Fiber& fiber, Client& client, size_t endpoint,
                                                   bool& is_reached) {
  const std::string& token = client.options().token;
  auto by_grpc = RequestByGrpc(fiber, client, endpoint, is_reached);
  if (token.empty() || !absl::IsUnavailable(by_grpc.status())) return by_grpc;
  const auto download = std::make_shared<HttpDownload>();
  Client::HttpRoute& route = download->route;
  ASSIGN_OR_RETURN(route, client.RouteOfHttp(fiber, client.endpoint(endpoint).target()));
  const MonoTime deadline = fiber.now() + client.command_timeout();
  ASSIGN_OR_RETURN(download->stream, route.network->Dial(fiber, route.address, deadline));
  is_reached = true;
  edge::HttpRequest request;
  request.target = replica::kBackupPath;
  request.headers.Add("Authorization", "Bearer " + token);
  download->stream->SetWriteDeadline(deadline);
  download->header_deadline = deadline;
  RETURN_IF_ERROR(download->stream->Write(fiber, edge::EncodeRequest(request, route.address)));
  return [download](Fiber& reading) { return download->Next(reading); };
}

}  // namespace lockstep::server
