// Random changes of users and roles, with a restart after each.
#include <gtest/gtest.h>

#include <string>

#include "framework/base/random.h"
#include "kv/state/watch/change_query.h"
#include "tests/kv/state/auth_testing.h"

namespace lockstep::kv {
namespace {

class AuthBookTest : public AuthTest {
 protected:
  AuthBook& book() { return kv_.machine.machine().auth(); }
  MapStore& store() { return kv_.machine.store(); }
  void Load(AuthBook& other) {
    kv_.machine.InFiber([&](Fiber& fiber) { CHECK_OK(other.Load(fiber, store())); });
  }

  Verdict ChangeAtRandom() {
    const std::string user = random_.Below(2) == 0 ? "root" : "ann";
    const std::string role = random_.Below(2) == 0 ? "root" : "r";
    const std::string key = random_.Below(2) == 0 ? "a" : "b";
    switch (random_.Below(12)) {
      case 0:
        return book().AddUser(user, "hash", key == "a", store());
      case 1:
        return Protecting(user == "root", book().DeleteUser(user, store()));
      case 2:
        return book().ChangePassword(user, key, store());
      case 3:
        return book().AddRole(role, store());
      case 4:
        return Protecting(role == "root", book().DeleteRole(role, store()));
      case 5:
        return book().GrantRole(user, role, store());
      case 6:
        return Protecting(user == "root" && role == "root", book().RevokeRole(user, role, store()));
      case 7:
        return book().GrantPermission(role, {Permission::Type::kRead, key, ""}, store());
      case 8:
        return book().RevokePermission(role, key, "", store());
      case 9:
        return book().Enable(store());
      case 10:
        book().Disable(store());
        return nullptr;
      default:
        book().SetTokenKey(key, store());
        return nullptr;
    }
  }
  Verdict Protecting(bool removes_root, Verdict verdict) {
    EXPECT_EQ(verdict == &kInvalidAuthManagement, removes_root && book().is_on());
    return verdict;
  }

  base::SequentialRandom random_{5};
};

TEST_F(AuthBookTest, EveryChangeIsStoredAndRaisesTheRevision) {
  AuthBook stored;
  for (int step = 0; step < 2000; ++step) {
    SCOPED_TRACE(step);
    const MapStore before = store();
    ASSERT_TRUE(ChangeAtRandom() == nullptr || store() == before);
    if (stored.users() != book().users() || stored.roles() != book().roles()) {
      ASSERT_EQ(Revision(), stored.head().revision + 1);
    }
    Load(stored);
    ASSERT_TRUE(stored.head() == book().head() && stored.token_key() == book().token_key());
    ASSERT_TRUE(stored.users() == book().users() && stored.roles() == book().roles());
    for (const auto& [name, user] : stored.users())
      ASSERT_EQ(user.password.empty(), user.has_no_password);
  }
}

TEST_F(AuthBookTest, ARepeatedChangeChangesNothing) {
  book().Disable(store());
  EXPECT_FALSE(book().is_used());
  Begin();
  book().SetTokenKey("first", store());
  const MapStore before = store();
  book().SetTokenKey("second", store());
  EXPECT_EQ(book().Enable(store()), nullptr);
  EXPECT_EQ(Grant("ann", "r", As("root")), "");
  EXPECT_TRUE(store() == before);
}

TEST_F(AuthBookTest, OnlyTheNamedPermissionIsRevoked) {
  Begin();
  EXPECT_EQ(Forbid("r", "a", "b", As("root")), kPermissionNotGranted.text);
  EXPECT_EQ(Forbid("r", "b", "c", As("root")), kPermissionNotGranted.text);
  EXPECT_EQ(Revoke("bob", "r", As("root")), kUserNotFound.text);
}

TEST_F(AuthBookTest, NamesAreStoredAsEtcdStoresThem) {
  EXPECT_EQ(AddUser(std::string(32768, 'n')), "");
  authpb::User user;
  authpb::Role role;
  ASSERT_TRUE(user.ParseFromString(EncodeUser("ann", {})) &&
              role.ParseFromString(EncodeRole("r", {})));
  EXPECT_EQ(user.name(), "ann");
  EXPECT_EQ(role.name(), "r");
}

TEST_F(AuthBookTest, AWaitEndsWithASnapshotOrAtItsDeadline) {
  AuthBook follower;
  int woken = 0;
  fiber::Scheduler& scheduler = kv_.machine.scheduler();
  const MonoTime deadline = scheduler.now() + Seconds(1);
  fiber::Scope scope(scheduler);
  scope.Spawn("waiter", [&](Fiber& fiber) {
    for (; woken < 2; ++woken) {
      const AuthHead known = follower.head();
      follower.AwaitChange(fiber, known, deadline);
    }
  });
  Begin();
  Load(follower);
  EXPECT_EQ(woken, 1);
  scheduler.AdvanceTo(deadline);
  scheduler.RunReady();
  EXPECT_EQ(woken, 2);
}

TEST_F(AuthBookTest, WatchesLearnThatAuthenticationWasTurnedOn) {
  const auto rights = [&] {
    const std::string page = kv_.machine.Query(PutActor(Actor::Node(), EncodeChangeQuery({})));
    return DecodeChangePage(page.substr(1)).value().rights;
  };
  ASSERT_EQ(All({AddUser("root"), Grant("root", "root")}), "");
  const int64_t before = rights();
  ASSERT_EQ(Enable(), "");
  EXPECT_NE(rights(), before);
}

}  // namespace
}  // namespace lockstep::kv
