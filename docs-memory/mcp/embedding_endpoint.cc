#include "docs-memory/mcp/embedding_endpoint.h"

#include <cstdlib>
#include <future>
#include <memory>

#include "docs-memory/mcp/embedding_client.h"
#include "framework/base/status_macros.h"
#include "net/environment.h"

namespace lockstep::docs::mcp {
namespace {

// An EmbeddingClient whose loop has a thread of its own.
class EmbeddingLoop final {
 public:
  EmbeddingLoop(const EmbeddingOptions& options, const edge::HttpUrl& url)
      : client_(options, url, std::bind_front(&EmbeddingLoop::Spawn, this), *thread_, clock_) {
    thread_->Start(std::bind_front(&EmbeddingLoop::Run, this, url, options.trusted));
  }
  ~EmbeddingLoop() { thread_->Stop(); }

  absl::Status AwaitStart() { return started_.get_future().get(); }
  absl::StatusOr<std::vector<Value>> Embed(const std::vector<std::string>& texts,
                                           const std::stop_token& stop) {
    return client_.Embed(texts, stop);
  }

 private:
  struct Devices final {
    net::Loop loop;
    net::ThreadOffload offload{loop};
    net::TcpNetwork tcp{loop, offload};
    net::JsonTrace trace{{.level_min = runtime::TraceLevel::kError}, NodeId(), ShardId(0)};
    std::unique_ptr<edge::OutsideRoute> route;
    fiber::Scope fibers{loop.scheduler()};
  };

  void Run(const edge::HttpUrl& url, const std::string& trusted, const std::stop_token& stop) {
    Devices devices;
    devices_ = &devices;
    const std::stop_callback on_stop(stop, [&] { devices.loop.Stop(); });
    devices.fibers.Spawn("mcp.embedding_route", [&](Fiber& fiber) {
      const edge::TlsDevices below{devices.loop.scheduler(), devices.tcp, clock_, devices.trace};
      auto route = edge::OutsideRoute::Open(fiber, below, url, proxies_, trusted);
      if (!route.ok()) return started_.set_value(route.status());
      devices.route = *std::move(route);
      started_.set_value(absl::OkStatus());
    });
    devices.loop.Run();
  }

  void Spawn(const EmbeddingClient::Task& task) {
    const auto bound = std::bind_front(task, std::ref(*devices_->route));
    devices_->loop.Post([this, bound] { devices_->fibers.Spawn("mcp.embedding", bound); });
  }

  const edge::ProxySettings proxies_ =
      edge::ProxySettingsOf([](const char* name) { return std::getenv(name); });
  const std::unique_ptr<BackgroundThread> thread_ = NewSystemThread();
  net::SystemClock clock_;
  std::promise<absl::Status> started_;
  Devices* devices_ = nullptr;  // on the stack of the thread
  EmbeddingClient client_;
};

}  // namespace

absl::StatusOr<EmbedTexts> OpenEmbeddingEndpoint(const EmbeddingOptions& options) {
  ASSIGN_OR_RETURN(const edge::HttpUrl url, CheckEmbeddingOptions(options));
  const auto loop = std::make_shared<EmbeddingLoop>(options, url);
  RETURN_IF_ERROR(loop->AwaitStart());
  return std::bind_front(&EmbeddingLoop::Embed, loop);
}

}  // namespace lockstep::docs::mcp
