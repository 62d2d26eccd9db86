// Tokens with any claims and damage, and key sets that change at their server.
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "framework/access/jwt_verifier.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/http/http_server.h"
#include "kv/auth_token_flag.h"
#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/conformance/models/signed_tokens.h"

namespace lockstep::mixed {
namespace {

class TokenEpisode final {
 public:
  explicit TokenEpisode(Script& script) : script_(script) {
    pages_.AddGet("/keys", [this](Fiber& fiber, const edge::HttpRequest&) {
      script_.Require(
          !problem_.empty() || fiber.now() >= std::exchange(next_fetch_, fiber.now() + Seconds(1)),
          "at most one fetch a second");
      return page_;
    });
    serving_.Spawn("models.key_server", [this](Fiber& fiber) { server_.Serve(fiber, *listener_); });
    PublishKeys();
  }

  void UseSimpleToken() {
    const kv::TokenClaims claims{script_.OneOf({"", "u", "a.b"}),
                                 script_.Below(200),
                                 {Seconds(script_.Between(0, 2)).count()}};
    const std::string token = kv::MakeToken(claims, "key");
    const auto read = kv::ReadToken(token, "key");
    script_.Require(read && read->user == claims.user && read->revision == claims.revision &&
                        read->until == claims.until,
                    "the token's claims");
    script_.Require(!kv::ReadToken(token, "other") && !kv::ReadToken(kv::MakeToken(claims, ""), ""),
                    "only its own key reads a token");
    script_.Require(!kv::ReadToken(Damaged(token), "key"), "a changed token is refused");
  }

  void UseJsonToken() {
    const kv::TokenScope scope{script_.OneOf({"", "a", "b"}), script_.OneOf({"1", "2"})};
    const kv::TokenScope asked{script_.OneOf({"", "a", "b"}), script_.OneOf({"1", "2"})};
    const WallTime now{Seconds(100).count()};
    const std::string token = tokens_->Make("u", 7, now, scope);
    const auto read = tokens_->Read(token, now, asked);
    script_.Expect(read.has_value(),
                   scope.keyspace == asked.keyspace && scope.instance == asked.instance);
    script_.Require(
        !read || (read->user == "u" && read->revision == 7 && read->until == now + Seconds(90)),
        "the token's claims");
    script_.Require(!tokens_->Read(Damaged(token), now, scope), "a changed token is refused");

    boost::json::object claims;
    bool is_good = Claim(claims, "username", {R"("u")"}, {"", "1"});
    is_good &= Claim(claims, "revision", {"0", "7"}, {"", "-1", "0.5", R"("7")"});
    is_good &= Claim(claims, "nbf", {"", "100", "100.9"}, {"101", "null", "9223372037"});
    is_good &= Claim(claims, "exp", {"", "0", "9223372037"}, {"-1", "[]"});
    is_good &=
        scope.keyspace.empty()
            ? Claim(claims, "keyspace", {"", R"("main")"}, {R"("a")", "1"})
            : Claim(claims, "keyspace", {R"("a")"}, {"", R"("main")"}) && scope.keyspace == "a";
    const auto foreign =
        tokens_->Read(access::SignJwt(*key_, boost::json::serialize(claims)), now, scope);
    script_.Expect(foreign.has_value(), is_good);
    if (foreign) script_.Expect(foreign->until.ns > 0, claims.contains("exp"));
  }

  void PublishKeys() {
    boost::json::array keys;
    usable_.clear();
    for (const SignedToken& one : kSignedTokens) {
      if (script_.Chance(65)) continue;
      boost::json::object jwk = boost::json::parse(one.jwk).as_object();
      const std::string algorithm = absl::StrCat("\"", one.algorithm, "\"");
      bool is_usable = Claim(jwk, "use", {"", R"("sig")"}, {R"("enc")", "1"});
      is_usable &= Claim(jwk, "alg", {"", algorithm.c_str(), algorithm.c_str()}, {R"("HS256")"});
      is_usable &= Claim(jwk, "kty", {""}, {R"("oct")"});
      is_usable &= jwk.contains("e")
                       ? Claim(jwk, "e", {"", R"("AAEAAQ")"}, {R"("AQ")", R"("")"})
                       : Claim(jwk, script_.OneOf({"x", "crv"}), {""}, {R"("!")", R"("AAAA")"});
      if (is_usable && !absl::StrContains(one.jwk, "short")) usable_.insert(&one - kSignedTokens);
      keys.push_back(jwk);
    }
    if (script_.Chance(20)) keys.resize(100);
    page_ = edge::PlainText(200, boost::json::serialize(boost::json::object{{"keys", keys}}));
    // A key that the verifier lacks makes it fetch at once.
    if (problem_.empty() && !usable_.empty()) {
      for (const std::ptrdiff_t key : usable_)
        ExpectVerdict(access::Jwt::Parse(kSignedTokens[key].token).value(), "");
    }
    AwaitFetch(usable_.empty() ? "it has no RSA" : "");
  }

  // The last keys stay in use.
  void BreakKeyServer() {
    const std::string too_many =
        boost::json::serialize(boost::json::object{{"keys", boost::json::array(101)}});
    const std::string body = script_.OneOf<std::string>({"", "[]", R"({"keys":1})", too_many});
    page_ = edge::PlainText(body.empty() ? 404 : 200, body);
    problem_ = body.empty() ? "HTTP 404" : body == too_many ? "more than 100" : "not a JWKS";
    // The first of these is the call that finds the server broken.
    for (const SignedToken& one : kSignedTokens) {
      if (!usable_.contains(&one - kSignedTokens))
        ExpectVerdict(access::Jwt::Parse(one.token).value(), "does not answer");
    }
    AwaitFetch(problem_);
  }

  void VerifySignature() {
    const SignedToken& one = PickFrom(script_, kSignedTokens);
    const access::Jwt jwt = access::Jwt::Parse(one.token).value();
    const bool is_known = usable_.contains(&one - kSignedTokens);
    script_.Expect(verifier_.WasIssued(jwt), is_known);
    ExpectVerdict(jwt, is_known ? "" : problem_.empty() ? "current key" : "does not answer");
  }

  // The claims are checked first, so the error tells whether they have passed.
  void VerifyClaims() {
    if (usable_.empty()) return;
    const std::vector<std::string> parts =
        absl::StrSplit(kSignedTokens[PickFrom(script_, usable_)].token, '.');
    std::string text;
    CHECK(absl::WebSafeBase64Unescape(parts[0], &text));
    boost::json::object header = boost::json::parse(text).as_object();
    if (!header.contains("kid")) return;
    const int64_t second = Seconds(1).count();
    script_.Sleep(Nanoseconds((second - host_.clock.Wall().ns % second) % second));
    const auto in = [&](int seconds) {
      return absl::StrCat(host_.clock.Wall().ns / second + seconds);
    };
    boost::json::object claims;
    const char* error = "wrong signature";
    if (!Claim(claims, "nbf", {"", in(60).c_str()}, {in(61).c_str()})) error = "(nbf)";
    if (!Claim(claims, "exp", {in(1).c_str()}, {"", in(0).c_str()})) error = "expir";
    if (!Claim(claims, "aud", {R"("a")", R"([1,"a"])"}, {"", R"("b")", R"(["b"])"}))
      error = "(aud)";
    if (!Claim(claims, "iss", {R"("i")"}, {"", R"("j")"})) error = "(iss)";
    if (!Claim(header, "crit", {""}, {"[]"})) error = "(crit)";
    const auto encode = [](const boost::json::object& part) {
      return absl::WebSafeBase64Escape(boost::json::serialize(part));
    };
    const access::Jwt jwt =
        access::Jwt::Parse(absl::StrCat(encode(header), ".", encode(claims), ".", parts[2]))
            .value();
    ExpectVerdict(jwt, error);
    script_.Require(!verifier_.WasIssued(jwt), "a changed token was not issued");
  }

 private:
  using Choices = std::initializer_list<const char*>;

  // Sets the field to one of the JSON texts, or with "" leaves it. Returns whether that is good.
  bool Claim(boost::json::object& object, const char* name, Choices good, Choices bad) {
    const bool is_good = script_.Chance(88);
    const std::string text = script_.OneOf(is_good ? good : bad);
    if (!text.empty()) object[name] = boost::json::parse(text);
    script_.NoteRequest("a token with", boost::json::serialize(object));
    return is_good;
  }

  // The last character of base64 has spare bits, so it stays.
  std::string Damaged(std::string token) {
    const size_t at = script_.Below(token.size() - 1);
    if (token[at + 1] == '.' || script_.Chance(20)) return token.substr(0, at);
    token[at] = token[at] == '5' ? '!' : '5';
    return token;
  }

  void AwaitFetch(const std::string& problem) {
    problem_ = problem;
    script_.Sleep(kRefresh + Seconds(1));
    std::vector<Condition> conditions;
    verifier_.Examine(conditions);
    script_.Expect(std::ssize(conditions), !problem.empty());
    for (const Condition& one : conditions) {
      script_.Require(absl::StrContains(one.problem, problem), problem + ", not " + one.problem);
      script_.Expect(one.severity == Condition::Severity::kCritical, usable_.empty());
    }
  }

  void ExpectVerdict(const access::Jwt& jwt, const std::string& error) {
    const absl::Status status = verifier_.Verify(script_.fiber(), jwt);
    if (error.empty()) return script_.ExpectOk(status);
    script_.Require(absl::StrContains(status.message(), error) &&
                        absl::IsUnavailable(status) == (error == "does not answer"),
                    error + ", not " + status.ToString());
  }

  static constexpr Duration kRefresh = Seconds(8);

  Script& script_;
  runtime::Environment& host_ = script_.environment();
  const std::string secret_ = std::string(32, 's');
  const std::unique_ptr<edge::SignatureKey> key_ =
      edge::SignatureKey::Make("HS256", "", secret_).value();
  const std::shared_ptr<const kv::JsonTokens> tokens_ =
      kv::MakeJsonTokens(kv::ParseAuthToken("jwt,sign-method=HS256,ttl=90s").value(), "", secret_)
          .value();
  std::set<std::ptrdiff_t> usable_;  // of kSignedTokens
  std::string problem_;              // of the key server
  edge::HttpResponse page_;
  MonoTime next_fetch_;
  edge::HttpRegistry pages_;
  edge::HttpServer server_{host_.scheduler, host_.trace, pages_};
  const std::unique_ptr<runtime::Listener> listener_ = host_.network.Listen("n0:80").value();
  fiber::Scope serving_{host_.scheduler};
  access::JwtVerifier verifier_{
      host_, host_.network, {edge::ParseHttpUrl("http://n0/keys").value(), "i", "a", kRefresh}};
};

}  // namespace

void RunTokenEpisode(Script& script) {
  using Self = TokenEpisode;
  Self episode(script);
  RunSteps(script, episode, 150,
           {{"simple token", 8, &Self::UseSimpleToken},
            {"JSON token", 20, &Self::UseJsonToken},
            {"new keys", 3, &Self::PublishKeys},
            {"bad key server", 1, &Self::BreakKeyServer},
            {"signature", 6, &Self::VerifySignature},
            {"claims", 12, &Self::VerifyClaims}});
}

}  // namespace lockstep::mixed
