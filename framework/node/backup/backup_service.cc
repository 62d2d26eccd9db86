#include "framework/node/backup/backup_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/fiber/sync.h"
#include "framework/node/backup/online_backup.h"

namespace lockstep::replica {
namespace {

// Each backup holds buffers, and keeps the store from dropping overwritten rows.
constexpr int kConcurrentBackupsMax = 2;

class BackupModule final : public Module {
 public:
  BackupModule(const ModuleHost& host, const NodeOptions& options, ShardDirectory& directory)
      : options_(options), directory_(directory), environment_(host.environment) {}

  void AddMethods(edge::GrpcRegistry& registry) override;
  void GuardMethods(edge::GrpcRegistry& registry) override;
  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                               edge::GrpcServer* grpc) override;

  absl::Status Run(Fiber& fiber, const std::string& client, const BackupOutput& output) {
    if (running_ == kConcurrentBackupsMax) {
      return absl::ResourceExhaustedError(
          "this member is sending two backups already; wait, or ask another member");
    }
    ++running_;
    const absl::Cleanup end = [this] { --running_; };
    absl::Status status = WriteOnlineBackup(fiber, environment_, directory_, options_, output);
    environment_.trace.Emit(
        status.ok() ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kWarning,
        status.ok() ? "backup.sent" : "backup.failed",
        {{"client", client}, {"status", status.ToString()}});
    return status;
  }

 private:
  const NodeOptions& options_;
  ShardDirectory& directory_;
  runtime::Environment& environment_;
  int running_ = 0;
};

// Answers kBackupPath, and passes every other request to the service.
class BackupHttpHandler final : public edge::HttpHandler {
 public:
  BackupHttpHandler(const BackupOptions& options, BackupModule& runner, edge::HttpHandler& service)
      : options_(options), runner_(runner), service_(service) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (request.path() != kBackupPath || request.method != "GET") {
      return service_.Handle(fiber, request);
    }
    if (auto refusal = options_.authorize_http(fiber, request)) return *std::move(refusal);
    const auto transfer = std::make_shared<Transfer>(fiber.scheduler());
    transfer->writer.Spawn(
        "backup.http", [this, &own = *transfer, peer = request.peer](Fiber& one) {
          own.status = runner_.Run(one, peer, [&](Fiber& writing, std::string_view bytes) {
            own.pieces.Push(writing, std::string(bytes));
            return absl::OkStatus();
          });
          own.pieces.Close();
        });
    std::optional<std::string> first = transfer->pieces.Pop(fiber);
    if (!first) return edge::PlainText(503, std::string(transfer->status.message()) + "\n");
    edge::HttpResponse response;
    response.headers.Add("Content-Type", "application/octet-stream");
    response.headers.Add("Cache-Control", "no-store");
    response.body = *std::move(first);
    // After a later error the last record is missing, which every reader notices.
    response.more = [transfer](Fiber& sending) { return transfer->pieces.Pop(sending); };
    return response;
  }

  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return service_.Refuse(refusal);
  }

 private:
  struct Transfer final {
    explicit Transfer(fiber::Scheduler& scheduler) : writer(scheduler) {}

    fiber::Queue<std::string> pieces{2};
    absl::Status status;
    fiber::Scope writer;
  };

  const BackupOptions& options_;
  BackupModule& runner_;
  edge::HttpHandler& service_;
};

void BackupModule::AddMethods(edge::GrpcRegistry& registry) {
  const auto serve = [this](Fiber& fiber, const edge::GrpcRequest& request,
                            edge::GrpcServerStream& stream) -> edge::GrpcStatus {
    std::string message;
    if (!stream.Read(fiber, &message) || !message.empty()) {
      return {edge::GrpcCode::kInvalidArgument, "a backup request is one empty message"};
    }
    const absl::Status status =
        Run(fiber, request.peer, [&](Fiber& writing, std::string_view bytes) {
          stream.Write(writing, {bytes.data(), bytes.size()});
          return absl::OkStatus();
        });
    return status.ok() ? edge::GrpcStatus() : edge::GrpcStatus::Of(status);
  };
  registry.AddStreaming(kBackupMethod, serve, /*takes_one_message=*/true);
}

// A service that guards the framework's methods one by one may not know this one, which would give
// all of its data to any client.
void BackupModule::GuardMethods(edge::GrpcRegistry& registry) {
  const bool guards_others = std::ranges::any_of(registry.methods(), [](const auto& method) {
    return method.first.starts_with("/lockstep.Group/") && method.second.is_guarded;
  });
  if (!guards_others || registry.Find(kBackupMethod)->is_guarded) return;
  registry.AddGuard(kBackupMethod, [](Fiber&, const edge::GrpcRequest&) {
    return edge::GrpcStatus(
        edge::GrpcCode::kPermissionDenied,
        "online backups are off until the service adds a guard for this method");
  });
}

std::unique_ptr<edge::HttpHandler> BackupModule::ServeHttp(edge::HttpHandler& next,
                                                           edge::GrpcServer* grpc) {
  if (grpc != nullptr || !options_.backup.authorize_http) return nullptr;
  return std::make_unique<BackupHttpHandler>(options_.backup, *this, next);
}

}  // namespace

void StartBackupModule(const ModuleHost& host, const NodeOptions& options,
                       ShardDirectory& directory) {
  host.Start<BackupModule>(options, directory);
}

}  // namespace lockstep::replica
