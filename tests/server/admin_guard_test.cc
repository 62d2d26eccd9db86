#include "server/admin/admin_guard.h"

#include <gtest/gtest.h>

namespace lockstep::server {
namespace {

TEST(AdminAccess, WithoutCredentialsOnlyThisHostIsAdmitted) {
  for (const char* const peer : {"127.0.0.1:5", "[::1]:5", "unix:"}) {
    EXPECT_TRUE(AdminAccess().Check(peer, "", "").ok()) << peer;
  }
  for (const char* const peer : {"10.127.0.1:5", "[::1:2]:5", ""}) {
    EXPECT_TRUE(absl::IsPermissionDenied(AdminAccess().Check(peer, "Bearer ", "root"))) << peer;
  }
}

TEST(AdminAccess, ConfiguredCredentialsAreNeededOnThisHostToo) {
  const AdminAccess both{"secret", {"ann"}};
  EXPECT_TRUE(both.Check("10.0.0.1:5", "bearer secret", "").ok());
  EXPECT_TRUE(both.Check("10.0.0.1:5", "", "ann").ok());
  for (const char* const header : {"", "secret", "Bearer ", "Bearer secre", "Bearer secrets"}) {
    EXPECT_TRUE(absl::IsUnauthenticated(both.Check("127.0.0.1:5", header, "bob"))) << header;
  }
  const AdminAccess empty_name{"", {""}};
  EXPECT_TRUE(absl::IsUnauthenticated(empty_name.Check("127.0.0.1:5", "Bearer ", "")));
}

}  // namespace

}  // namespace lockstep::server
