// The variables that say where S3 is and who calls it. They are only read: nothing is sent.
#include "server/backups/s3_settings.h"

#include <map>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "workloads/components/node/simulated_inputs.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct S3Mistake final {
  const char* source;
  const char* variable;  // which the refusal names
  const char* value;
};

constexpr S3Mistake kS3Mistakes[] = {
    {"keys", "AWS_REGION", "eu/west"},
    {"keys", "AWS_ENDPOINT_URL", "server"},
    {"keys", "AWS_ENDPOINT_URL_S3", "http://server/bucket"},
    {"keys", "AWS_ACCESS_KEY_ID", ""},
    {"keys", "AWS_SECRET_ACCESS_KEY", ""},
    {"keys", "LOCKSTEP_S3_CREDENTIALS", "any"},
    {"keys", "HTTPS_PROXY", "ftp://hidden@server"},
    {"file", "AWS_SHARED_CREDENTIALS_FILE", ""},
    {"web-identity", "AWS_WEB_IDENTITY_TOKEN_FILE", ""},
    {"container", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "keys"},
    {"container", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "server"},
    {"container", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://server/keys"},
    {"instance", "AWS_EC2_METADATA_DISABLED", "True"},
    {"instance", "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv5"},
    {"instance", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "server"},
};

class S3SettingsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = S3SettingsTrial;
    Steps(120, {&Self::FindEndpoint, &Self::ChooseSource, &Self::MakeMistake, &Self::ReadProfile});
    Steps(40, {&Self::ReadKeysFromFile, &Self::ReadTokenFromFile});
  }

 private:
  using Variables = std::map<std::string, std::string>;
  using Source = server::S3Settings::Source;

  static Variables Usual() {
    return {{"AWS_ACCESS_KEY_ID", "id"},
            {"AWS_SECRET_ACCESS_KEY", "hidden\n"},
            {"AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://server:1"}};
  }

  absl::StatusOr<server::S3Settings> Read(const Variables& all, const std::string& bucket = "b") {
    Given(Text(bucket, " ", absl::StrJoin(all, " ", absl::PairFormatter("="))));
    return server::ReadS3SettingsBlocking(bucket, SimulatedInputs(files_, all));
  }

  void ExpectRefusal(const absl::Status& status, const std::string& advice) {
    HasCode("wrong S3 settings", status, absl::StatusCode::kInvalidArgument);
    Contains("what is wrong", Text(status), advice);
    Expect("a refusal quotes no secret", !absl::StrContains(status.message(), "hidden"));
  }

  void FindEndpoint() {
    Variables all = Usual();
    std::string region = "us-east-1";
    if (OneIn(2)) region = all["AWS_DEFAULT_REGION"] = "eu-west-1";
    if (OneIn(2)) region = all["AWS_REGION"] = "cn-north-1";
    const std::string bucket = PickText({"a-b", "a.b"});
    std::string host = Text(bucket == "a-b" ? "a-b." : "", "s3.", region, ".amazonaws.com",
                            region == "cn-north-1" ? ".cn" : "");
    if (OneIn(3)) all["AWS_ENDPOINT_URL"] = "http://" + (host = "server:2");
    if (OneIn(3)) all["AWS_ENDPOINT_URL_S3"] = "https://" + (host = "server:3");
    const backups::S3Config config = Ok("S3 settings", Read(all, bucket)).config;
    Equal("an endpoint", Text(config.host, " ", config.region, " ", config.is_path_style),
          Text(host, " ", region, " ", !host.starts_with(bucket)));
    ExpectRefusal(Read(all, PickText({"", "id:hidden@b"})).status(), "s3://BUCKET/PATH");
  }

  void ChooseSource() {
    Variables all = Usual();
    const bool has_keys = OneIn(2);
    const bool has_agent = OneIn(2);
    if (!has_keys) all.erase("AWS_ACCESS_KEY_ID");
    all["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "t";
    if (has_agent)
      all["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = PickText({"https://server:1", "http://[::1]:1"});
    Source wanted = has_agent && !has_keys ? Source::kContainer : Source::kKeys;
    if (OneIn(4)) {
      wanted = Source::kInstance;
      all["LOCKSTEP_S3_CREDENTIALS"] = "instance";
      all["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"] = PickText({"", "IPv6"});
    } else if (!has_keys && OneIn(3)) {
      // An incomplete source does not give way to the next.
      all["AWS_WEB_IDENTITY_TOKEN_FILE"] = "f";
      ExpectRefusal(Read(all).status(), "needs both");
      all["AWS_ROLE_ARN"] = "r";
      all["AWS_ENDPOINT_URL_STS"] = "server";
      return ExpectRefusal(Read(all).status(), "AWS_ENDPOINT_URL_STS");
    } else if (has_keys && OneIn(3)) {
      all["AWS_SESSION_TOKEN"] = "hidden token";
      return ExpectRefusal(Read(all).status(), "has a space");
    }
    if (wanted == Source::kKeys && !has_keys)
      return ExpectRefusal(Read(all).status(), "credentials are missing");
    const server::S3Settings settings = Ok("S3 settings", Read(all));
    Equal("the source of the keys", static_cast<int>(settings.source), static_cast<int>(wanted));
    Equal("the secret key", settings.keys.secret_key, wanted == Source::kKeys ? "hidden" : "");
    Equal("the issuer's port", settings.issuer.port, wanted == Source::kKeys ? "" : "1");
    Equal("the agent's token", settings.token, wanted == Source::kContainer ? "t" : "");
  }

  void MakeMistake() {
    const S3Mistake mistake = PickFrom(kS3Mistakes);
    Variables all = Usual();
    all["LOCKSTEP_S3_CREDENTIALS"] = mistake.source;
    all[mistake.variable] = mistake.value;
    ExpectRefusal(Read(all).status(), mistake.variable);
  }

  void ReadProfile() {
    const std::string chosen = PickText({"a", "ab", "c"});
    std::string text;
    std::string wanted;
    for (const char* profile : {"ab", "a", "b"}) {
      text += Text("[", profile, "]\n");
      for (const char* key : {"aws_access_key_id", "AWS_Secret_Access_Key", "aws_session_token"}) {
        std::string value = Word();
        value += PickText({"", "=", "'"});
        const std::string quote = PickText({"", "'", "\""});
        text += Text(key, PickText({"=", " = "}), quote, value, quote, "\n");
        if (profile == chosen) wanted += value;
      }
    }
    Given(text);
    const backups::S3Keys keys = server::ParseS3Credentials(text, chosen);
    Equal("a profile's keys", keys.access_key + keys.secret_key + keys.session_token, wanted);
  }

  void ReadKeysFromFile() {
    const std::string secret = Word();
    files_ = {{"good", Text("[default]\r\naws_access_key_id=id\r\naws_secret_access_key=", secret)},
              {"other", "[other]\naws_access_key_id=id\naws_secret_access_key=hidden"},
              {"broken", "\xff\xfex"}};
    const std::string path = PickText({"good", "good", "other", "broken", "missing"});
    const auto read = Read({{"AWS_SHARED_CREDENTIALS_FILE", path}});
    if (path == "other") return ExpectRefusal(read.status(), "the profile [default]");
    if (path != "good") return Contains("the file that fails", Text(read.status()), path);
    const auto keys = server::ReadS3KeysBlocking(Ok("S3 settings", read), SimulatedInputs(files_));
    Equal("a file's secret key", Ok("a file's keys", keys).secret_key, secret);
  }

  void ReadTokenFromFile() {
    constexpr size_t kTokenBytesMax = size_t{64} << 10;
    const std::string token(Pick<size_t>({0, 5, 5, kTokenBytesMax - 1, kTokenBytesMax}), 't');
    files_ = {{"token", token + "\n"}};
    // Users put the token itself in place of its file.
    const std::string path = OneIn(5) ? "hidden" : "token";
    const bool is_web = OneIn(2);
    const char* const variable =
        is_web ? "AWS_WEB_IDENTITY_TOKEN_FILE" : "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
    const auto read = Read({{variable, path},
                            {"AWS_ROLE_ARN", "r"},
                            {"AWS_ENDPOINT_URL_STS", "https://server:1"},
                            {"AWS_CONTAINER_CREDENTIALS_FULL_URI", "https://server:2"}});
    if (path != "token" || token.empty() || token.size() == kTokenBytesMax)
      return ExpectRefusal(read.status(), variable);
    const server::S3Settings settings = Ok("S3 settings", read);
    Equal("the issuer's port", settings.issuer.port, is_web ? "1" : "2");
    Expect("the token is the file's",
           Ok("a token", server::ReadS3TokenBlocking(settings, SimulatedInputs(files_))) == token);
  }

  TextsByName files_;
};

}  // namespace

void TryS3Settings(const Setup& setup) { S3SettingsTrial(setup).Run(); }

}  // namespace lockstep::components
