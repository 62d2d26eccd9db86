// Named holds of several users, announced restores and the change feed's positions.
#include <algorithm>

#include "absl/strings/match.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/telemetry/options.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

ranges::v1::HoldRequest HoldOf(const std::string& name, int64_t ttl) {
  ranges::v1::HoldRequest request;
  request.set_name(name);
  request.set_ttl_seconds(ttl);
  return request;
}

void AddPartitionUser(ApiScript& api, const std::string& name, int type, const std::string& end) {
  api.Succeed("Auth/UserAdd", UserOf(name, "p"));
  api.Succeed("Auth/RoleAdd", Strings(name));
  api.Succeed("Auth/UserGrantRole", Strings(name, name));
  api.Succeed("Auth/RoleGrantPermission",
              PermissionOf(name, "lockstep:partitions/", "lockstep:partitions" + end, type));
}

class HoldCommands final {
 public:
  explicit HoldCommands(ServedCluster& cluster) : cluster_(cluster) {
    cluster.has_failing_queries = true;
    api_.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
      options.telemetry = std::make_shared<telemetry::Options>();
    };
    api_.Start();
    api_.EnableAuth();
    AddPartitionUser(api_, "reader", authpb::Permission::READ, "0");
    AddPartitionUser(api_, "other", authpb::Permission::READ, "0");
    AddPartitionUser(api_, "writer", authpb::Permission::READWRITE, "0");
    AddPartitionUser(api_, "narrow", authpb::Permission::READWRITE, "/m");
    for (const char* user : {"reader", "other", "writer", "narrow", "root"}) {
      api_.LogIn(user);
      tokens_[user] = api_.token;
    }
    stamps_.push_back(cluster.Now());
  }

  void ChangeHold() {
    const std::string user = ChooseUser();
    ranges::v1::HoldRequest request;
    const bool has_good_name = api_.Chance(90);
    request.set_name(has_good_name ? api_.OneOf<std::string>({"a", "A._-9", std::string(64, 'n')})
                                   : api_.OneOf<std::string>({"", "a/b", std::string(65, 'n')}));
    request.set_release(api_.Chance(25));
    request.set_stamp(PickFrom(api_, stamps_));
    request.set_ttl_seconds(api_.OneOf<int64_t>({0, 2000, 2000, kTtlMax, kTtlMax + 1}));
    const std::string owner = IsWriter(user) ? "root" : user;
    const auto held = holds_.find(request.name());
    Code code = Code::kOk;
    if (held != holds_.end() && !IsWriter(user) && held->second.owner != owner)
      code = Code::kPermissionDenied;
    if (!request.release() && request.stamp() < restored_at_) code = Code::kOutOfRange;
    if (!has_good_name ||
        (!request.release() && (request.ttl_seconds() == 0 || request.ttl_seconds() > kTtlMax)))
      code = Code::kInvalidArgument;
    if (user == "narrow") code = Code::kPermissionDenied;
    Insist(ranges::kHoldMethod, request, code);
    if (code == Code::kOk) holds_[request.name()] = {owner, request.stamp()};
    if (code == Code::kOk && request.release()) holds_.erase(request.name());
    CheckHolds();
  }

  void LetHoldExpire() {
    const ranges::Stamp before = cluster_.Now();
    const auto response =
        cluster_.Ask<ranges::v1::HoldResponse>(ranges::kHoldMethod, HoldOf("0", 1));
    const auto& hold = response.holds(0);
    api_.Require(before < hold.stamp() && hold.stamp() < cluster_.Now() &&
                     hold.expires() == hold.stamp() + Seconds(1).count(),
                 "a hold from the present");
    api_.Sleep(Milliseconds(1200));
    CheckHolds();
  }

  void NoteRestore() {
    const bool is_allowed = IsWriter(ChooseUser());
    Insist(ranges::kNoteRestoreMethod, Strings(), is_allowed ? Code::kOk : Code::kPermissionDenied);
    stamps_.push_back(cluster_.Now());
    if (!is_allowed) return;
    restored_at_ = stamps_.back();
    for (const auto& [name, hold] : holds_) restored_at_ = std::min(restored_at_, hold.stamp);
  }

  void ReadChanges() {
    ranges::v1::ChangesRequest request;
    request.set_after(PickFrom(api_, stamps_));
    const Code code = ChooseUser() == "narrow"         ? Code::kPermissionDenied
                      : request.after() < restored_at_ ? Code::kOutOfRange
                                                       : Code::kOk;
    Insist(ranges::kChangesMethod, request, code);
  }

  // A position belongs to its window and range.
  void ResumeChanges() {
    ranges::v1::ChangesRequest request;
    request.set_after(stamps_.emplace_back(cluster_.Now()));
    for (const char* key : {"a", "b"}) api_.Expect(cluster_.Put(key, "v").code, 0);
    request.set_until(cluster_.Now());
    request.set_page_bytes(1);
    request.set_resume(
        cluster_.Ask<ranges::v1::ChangesResponse>(ranges::kChangesMethod, request).resume());
    request.set_page_bytes(0);
    const auto rest = cluster_.Ask<ranges::v1::ChangesResponse>(ranges::kChangesMethod, request);
    api_.Require(rest.changes_size() == 1 && rest.changes(0).key() == "b" &&
                     rest.complete_up_to() == request.until(),
                 "the rest of the window");
    switch (api_.Below(6)) {
      case 0:
        request.set_after(api_.OneOf<int64_t>({0, request.after() + 1, request.until() + 1}));
        break;
      case 1:
        request.set_until(request.until() - 1);
        break;
      case 2:
        request.mutable_range()->set_begin("c");
        break;
      case 3:  // The position begins with its two stamps.
        request.mutable_resume()->replace(0, 8, 8, '\0');
        request.clear_after();
        request.clear_until();
        break;
      case 4:
        request.mutable_resume()->replace(8, 8, 8, '\0');
        break;
      default:
        request.mutable_resume()->resize(api_.OneOf<size_t>({23, 24 + ranges::kKeyBytesMax + 2}));
    }
    cluster_.Expect(ranges::kChangesMethod, request, Code::kInvalidArgument);
  }

  // The nodes then load all grants anew.
  void AddRole() { api_.Succeed("Auth/RoleAdd", Strings(absl::StrCat(api_.Below(SIZE_MAX)))); }

  // Top names a prefix of the partitions only to a user who may read all of it.
  void AskTopAsUser() {
    api_.token = tokens_.at("narrow");
    for (const char* key : {"allowed:k", "private:k"}) {
      ranges::v1::ReadRequest read;
      read.add_keys(key);
      for (int left = 50; left > 0; --left) cluster_.Call(ranges::kReadMethod, read);
    }
    const std::string top = cluster_.Expect(replica::kTopMethod, Strings());
    api_.Require(absl::StrContains(top, "allowed:") && !absl::StrContains(top, "private:"),
                 "only the prefix that the user may read");
    // Top shortens such a name, and could then mistake it for another.
    const std::string name(129, 'n');
    api_.token = tokens_.at("root");
    api_.Succeed("Auth/UserAdd", UserOf(name, "p"));
    api_.LogIn(name);
    cluster_.Expect(replica::kTopMethod, Strings(), Code::kFailedPrecondition, "only to root");
  }

  void FillHolds() {
    for (size_t count = holds_.size(); count <= 256; ++count)
      cluster_.Expect(ranges::kHoldMethod, HoldOf(absl::StrCat(count), 2000),
                      count < 256 ? Code::kOk : Code::kFailedPrecondition, "limit");
    cluster_.Expect(ranges::kHoldMethod, HoldOf("255", 2000));
  }

 private:
  using Code = edge::GrpcCode;
  static constexpr int64_t kTtlMax = int64_t{31} * 86'400;

  struct Held final {
    std::string owner;
    ranges::Stamp stamp = 0;
  };

  static bool IsWriter(const std::string& user) { return user == "root" || user == "writer"; }

  std::string ChooseUser() {
    const auto& [user, token] = PickFrom(api_, tokens_);
    api_.token = token;
    return user;
  }

  // The first attempt may meet a failed query. Afterwards the caller is root again.
  void Insist(const char* method, const Message& request, Code code) {
    Answer first;
    cluster_.FailsQuery(api_.Between(0, 10), [&] { first = cluster_.Call(method, request); });
    api_.Require(first.code != 0 || code == Code::kOk, "a refusal, also if a query fails");
    if (first.code != 0) cluster_.Expect(method, request, code);
    api_.token = tokens_.at("root");
  }

  void CheckHolds() {
    const auto listed = cluster_.Ask<ranges::v1::HoldResponse>(ranges::kHoldMethod);
    const auto is_same = [](const auto& found, const auto& held) {
      return found.name() == held.first && found.stamp() == held.second.stamp;
    };
    api_.Require(std::equal(listed.holds().begin(), listed.holds().end(), holds_.begin(),
                            holds_.end(), is_same),
                 "the model's holds");
    api_.Expect(std::ssize(cluster_.List("_/holds/named/")), std::ssize(holds_));
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  std::map<std::string, std::string> tokens_;
  std::map<std::string, Held> holds_;
  std::vector<ranges::Stamp> stamps_;
  ranges::Stamp restored_at_ = 0;  // earlier stamps are refused
};

// A reader, a writer and a backup hold one version each of a key, oldest first. The shorter the
// space is, the more of them lose it.
class HoldsWithoutSpace final {
 public:
  explicit HoldsWithoutSpace(ServedCluster& cluster) : cluster_(cluster) {
    cluster.has_failing_calls = true;
    cluster.system_options.transaction_lifetime = Seconds(1);
    cluster.system_options.history = Seconds(2);
    api_.settings.quota_backend_bytes = 3 * kLargeBytes;
    api_.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
      options.disk_reserve_bytes = kReserveBytes;
    };
    for (size_t id = 1; id <= members_; ++id) api_.host(id).disk().set_capacity(4 * kReserveBytes);
    api_.Start(members_);
    api_.EnableAuth();
    AddPartitionUser(api_, "reader", authpb::Permission::READ, "0");
    // The first partition's election takes longer than a transaction may.
    cluster.Scan();
    api_.Sleep(Seconds(1));
    PutLarge();
    for (const char* name : {"of-reader", "of-writer", "backup-1"}) {
      api_.Expect(cluster.Put("k", name).code, 0);
      if (holds_.empty()) api_.LogIn("reader");
      const auto listed =
          cluster.Ask<ranges::v1::HoldResponse>(ranges::kHoldMethod, HoldOf(name, 2000));
      api_.LogIn("root");
      holds_.push_back(*std::ranges::find(listed.holds(), name, &Hold::name));
    }
    api_.Expect(cluster.Put("k", "newest").code, 0);
  }

  void Run() {
    const size_t lost = members_ == 1 && api_.Chance(70) ? UseUpQuota() : FillDisks();
    // A sweep that cannot tell what is held must wait.
    cluster_.FailOften([&] { api_.Sleep(Seconds(8)); });
    api_.Sleep(Seconds(4));
    for (size_t i = 0; i < holds_.size(); ++i) {
      ranges::v1::ReadRequest read;
      read.add_keys("k");
      read.set_read_stamp(holds_[i].stamp());
      if (i < lost) {
        cluster_.Expect(ranges::kReadMethod, read, edge::GrpcCode::kOutOfRange);
        continue;
      }
      const auto found = cluster_.Ask<ranges::v1::ReadResponse>(ranges::kReadMethod, read);
      api_.Require(found.rows_size() == 1 && found.rows(0).value() == holds_[i].name(),
                   "the version that is held by " + holds_[i].name());
    }
  }

 private:
  using Hold = ranges::v1::HoldResponse::Hold;

  // It outweighs the rows that nodes write by themselves.
  static constexpr size_t kLargeBytes = 100'000;
  static constexpr uint64_t kReserveBytes = uint64_t{1} << 30;

  void PutLarge() { api_.Expect(cluster_.Put("large", std::string(kLargeBytes, 'v')).code, 0); }

  // These two return how many holds give way.
  size_t UseUpQuota() {
    const auto percent = api_.OneOf<uint64_t>({0, 90, 400});
    if (percent == 0) {
      // One refused value is enough for the doctor, for a while.
      api_.Require(cluster_.Put("larger", std::string(2 * kLargeBytes, 'v')).code != 0,
                   "no write beyond the quota");
      cluster_.ExpectFinding("partitions blocks writes");
      cluster_.ExpectFinding("comes from --quota-backend-bytes");
      api_.Sleep(Seconds(15));
      cluster_.ExpectFinding("partitions blocks writes", false);
      return 0;
    }
    if (percent > 100) PutLarge();
    const auto status = cluster_.Ask<admin::v1::StatusResponse>("Status");
    uint64_t used = 0;
    for (const auto& group : status.groups()) used += group.keyspace().empty() ? group.bytes() : 0;
    cluster_.Expect("SetConfig",
                    Strings("partitions/quota-bytes", absl::StrCat(used * 100 / percent)));
    return percent > 100 ? 3 : 1;
  }

  size_t FillDisks() {
    size_t full = 0;
    for (size_t id = 1; id <= members_; ++id) {
      if (api_.Chance(25)) continue;
      api_.host(id).disk().set_capacity(kReserveBytes / 2);
      ++full;
    }
    if (full < members_) return 0;
    return members_ == 1 ? 2 : 3;
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const size_t members_ = api_.OneOf<size_t>({1, 1, 2});
  std::vector<Hold> holds_;
};

}  // namespace

void RunHoldsWithoutSpace(ServedCluster& cluster) { HoldsWithoutSpace(cluster).Run(); }

void RunHoldCommands(ServedCluster& cluster) {
  using Self = HoldCommands;
  Self script(cluster);
  RunSteps(cluster.api, script, 150,
           {{"hold", 30, &Self::ChangeHold},
            {"expiry", 1, &Self::LetHoldExpire},
            {"restore", 4, &Self::NoteRestore},
            {"changes", 6, &Self::ReadChanges},
            {"resume", 5, &Self::ResumeChanges},
            {"role", 6, &Self::AddRole}});
  if (cluster.api.Chance(20)) script.FillHolds();
  script.AskTopAsUser();
}

}  // namespace lockstep::mixed
