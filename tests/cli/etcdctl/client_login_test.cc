#include <set>

#include "kv/proto/rpc.pb.h"
#include "tests/cli/etcdctl/server_fixture.h"

namespace lockstep::cli {
namespace {

using edge::GrpcCode;
using edge::GrpcStatus;

class ClientLoginTest : public ServerFixture {
 protected:
  ClientLoginTest() {
    options_.user = "root:a:b";
    registry_.AddUnary("/etcdserverpb.Auth/Authenticate",
                       [this](Fiber&, const edge::GrpcRequest& request, std::string* out) {
                         etcdserverpb::AuthenticateRequest login;
                         login.ParseFromString(std::string(request.message));
                         ++logins_;
                         if (!is_enabled_) {
                           return GrpcStatus(GrpcCode::kFailedPrecondition,
                                             "etcdserver: authentication is not enabled");
                         }
                         if (login.name() != "root" || login.password() != "a:b") {
                           return GrpcStatus(GrpcCode::kInvalidArgument, "wrong");
                         }
                         etcdserverpb::AuthenticateResponse response;
                         response.set_token("t" + std::to_string(logins_));
                         tokens_.insert(response.token());
                         *out = response.SerializeAsString();
                         return GrpcStatus();
                       });
    registry_.AddUnary("/etcdserverpb.KV/Put",
                       [this](Fiber&, const edge::GrpcRequest& request, std::string*) {
                         const auto token = request.metadata.Find("token");
                         if (is_enabled_ && (!token || tokens_.count(std::string(*token)) == 0)) {
                           return GrpcStatus(GrpcCode::kUnauthenticated, "invalid auth token");
                         }
                         EXPECT_EQ(token.has_value(), is_enabled_);
                         ++puts_;
                         return GrpcStatus();
                       });
  }

  Client::Answer Put(Fiber& fiber, Client& client) {
    return client.Ask(fiber, "/etcdserverpb.KV/Put", etcdserverpb::PutRequest(),
                      Client::Retry::kIfUnseen);
  }

  bool is_enabled_ = true;
  int logins_ = 0;
  int puts_ = 0;
  std::set<std::string> tokens_;
};

TEST_F(ClientLoginTest, LogsInOnceAndAgainWhenTheServerHasForgotten) {
  Run([&](Fiber& fiber, Client& client) {
    EXPECT_TRUE(Put(fiber, client).ok());
    EXPECT_TRUE(Put(fiber, client).ok());
    EXPECT_EQ(logins_, 1);
    tokens_.clear();
    EXPECT_TRUE(Put(fiber, client).ok());
  });
  EXPECT_EQ(logins_, 2);
  EXPECT_EQ(puts_, 3);
}

TEST_F(ClientLoginTest, GoesOnWithoutATokenWhereNoneIsWanted) {
  is_enabled_ = false;
  Run([&](Fiber& fiber, Client& client) {
    EXPECT_TRUE(Put(fiber, client).ok());
    EXPECT_TRUE(Put(fiber, client).ok());
  });
  EXPECT_EQ(logins_, 1);
}

TEST_F(ClientLoginTest, AWrongPasswordIsAFailureAndNothingIsDone) {
  options_.password = "other";
  Run([&](Fiber& fiber, Client& client) {
    const Client::Answer answer = Put(fiber, client);
    EXPECT_EQ(ExitCodeOf(answer), 1);
    EXPECT_EQ(answer.last.message, "wrong");
  });
  EXPECT_EQ(puts_, 0);
}

}  // namespace
}  // namespace lockstep::cli
