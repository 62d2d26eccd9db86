// A server whose answers a test writes, and clients of it, on a real loop and real sockets.
#ifndef LOCKSTEP_TESTS_CLI_ETCDCTL_SERVER_FIXTURE_H_
#define LOCKSTEP_TESTS_CLI_ETCDCTL_SERVER_FIXTURE_H_

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "cli/client_command.h"
#include "framework/edge/grpc/grpc_server.h"
#include "server/admin/command_loop.h"

namespace lockstep::cli {

class ServerFixture : public testing::Test {
 protected:
  // Serves `registry_` on two addresses while `body` runs with a client of both.
  void Run(const std::function<void(Fiber&, Client&)>& body) {
    loop_.Run("test", [&](Fiber& fiber) {
      const edge::TlsDevices devices = loop_.devices();
      edge::GrpcServer server(devices.scheduler, devices.trace, registry_);
      const auto first = devices.network.Listen("127.0.0.1:0");
      const auto second = devices.network.Listen("127.0.0.1:0");
      ASSERT_TRUE(first.ok() && second.ok());
      fiber::Scope serving(devices.scheduler);
      for (runtime::Listener* const listener : {first->get(), second->get()}) {
        serving.Spawn("serve", [&server, listener](Fiber& f) { server.Serve(f, *listener); });
      }
      options_.endpoints = {(*first)->address(), (*second)->address()};
      const auto client = Client::Open(fiber, loop_, options_);
      ASSERT_TRUE(client.ok()) << client.status();
      body(fiber, **client);
    });
  }

  server::CommandLoop loop_;
  edge::GrpcRegistry registry_;
  ClientOptions options_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_TESTS_CLI_ETCDCTL_SERVER_FIXTURE_H_
