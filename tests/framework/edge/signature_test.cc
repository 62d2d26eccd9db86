#include "framework/edge/tls/signature.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "framework/base/check.h"

namespace lockstep::edge {
namespace {

// Made for this test with Python's cryptography, as the signatures below.
constexpr char kRsaKey[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MIIEvAIBADANBgkqhkiG9w0BAQEFAASCBKYwggSiAgEAAoIBAQCQHWL6L+EA5TsV\n"
    "ovLSpJCaoGojyq+ApOftUHY/woPoFaaGW8EYqJCNaCL5UoI24rKfPga38B3PFs6p\n"
    "DHep7CdKX5y0jg5ygZJM2zF3XSmqTFAF2s4L4t3KkkEUL2gc9JLBvMlocWtNRtm1\n"
    "FJHpcjObzhq8oOGsWrwrOIVs/SvuKIR6wcs2BsbhAvW+Oe+k3xp50wXw78OFK5Ph\n"
    "7Sife/s+7kpNQKAzWtNPxaAORlkohlJjMbQ0P+bSDFhrqE7/FifmjRyBrXZmTXso\n"
    "Icat8SBqeGAvPZkr/V88SZfd84aUmmxkQIySKV5uXVDNspfwKOVEYuClKZDSYCKW\n"
    "J1jdv1HRAgMBAAECggEAH5siSuZXPWAIrj0XbhUDVbYasRDRnrAL4WMFHASn8y1U\n"
    "YSEcXzEQysJs8SskPa9IJ15uEMcLcpB48GA4mj6de1Uuw/Znursp/8sOtTPsYFnu\n"
    "LuqGx9qQc83RkgC3n6oPyYeC0HIXa1I/itQhEAaoxOHVwUqzU55uqDf0Iyv/B3Lt\n"
    "DI/4X40U32vkuT8zZ9j1XZ6gtEl4kCwA1+UBD4pHEUtx5bazSRoL8g5PbdGsqlA9\n"
    "AgqUOSh5BTIix/Y+gvBFW43X7z0Y7jATF5XmhdwsIJ59AAkVhkToH4IDiqCW/BzA\n"
    "xxNMESShUQ2o0CnPsmt1a6uh8DKalnjZ1vVCG06BBQKBgQDJCVjFZ9IZM8dcKemf\n"
    "8FyNHFHj7ZZ3SCsH79IVCrf6kwjdkI21d5sIOqsUNPGNZmnX58XkqXaMbBKcWKFS\n"
    "lh/VVsOggkuMdfBZDSBHHr6wzvSmJ+0GQADVSMIvz8o4D57BUIYy7Xh5PqwUHPaN\n"
    "cr0bw41bk6DvbQy0rSAMG7ydswKBgQC3hA7mN4z/GbT/kEosNOLst0ppQmEjLA26\n"
    "BmnI7L8uys6onY3nwzA3cZxBpTIysHG8HH60Iqr2zd2FrWDjauzgl1FNvZHSp5ZW\n"
    "dWXPEp0AHP2mpAQVL7uFZuzSiXKth5IDrELxB8w6K0aM7tArixjlkkUvXTi3LXHG\n"
    "JnUfVEz4awKBgFqTKnquPvt5161PeOHFcn1lMAQILE2Lp0+JHla6oI91pX3lveLv\n"
    "g1rey+truxTg+nj7BK70JuQ3YN8uE2jZGHiPAc6URaOAE4ybnFpOoM2aQKGHxYOW\n"
    "XIm7oTnXXZ2KdBVWyU+yrB+8O91H+1FZS5hxr4N97PlSYXIZuiGacY1/AoGAfUWf\n"
    "ahXnoMgqnv4fM9gSQ+bG292dM4ZCBIeWNLsvssBsm/uZP+klA+QA92rOPn3l1bRZ\n"
    "5Zt4uytCmZsF9ZgrBREmRfwvC+6smG5hRh59n/MqT1PNGa1Qw7rD1OBQsRZHXUx9\n"
    "Ec3x4o9iBJiM7/xuzV+w7KklKx3ReaMM9or0U+sCgYA6x9hYCO3B3MuChYJw+pFn\n"
    "v7gfuviFOrlmguVt5gmwq4JeWXwO4UcEX4x+qOCCUx06fSbW2+nAj/MdNrDXVk9X\n"
    "bM25lBxkSZijSdVxkYy2WkM7o9nT6ZaxMalBTl8adXlNW2/WEkH+Up9oKmeC3TwW\n"
    "hpuBxm8eNWvt8kXR/SldCA==\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kShortRsaKey[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MIICdwIBADANBgkqhkiG9w0BAQEFAASCAmEwggJdAgEAAoGBALhNyaiEOO7kBKCS\n"
    "yQX/lZf5XsG92zWEGnkUMWoKfmNaXZarEm07bSBP8zn+mkDbR2t5d+fNV2viyNZs\n"
    "3L6vagwN81edLujX7HNVKfXuOlBw9rsSURs0o9ODqbQL8m89qpgrThJEhhY4t5JH\n"
    "aSTaoeq9O9ZGBVktyrNYCK7KbpbTAgMBAAECgYEApCBRpwookUTpgf11myviEfZ2\n"
    "ld326o9767s5zg8OQnfkxBoQTMoRAidwmILM51jfHyyKxRit81uAMsO7SOx5aEPX\n"
    "XToAGIXxi9Nyt4mmVY+dk1BKvUXc0m1LzjFqrRdRs+TBBNR3sDalM1RXw0nHHndH\n"
    "EU5uQVMzUyJ8H+P02JECQQDbhFMHIs0UTQ4Pne4W1YBMaUAQraaH69VA6pW/bEti\n"
    "rLA4gRHZG4DmhqvW5HdkTovPEt57FbAH+q38GOtvqBwfAkEA1u9Fo7NncDyP14QI\n"
    "xQqmPDU/gDixOxwx+d6fs5wWY6AMibUAQVJv/b8OI3qv2/UG1y+fu7VdyF7MG8Q9\n"
    "S+2uzQJBAKeYm5tzIohBXF7oAQNF9jJgmR0it2ZG1AZAFByWHeg0WEaLpIjRytQ2\n"
    "NbRXsh/PKEbs7RekM0WkSnmSvQ3+l5kCQGk2bX+J5buiWcNk5aoW4XMdmb0Zg2Bt\n"
    "F+W53bFdWfRgt2J9kOdpBFtROAmUGBvzIOsba/TF/meESCPbdyoA6o0CQHdLi6IX\n"
    "jaZiLNWXit2/CV/DyJmB5X9ktaXmsjIx2YypAhiUgJsv89vMtG3xvX1CNb1W1nPS\n"
    "9EpcSaMHFb3qZ98=\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kRsaPublic[] =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAkB1i+i/hAOU7FaLy0qSQ\n"
    "mqBqI8qvgKTn7VB2P8KD6BWmhlvBGKiQjWgi+VKCNuKynz4Gt/AdzxbOqQx3qewn\n"
    "Sl+ctI4OcoGSTNsxd10pqkxQBdrOC+LdypJBFC9oHPSSwbzJaHFrTUbZtRSR6XIz\n"
    "m84avKDhrFq8KziFbP0r7iiEesHLNgbG4QL1vjnvpN8aedMF8O/DhSuT4e0on3v7\n"
    "Pu5KTUCgM1rTT8WgDkZZKIZSYzG0ND/m0gxYa6hO/xYn5o0cga12Zk17KCHGrfEg\n"
    "anhgLz2ZK/1fPEmX3fOGlJpsZECMkilebl1QzbKX8CjlRGLgpSmQ0mAilidY3b9R\n"
    "0QIDAQAB\n"
    "-----END PUBLIC KEY-----\n";
constexpr char kEs256Key[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg+2xV2uOl5OCtUAf3\n"
    "RGn+wNL3z3zu+Yy0wgr0zO+gQYqhRANCAAQHXtUGYIgec8N/YhRmVSqwFzKuFF+F\n"
    "bN8r6buhcxvCeammR/NupWZmq0Oo7xIvioLMXHtmxjK+9BJWHytlG+PD\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kEs384Key[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MIG2AgEAMBAGByqGSM49AgEGBSuBBAAiBIGeMIGbAgEBBDB1+NT4CeiQKQG+6WFi\n"
    "UcQ+LDtTbRb4FkfFAyOFao9DhB2seEXCF5CUHviuJG5L0WuhZANiAARFi09xBz1z\n"
    "16Q0Hb6UrrZtn3+O6WI9CrDt5DPSCHOvEUTn8RpacVvGyS4uyOmDWialLUcDNk/6\n"
    "uOslN4EO33+wHLUywcwRR9yf86oF/gv9X/Fh5MsE76ToU8CfZ34dZNo=\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kEs512Key[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MIHuAgEAMBAGByqGSM49AgEGBSuBBAAjBIHWMIHTAgEBBEIAZZeoSovly6payZRk\n"
    "sc08HIW/5B1jLVLsJ27Em8Iu7AiW12hRnQ7ZL859Z8lQqsp+kniBpy2S0tMIlHB5\n"
    "ypruIlChgYkDgYYABAErJyDBfHcG08vwVR2ygtlZQb4C3QPrN1EtaecTuz4oEHWd\n"
    "UAl2I30lWlg91VWw9RJq5/2lRlmqNEm2OZO4/9SRugHt6Q2QNxOOHT37ddLk3Enj\n"
    "rIfSscH/dcK5C8cs1oY3P9jg+JIvru0RGMb3BvKYPnpVlvLqPzAXol7SxIBr6yuO\n"
    "/A==\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kEdKey[] =
    "-----BEGIN PRIVATE KEY-----\n"
    "MC4CAQAwBQYDK2VwBCIEIB5Ax12lYqg621qbAxSoF1G89QbhlaPlu4rQUaV20USj\n"
    "-----END PRIVATE KEY-----\n";
constexpr char kEdPublic[] =
    "-----BEGIN PUBLIC KEY-----\n"
    "MCowBQYDK2VwAyEA0/m6iszy6xnzHFlVyLlcC+jcwZYIEGOWK2Qh5gGNxw8=\n"
    "-----END PUBLIC KEY-----\n";

constexpr char kSigned[] = "header.claims";

struct Example final {
  const char* method;
  const char* public_key;
  const char* private_key;
  const char* signature;
};
constexpr Example kExamples[] = {
    {"RS384", kRsaPublic, kRsaKey,
     "KyT1ndFXSz1rj0A9QRrkhanlh-HG3y2cAHWeS1yKjqe7Fcr4WywVBTPYTfl1kqluZmr_D10ginXog7uPNHzth3by"
     "ccuWRRkzz53U7uaZavz_4ZvJsB1KBqVZRDS3GfpKj1c9WmRBFdwvbItiBTdCsJNJ6AwNXAnYOjm3EP3ggElfBLD0"
     "oiHRkrNzGmsrYDcl4rW-dEOu3hX8B03fDMj0pWSUZSpoAQY6SX06cW1oGszEsdNSv-tW5n8jmxTx79Q38UV9UyDa"
     "HQWpc19Y_kkLUfrFYT11S5JTBDwbKLmKdnEkeGBMXEbHdu8QgTOsgBYxJB5pe6ONbk0dvY7_cJZ0Ag"},
    {"PS256", kRsaPublic, kRsaKey,
     "PkVNNgAJOlKUtAbD35Axh1s0P7LLGrBqwm7RA9qf8O1DQViyyXP5RiK5fBBMCDzHvBrMgFfKMzXAvvviuvKkqyZ9"
     "w3_o5C-g_qbPSDcz3x9G4o7nG9nyOvyzO5ZQ-dSVEgwUtLIIy21wr9fElcGzJ9RmJKrUJJydTiyb7Jbu67viK7V6"
     "CGqZwRy7vUWVEg-OhSVO5nMJaPbj5ENeeQW6RQaryO1SWMaoIC0ZooliFAG5-WidB-zp-CKW9EhHfPKTycA5T8TN"
     "6QMQRNofb_eST3Qul6pNFQQIlXK5COimwh0kiN1Zqd0MfMySZNoEsqo5cX2xGabPkEQSW-bna24e1w"},
    {"ES256", "", kEs256Key,
     "3pqLW0JHe5WTxadkiSLc4rEcmvCj4HOCgbKk2j6E3qNbi043fAPPcOB3qsnV_tGhmKZqXY04e_OLFu5UbJNRBA"},
    {"ES384", "", kEs384Key,
     "Et59I_afl_TZ3uUOtK02MaysECLBxomPgOuZq8ltuz69jH9FMkOJrd7jQWxu3Hcvcf0UYJClu5HDw8ddLAL6aN0l"
     "swmJcMukcOJTFuh7FXrp3RY3C6X_iZuoylMJ4alB"},
    {"ES512", "", kEs512Key,
     "AaHP9k3v6kyuRBOZ6HWCOTe_44VfxflLbf1x3AWxz9qP8OOoiVuI_rQ_kJ8cjH28diw8bjJYZLHNHGAOOTcAZ7Ly"
     "AL8z9DW13zN35_cWQ5OCTt9lXaptdNGnjRXXYh2T51Y3kJFrI3QY2SJ1Jkh53kw7d8wyfO_AvGOPtGoClJv2Du6R"},
    {"EdDSA", kEdPublic, kEdKey,
     "91Sg1_-eSU0jzBLkD_Mc8eqLzF6AvKOu1U3R77jvXH29zHWzEUoS0w-z5bd5xtwEoPy76DDirgfqdOmbGZuqCA"},
};

std::unique_ptr<SignatureKey> KeyOf(const std::string& method, const std::string& public_key,
                                    const std::string& private_key) {
  auto key = SignatureKey::Make(method, public_key, private_key);
  CHECK_OK(key.status());
  return *std::move(key);
}

std::string WhyNot(const std::string& method, const std::string& public_key,
                   const std::string& private_key) {
  return std::string(SignatureKey::Make(method, public_key, private_key).status().message());
}

TEST(SignatureKey, KnowsWhatOthersSigned) {
  for (const Example& example : kExamples) {
    std::string signature;
    ASSERT_TRUE(absl::WebSafeBase64Unescape(example.signature, &signature));
    const auto key = KeyOf(example.method, example.public_key, example.private_key);
    EXPECT_TRUE(key->Verify(kSigned, signature)) << example.method;
    EXPECT_FALSE(key->Verify("header.other", signature)) << example.method;
    EXPECT_FALSE(key->Verify(kSigned, signature + "x")) << example.method;
    EXPECT_FALSE(key->Verify(kSigned, "")) << example.method;
    signature[signature.size() / 2] ^= 1;
    EXPECT_FALSE(key->Verify(kSigned, signature)) << example.method;
  }
}

TEST(SignatureKey, SignsWithEveryMethod) {
  for (const char* const method : {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}) {
    const auto key = KeyOf(method, "", kRsaKey);
    const std::string signature = key->Sign(kSigned);
    EXPECT_TRUE(KeyOf(method, kRsaPublic, "")->Verify(kSigned, signature)) << method;
    EXPECT_FALSE(
        KeyOf(method[0] == 'R' ? "PS256" : "RS256", kRsaPublic, "")->Verify(kSigned, signature));
  }
  for (const Example& example : kExamples) {
    const auto key = KeyOf(example.method, "", example.private_key);
    // The numbers of an ES signature are shorter now and then.
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(key->Verify(kSigned, key->Sign(kSigned)));
  }
}

// RFC 7515, appendix A.1.
TEST(SignatureKey, SecretsSignToo) {
  std::string secret;
  ASSERT_TRUE(absl::WebSafeBase64Unescape(
      "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ-EstJQLr_T-1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow",
      &secret));
  const std::string text =
      "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9."
      "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0"
      "dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ";
  const auto key = KeyOf("HS256", "", secret);
  EXPECT_EQ(absl::WebSafeBase64Escape(key->Sign(text)),
            "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
  EXPECT_TRUE(key->Verify(text, key->Sign(text)));
  EXPECT_FALSE(key->Verify(text, ""));
  EXPECT_EQ(KeyOf("HS512", "", "s")->Sign("").size(), 64u);
}

TEST(SignatureKey, KeysThatCannotBeUsed) {
  EXPECT_EQ(WhyNot("none", "", kRsaKey), "'none' is no method to sign tokens");
  EXPECT_EQ(WhyNot("RS256", "", ""), "there is neither a private nor a public key");
  EXPECT_EQ(WhyNot("HS256", kRsaPublic, ""), "there is no secret");
  EXPECT_EQ(WhyNot("RS256", "", kEdKey), "the key is none for RS256");
  EXPECT_EQ(WhyNot("ES256", "", kEs384Key), "the key is none for ES256");
  EXPECT_EQ(WhyNot("EdDSA", kEdPublic, kRsaKey), "the keys do not belong together");
  EXPECT_EQ(WhyNot("RS256", "", "nonsense").substr(0, 16), "the private key:");
  EXPECT_EQ(WhyNot("RS256", "nonsense", "").substr(0, 15), "the public key:");
  EXPECT_FALSE(KeyOf("EdDSA", kEdPublic, "")->can_sign());
  // Digest and salt of PS512 take more than its 128 bytes.
  EXPECT_EQ(WhyNot("PS512", "", kShortRsaKey).substr(0, 43),
            "the key of 1024 bits cannot sign with PS512");
  EXPECT_EQ(WhyNot("PS256", "", kShortRsaKey), "");
}

}  // namespace
}  // namespace lockstep::edge
