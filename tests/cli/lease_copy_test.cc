#include "kv/migration/lease_copy.h"

#include <string>
#include <vector>

#include "kv/proto/rpc.pb.h"
#include "tests/cli/etcdctl/server_fixture.h"

namespace lockstep::cli {
namespace {

using edge::GrpcCode;
using edge::GrpcStatus;

// One server is source and target: what it is asked tells them apart.
class LeaseCopyTest : public ServerFixture {
 protected:
  LeaseCopyTest() {
    registry_.AddUnary("/etcdserverpb.Lease/LeaseTimeToLive",
                       [this](Fiber&, const edge::GrpcRequest&, std::string* out) {
                         etcdserverpb::LeaseTimeToLiveResponse response;
                         response.set_ttl(ttl_);
                         response.set_grantedttl(ttl_ + 1);
                         *out = response.SerializeAsString();
                         return GrpcStatus();
                       });
    registry_.AddUnary("/etcdserverpb.Lease/LeaseGrant", [this](Fiber&,
                                                                const edge::GrpcRequest& request,
                                                                std::string*) {
      etcdserverpb::LeaseGrantRequest grant;
      CHECK(grant.ParseFromArray(request.message.data(), static_cast<int>(request.message.size())));
      Note("grant", grant.id());
      if (!exists_) return GrpcStatus();
      return GrpcStatus(GrpcCode::kFailedPrecondition, "etcdserver: lease already exists");
    });
    registry_.AddUnary("/etcdserverpb.Lease/LeaseRevoke",
                       [this](Fiber&, const edge::GrpcRequest& request, std::string*) {
                         etcdserverpb::LeaseRevokeRequest revocation;
                         CHECK(revocation.ParseFromArray(request.message.data(),
                                                         static_cast<int>(request.message.size())));
                         Note("revoke", revocation.id());
                         return GrpcStatus(GrpcCode::kNotFound, "it has ended by itself");
                       });
    registry_.AddUnary("/etcdserverpb.Lease/LeaseLeases",
                       [this](Fiber&, const edge::GrpcRequest&, std::string* out) {
                         etcdserverpb::LeaseLeasesResponse response;
                         for (const int64_t id : living_) response.add_leases()->set_id(id);
                         *out = response.SerializeAsString();
                         return GrpcStatus();
                       });
    registry_.AddStreaming(
        "/etcdserverpb.Lease/LeaseKeepAlive",
        [this](Fiber& fiber, const edge::GrpcRequest&, edge::GrpcServerStream& stream) {
          etcdserverpb::LeaseKeepAliveRequest request;
          etcdserverpb::LeaseKeepAliveResponse response;
          for (std::string bytes; stream.Read(fiber, &bytes);) {
            CHECK(request.ParseFromString(bytes));
            Note("renew", request.id());
            response.set_id(request.id());
            response.set_ttl(has_ended_ ? 0 : 2);
            stream.Write(fiber, response.SerializeAsString());
          }
          return GrpcStatus();
        });
  }

  void Note(const char* what, int64_t id) { asked_.push_back(what + (" " + std::to_string(id))); }
  std::vector<std::string> TakeAsked() { return std::exchange(asked_, {}); }

  void Copy(const std::function<void(Fiber&, kv::LeaseCopy&)>& body) {
    Run([&](Fiber& fiber, Client& client) {
      kv::SteadyClient source(client, "source");
      kv::SteadyClient target(client, "target");
      kv::LeaseCopy copy(source, target, [](const std::string&) {});
      body(fiber, copy);
    });
  }

  int64_t ttl_ = 1;
  std::vector<int64_t> living_ = {5, 6};
  bool exists_ = false;     // already in the target
  bool has_ended_ = false;  // there
  std::vector<std::string> asked_;
};

using Asked = std::vector<std::string>;

TEST_F(LeaseCopyTest, RenewsInTimeAndLeavesWhatMayHaveExpiredInTheSource) {
  Copy([&](Fiber& fiber, kv::LeaseCopy& copy) {
    for (const int64_t id : {5, 6, 5}) EXPECT_EQ(copy.Ensure(fiber, id).value(), id);
    EXPECT_EQ(TakeAsked(), (Asked{"grant 5", "grant 6"}));
    EXPECT_TRUE(copy.Renew(fiber).ok());
    EXPECT_EQ(TakeAsked(), Asked());  // they are fresh
    EXPECT_FALSE(copy.IsDue(fiber.now()));
    fiber.SleepFor(Milliseconds(1050));
    EXPECT_TRUE(copy.IsDue(fiber.now()));
    living_ = {6};
    EXPECT_TRUE(copy.Renew(fiber).ok());
    EXPECT_EQ(TakeAsked(), Asked{"renew 6"});  // the holder of 5 may have moved
  });
}

TEST_F(LeaseCopyTest, RevokesWhatWasRevokedInTheSource) {
  ttl_ = 600;
  Copy([&](Fiber& fiber, kv::LeaseCopy& copy) {
    EXPECT_EQ(copy.Ensure(fiber, 5).value(), 5);
    living_.clear();
    EXPECT_TRUE(copy.Renew(fiber).ok());
    EXPECT_EQ(TakeAsked(), (Asked{"grant 5", "revoke 5"}));
  });
}

TEST_F(LeaseCopyTest, GrantsAgainWhatHasEndedInTheTarget) {
  Copy([&](Fiber& fiber, kv::LeaseCopy& copy) {
    // Nobody knows how long it has been there.
    exists_ = has_ended_ = true;
    EXPECT_EQ(copy.Ensure(fiber, 5).value(), 5);
    EXPECT_TRUE(copy.Renew(fiber).ok());
    EXPECT_EQ(TakeAsked(), (Asked{"grant 5", "renew 5"}));
    EXPECT_EQ(copy.failed_renewals(), 1U);
    EXPECT_EQ(copy.Ensure(fiber, 5).value(), 5);
    EXPECT_EQ(TakeAsked(), Asked{"grant 5"});
  });
}

}  // namespace
}  // namespace lockstep::cli
