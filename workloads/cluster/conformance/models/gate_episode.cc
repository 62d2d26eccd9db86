// A gate with any limits and policies, and its audit log through restarts and a full disk.
#include <boost/json/parse.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "framework/access/gate.h"
#include "framework/edge/tls/digest.h"
#include "workloads/cluster/conformance/models/models.h"

namespace lockstep::mixed {
namespace {

using Policy = access::MethodPolicy;

// A token is its user's name, and "a" is the operator.
class NamedUsersGate final : public access::Gate {
 public:
  using Gate::Gate;

 private:
  std::string UserOf(Fiber& /*fiber*/, const access::Credentials& credentials,
                     const std::string& /*peer*/) override {
    return std::string(credentials.token);
  }
  bool IsOperator(const access::Call& call) override {
    return CredentialsOf(call.request).token == "a";
  }
};

class GateEpisode final : private edge::ResponseRoom {
 public:
  explicit GateEpisode(Script& script) : script_(script) {}

  void Call() {
    using enum edge::GrpcCode;
    const std::string user = script_.OneOf({"", "a", "b"});
    const edge::HttpRequest request{
        "POST", script_.OneOf({"/x", "/y"}), {}, std::string(script_.Below(6), 'r')};
    Policy policy{.traits = 0};
    for (const Policy::Trait trait : {Policy::kAudited, Policy::kSized, Policy::kUncounted,
                                      Policy::kOwnRate, Policy::kDiagnosis}) {
      if (script_.Chance(35)) policy.traits |= trait;
    }
    const bool is_preview = script_.Chance(20);
    edge::GrpcCode expected = kOk;
    if (policy.Has(Policy::kSized) && limits_.request_bytes > 0 &&
        std::ssize(request.body) > limits_.request_bytes)
      expected = kInvalidArgument;
    if (!user.empty() && !policy.Has(Policy::kUncounted) &&
        !HasCredit(policy.Has(Policy::kOwnRate) ? user + request.target : user, !is_preview) &&
        !(policy.Has(Policy::kDiagnosis) && user == "a"))
      expected = kResourceExhausted;
    const bool passes = expected == kOk;
    if (passes && !is_preview)
      expected = script_.OneOf({kOk, kNotFound, kPermissionDenied, kUnauthenticated});

    bool is_served = false;
    const auto serve = [&] {
      is_served = true;
      // The log cuts a long error, but not within a character.
      return edge::GrpcStatus{
          expected, std::string(script_.Chance(20) ? 1021 + script_.Below(4) : 1, 'e') + "\u20ac"};
    };
    edge::Metadata metadata;
    metadata.Add("authorization", "bearer  " + user);
    const edge::GrpcStatus status =
        is_preview ? gate_->Preview(
                         script_.fiber(),
                         {request.target, request.body, metadata, kNoDeadline, request.peer, *this},
                         policy)
                   : gate_->Serve(script_.fiber(), request, user, policy, serve);
    script_.Expect(static_cast<int>(status.code), static_cast<int>(expected));
    script_.Expect(is_served, passes && !is_preview);
    if (is_preview && passes) return;
    if (policy.Has(Policy::kAudited) || expected == kPermissionDenied ||
        expected == kUnauthenticated)
      Note(user, request.target, expected);
  }

  void RefuseOnStream() {
    const auto code = script_.OneOf({edge::GrpcCode::kPermissionDenied, edge::GrpcCode::kNotFound});
    gate_->NoteRefusal(script_.fiber(), "/stream", "", "", {"a", ""}, {code, "no"});
    if (code == edge::GrpcCode::kPermissionDenied) Note("a", "/stream", code);
    script_.Sleep(Milliseconds(250));
  }

  // The gate then forgets those who have paused, and no others.
  void CallAsCrowd() {
    for (int i = 0; i < 600; ++i) {
      const auto status = gate_->Serve(script_.fiber(), {}, absl::StrCat(++strangers_),
                                       {.traits = 0}, [] { return edge::GrpcStatus(); });
      if (!status.ok()) script_.Require(false, "the first call of a user passes");
    }
  }

  void Pause() { script_.Sleep(Milliseconds(script_.OneOf({1, 249, 250, 500, 3000}))); }

  void FillDisk() {
    script_.host(0).disk().set_capacity(1);
    for (int i = 0; i < 30; ++i) Call();
    script_.host(0).disk().set_capacity(uint64_t{1} << 30);
    script_.Sleep(Seconds(2));
  }

  // The last write may be torn.
  void Restart() {
    gate_.emplace(script_.environment(), limits_);
    debts_.clear();
    if (lines_.empty()) return;
    Fiber& fiber = script_.fiber();
    const auto file = script_.ValueOf(script_.environment().disk.Open(
        fiber, access::kAuditLogFile, runtime::OpenMode::kReadWrite));
    std::string text(script_.ValueOf(file->Size(fiber)) - torn_.size(), '\0');
    script_.ExpectOk(file->Read(fiber, 0, absl::MakeSpan(text)).status());
    CheckLog(text);
    const std::string first = text.substr(0, text.find('\n') + 1);
    torn_ = script_.OneOf<std::string>(
        {"", first.substr(0, 20), first, std::string(100, 'x') + "\"}\n{"});
    script_.ExpectOk(file->Truncate(fiber, text.size()));
    if (!torn_.empty()) script_.ExpectOk(file->WriteAndSync(fiber, text.size(), torn_));

    // A change that is too far back to be torn stays, as evidence.
    text[2] = '!';
    const auto end = access::FindAuditEnd(text, /*is_whole=*/true, text.size() - 1);
    script_.Require(
        end && end->at == text.size() && text.ends_with(":\"" + end->chain.last_hash() + "\"}\n"),
        "the log goes on after a changed line");
    script_.Require(!access::FindAuditEnd("no line", /*is_whole=*/false, 1),
                    "another file is refused");
  }

 private:
  bool Reserve(Fiber& /*fiber*/, size_t /*bytes*/) override { return true; }
  edge::GrpcStatus Busy() const override { return {}; }

  // A leaky bucket that holds a second.
  bool HasCredit(const std::string& account, bool spends) {
    if (limits_.user_rate == 0) return true;
    auto& [debt, since] = debts_[account];
    debt -= std::min(debt, script_.fiber().now() - since);
    since = script_.fiber().now();
    const Duration price = Seconds(1) / limits_.user_rate;
    if (debt + price > Seconds(1)) return false;
    if (spends) debt += price;
    return true;
  }

  void Note(const std::string& user, const std::string& method, edge::GrpcCode code) {
    if (!limits_.audit_log) return;
    if (const size_t bytes = std::exchange(torn_, "").rfind('\n') + 1; bytes > 0)
      lines_.push_back({{"torn", bytes}});
    lines_.push_back({{"user", user}, {"method", method}, {"code", static_cast<int>(code)}});
  }

  void CheckLog(const std::string& text) {
    const std::vector<std::string> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
    script_.Expect(std::ssize(lines), std::ssize(lines_));
    std::string hash;
    for (size_t i = 0; i < lines.size(); ++i) {
      script_.NoteRequest("the audit line", lines[i]);
      boost::json::object found = boost::json::parse(lines[i]).as_object();
      hash = absl::BytesToHexString(edge::Sha256(hash.append(lines[i], 0, lines[i].rfind(','))));
      script_.Require(found["hash"] == hash.c_str(), "an unbroken chain");
      for (const auto& [name, value] : lines_[i])
        script_.Require(found[name] == value, "the model's line");
      const boost::json::string* const error = found["error"].if_string();
      script_.Require(error == nullptr || error->size() <= 1024, "a bounded error");
    }
  }

  Script& script_;
  const ClientLimits limits_{.request_bytes = script_.OneOf({0, 3, 3}),
                             .user_rate = script_.OneOf({0, 1, 4}),
                             .audit_log = script_.Chance(70)};
  std::optional<NamedUsersGate> gate_{std::in_place, script_.environment(), limits_};
  std::map<std::string, std::pair<Duration, MonoTime>> debts_;
  std::vector<boost::json::object> lines_;
  std::string torn_;  // at the end of the file
  int strangers_ = 0;
};

}  // namespace

void RunGateEpisode(Script& script) {
  using Self = GateEpisode;
  Self episode(script);
  RunSteps(script, episode, 200,
           {{"call", 100, &Self::Call},
            {"stream", 3, &Self::RefuseOnStream},
            {"crowd", 2, &Self::CallAsCrowd},
            {"pause", 10, &Self::Pause},
            {"full disk", 1, &Self::FillDisk},
            {"restart", 3, &Self::Restart}});
  episode.Restart();
}

}  // namespace lockstep::mixed
