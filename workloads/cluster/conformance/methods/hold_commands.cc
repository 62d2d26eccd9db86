// Named holds of several users, announced restores and the change feed's positions.
#include <algorithm>

#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

class HoldCommands final {
 public:
  explicit HoldCommands(ServedCluster& cluster) : cluster_(cluster) {
    cluster.has_failing_queries = true;
    api_.Start();
    api_.EnableAuth();
    AddUser("reader", authpb::Permission::READ, "0");
    AddUser("other", authpb::Permission::READ, "0");
    AddUser("writer", authpb::Permission::READWRITE, "0");
    AddUser("narrow", authpb::Permission::READWRITE, "/m");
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
    switch (api_.Below(4)) {
      case 0:
        request.set_after(api_.OneOf<int64_t>({0, request.after() + 1, request.until() + 1}));
        break;
      case 1:
        request.set_until(request.until() - 1);
        break;
      case 2:
        request.mutable_range()->set_begin("c");
        break;
      default:
        request.mutable_resume()->resize(api_.OneOf<size_t>({23, 24 + ranges::kKeyBytesMax + 2}));
    }
    cluster_.Expect(ranges::kChangesMethod, request, Code::kInvalidArgument);
  }

  // The nodes then load all grants anew.
  void AddRole() { api_.Succeed("Auth/RoleAdd", Strings(absl::StrCat(api_.Below(SIZE_MAX)))); }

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

  static ranges::v1::HoldRequest HoldOf(const std::string& name, int64_t ttl) {
    ranges::v1::HoldRequest request;
    request.set_name(name);
    request.set_ttl_seconds(ttl);
    return request;
  }

  void AddUser(const std::string& name, int type, const std::string& end) {
    api_.Succeed("Auth/UserAdd", UserOf(name, "p"));
    api_.Succeed("Auth/RoleAdd", Strings(name));
    api_.Succeed("Auth/UserGrantRole", Strings(name, name));
    api_.Succeed("Auth/RoleGrantPermission",
                 PermissionOf(name, "lockstep:partitions/", "lockstep:partitions" + end, type));
  }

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

}  // namespace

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
}

}  // namespace lockstep::mixed
