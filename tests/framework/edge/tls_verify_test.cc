// The certificates that people have: made here, small, and with what OpenSSL and Go judge
// differently.
#include "framework/edge/tls/tls_verify.h"

#include <gtest/gtest.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/edge/tls/tls_bundle.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/edge/tls/tls_handles.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_stream.h"
#include "memory_network.h"

namespace lockstep::edge {
namespace {

constexpr int64_t kDaySeconds = 86'400;
constexpr int64_t kNowSeconds = 1'800'000'000;

class FixedClock final : public runtime::Clock {
 public:
  MonoTime Monotonic() override { return {}; }
  WallTime Wall() override { return {kNowSeconds * 1'000'000'000}; }
};

template <typename Write>
std::string ToPem(Write write) {
  const TlsHandle<BIO> bio(BIO_new(BIO_s_mem()));
  EXPECT_EQ(write(bio.get()), 1);
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<size_t>(size)};
}

TlsHandle<EVP_PKEY> EcKey() { return TlsHandle<EVP_PKEY>(EVP_EC_gen("P-256")); }

// A certificate and its key.
struct Identity final {
  TlsHandle<X509> certificate;
  TlsHandle<EVP_PKEY> key;

  std::string pem() const {
    return ToPem([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); });
  }
  std::string key_pem() const {
    return ToPem([&](BIO* bio) {
      return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
  }
  TlsCredentials Believing(const std::string& trusted) const { return {pem(), key_pem(), trusted}; }
};

struct Wish final {
  std::string name;
  // As in OpenSSL's configuration files.
  std::vector<std::pair<int, std::string>> extensions;
  long serial = 1;
  int64_t valid_until = kNowSeconds + kDaySeconds;
};

// Signs itself without an issuer.
Identity Make(const Wish& wish, const Identity* issuer, TlsHandle<EVP_PKEY> key = EcKey()) {
  Identity made{TlsHandle<X509>(X509_new()), std::move(key)};
  X509* const own = made.certificate.get();
  X509_set_version(own, 2);
  ASN1_INTEGER_set(X509_get_serialNumber(own), wish.serial);
  ASN1_TIME_set(X509_getm_notBefore(own), kNowSeconds - 100 * kDaySeconds);
  ASN1_TIME_set(X509_getm_notAfter(own), wish.valid_until);
  EXPECT_EQ(X509_set_pubkey(own, made.key.get()), 1);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(own), "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(wish.name.data()),
                             static_cast<int>(wish.name.size()), -1, 0);
  X509* const signer = issuer == nullptr ? own : issuer->certificate.get();
  X509_set_issuer_name(own, X509_get_subject_name(signer));
  for (const auto& [nid, value] : wish.extensions) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, signer, own, nullptr, nullptr, 0);
    const TlsHandle<X509_EXTENSION> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()));
    EXPECT_NE(extension, nullptr) << value;
    X509_add_ext(own, extension.get(), -1);
  }
  EVP_PKEY* const signing = issuer == nullptr ? made.key.get() : issuer->key.get();
  const int kind = EVP_PKEY_get_base_id(signing);
  const bool hashes_itself = kind == EVP_PKEY_ED25519 || kind == EVP_PKEY_ED448;
  EXPECT_GT(X509_sign(own, signing, hashes_itself ? nullptr : EVP_sha256()), 0);
  return made;
}

Wish AuthorityNamed(const std::string& name) {
  return {name,
          {{NID_basic_constraints, "critical,CA:TRUE"},
           {NID_key_usage, "keyCertSign"},
           {NID_subject_key_identifier, "hash"}}};
}
Wish For(const std::string& names) { return {"n1", {{NID_subject_alt_name, names}}}; }

const Identity& Root() {
  static const Identity root = Make(AuthorityNamed("root"), nullptr);
  return root;
}

// What both say of each other; OK if they can talk.
absl::Status MeetWith(const absl::StatusOr<std::shared_ptr<const TlsContext>>& client_context,
                      const TlsCredentials& server, const std::string& host, bool is_mutual) {
  fiber::Scheduler scheduler;
  MemoryNetwork network;
  FixedClock clock;
  TlsPolicy policy;
  policy.requires_client_certificate = is_mutual;
  const auto server_context = TlsContext::Make(server, policy);
  if (!client_context.ok()) return client_context.status();
  if (!server_context.ok()) return server_context.status();
  auto [client_below, server_below] = network.Pair();
  TlsStream asking(std::move(client_below), *client_context, scheduler, clock,
                   {TlsSide::kClient, host, scheduler.now() + Seconds(5)});
  auto asked = std::make_unique<TlsStream>(
      std::move(server_below), *server_context, scheduler, clock,
      TlsStreamOptions{TlsSide::kServer, "", scheduler.now() + Seconds(5)});
  absl::Status outcomes[2];
  int done = 0;
  fiber::Scope scope(scheduler);
  scope.Spawn("client", [&](Fiber& fiber) {
    outcomes[0] = asking.Handshake(fiber);
    char byte = 0;
    if (outcomes[0].ok()) outcomes[0] = asking.Read(fiber, {&byte, 1}).status();
    ++done;
  });
  scope.Spawn("server", [&](Fiber& fiber) {
    outcomes[1] = asked->Handshake(fiber);
    if (outcomes[1].ok()) outcomes[1] = asked->Write(fiber, "!");
    if (!outcomes[1].ok()) asked.reset();
    ++done;
  });
  EXPECT_TRUE(RunUntil(scheduler, [&] { return done == 2; }));
  return outcomes[0].ok() ? outcomes[1] : outcomes[0];
}

// Also checks that a context for outside calls, which parses lazily, comes to the same verdict.
absl::Status Meet(const TlsCredentials& client, const TlsCredentials& server,
                  const std::string& host, bool is_mutual = false) {
  absl::Status verdict = MeetWith(TlsContext::Make(client, {}), server, host, is_mutual);
  if (is_mutual) return verdict;
  fiber::Scheduler scheduler;
  absl::StatusOr<std::shared_ptr<const TlsContext>> lazy;
  fiber::Scope scope(scheduler);
  scope.Spawn("bundle", [&](Fiber& fiber) { lazy = MakeBundleContext(fiber, client.trusted, {}); });
  EXPECT_TRUE(RunUntil(scheduler, [&] { return scope.size() == 0; }));
  EXPECT_EQ(MeetWith(lazy, server, host, is_mutual).code(), verdict.code()) << verdict;
  return verdict;
}

absl::Status Visit(const Identity& server, const std::string& trusted, const std::string& host) {
  return Meet({"", "", trusted}, server.Believing(""), host);
}

#define EXPECT_BELIEVED(status)      \
  do {                               \
    const absl::Status s = (status); \
    EXPECT_TRUE(s.ok()) << s;        \
  } while (false)

TEST(TlsVerify, AnyListedCertificateIsAnAnchor) {
  const Identity middle = Make(AuthorityNamed("middle"), &Root());
  const Identity leaf = Make(For("DNS:a.b.c"), &middle);
  EXPECT_BELIEVED(Visit(leaf, middle.pem(), "a.b.c"));
  EXPECT_BELIEVED(Visit(leaf, leaf.pem(), "a.b.c"));
  EXPECT_BELIEVED(
      Visit(leaf, Make(AuthorityNamed("other"), nullptr).pem() + middle.pem(), "a.b.c"));
  // The root alone has not signed it.
  EXPECT_FALSE(Visit(leaf, Root().pem(), "a.b.c").ok());
  // And whoever has an anchor's name has not its key.
  const Identity false_middle = Make(AuthorityNamed("middle"), nullptr);
  EXPECT_FALSE(Visit(Make(For("DNS:a.b.c"), &false_middle), middle.pem(), "a.b.c").ok());
}

// What the authority takes back.
TlsHandle<X509_CRL> Revocation(const Identity& authority, const std::vector<long>& serials) {
  TlsHandle<X509_CRL> list(X509_CRL_new());
  X509_CRL_set_version(list.get(), 1);
  X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(authority.certificate.get()));
  const TlsHandle<ASN1_TIME> time(ASN1_TIME_set(nullptr, kNowSeconds - 50 * kDaySeconds));
  X509_CRL_set1_lastUpdate(list.get(), time.get());
  X509_CRL_set1_nextUpdate(list.get(), time.get());  // (Nobody has renewed it.)
  for (const long serial : serials) {
    X509_REVOKED* const entry = X509_REVOKED_new();
    const TlsHandle<ASN1_INTEGER> number(ASN1_INTEGER_new());
    ASN1_INTEGER_set(number.get(), serial);
    X509_REVOKED_set_serialNumber(entry, number.get());
    X509_REVOKED_set_revocationDate(entry, time.get());
    EXPECT_EQ(X509_CRL_add0_revoked(list.get(), entry), 1);
  }
  X509_CRL_sort(list.get());
  EXPECT_GT(X509_CRL_sign(list.get(), authority.key.get(), EVP_sha256()), 0);
  return list;
}

TEST(TlsVerify, RevokedCertificatesAreRefused) {
  const Identity other = Make(AuthorityNamed("other"), nullptr);
  Wish wish = For("DNS:a.b.c");
  wish.serial = 7;
  const Identity client = Make(wish, &Root());
  const Identity namesake = Make(wish, &other);
  const Identity server = Make(For("DNS:a.b.c"), &Root());
  const TlsHandle<X509_CRL> list = Revocation(Root(), {5, 7});
  const auto pem_of = [](X509_CRL* one) {
    return ToPem([&](BIO* bio) { return PEM_write_bio_X509_CRL(bio, one); });
  };
  const std::string pem = pem_of(list.get());
  const std::string der = ToPem([&](BIO* bio) { return i2d_X509_CRL_bio(bio, list.get()); });
  const std::string empty = pem_of(Revocation(Root(), {}).get());
  const std::string trusted = Root().pem() + other.pem();
  const auto meet = [&](const Identity& visitor, const std::string& revoked) {
    TlsCredentials credentials = server.Believing(trusted);
    credentials.revoked = revoked;
    return Meet(visitor.Believing(trusted), credentials, "a.b.c", true);
  };
  EXPECT_BELIEVED(meet(client, ""));
  EXPECT_BELIEVED(meet(client, empty));
  EXPECT_BELIEVED(meet(namesake, pem));  // another authority's number 7
  for (const std::string& revoked : {pem, der, empty + pem})
    EXPECT_FALSE(meet(client, revoked).ok());
  for (const std::string& damaged : {std::string("revoked"), Root().pem(), pem.substr(0, 100)}) {
    EXPECT_TRUE(absl::StrContains(meet(client, damaged).message(), "the list of revoked"));
  }
}

TEST(TlsVerify, NamesAreMatchedLabelByLabel) {
  const auto visit = [](const std::string& names, const std::string& host) {
    return Visit(Make(For(names), &Root()), Root().pem(), host);
  };
  EXPECT_BELIEVED(visit("DNS:*.b.c", "a.b.c"));
  EXPECT_BELIEVED(visit("DNS:*.b.c", "etcd_1.b.c"));
  EXPECT_BELIEVED(visit("DNS:*.local", "n1.local"));
  EXPECT_BELIEVED(visit("DNS:a.b.c", "a.b.c."));
  EXPECT_BELIEVED(visit("DNS:A.b.C", "a.B.c"));
  EXPECT_BELIEVED(visit("DNS:x,IP:10.0.0.1,IP:fd00::1", "10.0.0.1"));
  EXPECT_BELIEVED(visit("DNS:x,IP:10.0.0.1,IP:fd00::1", "fd00:0::1"));
  const absl::Status other = visit("DNS:*.b.c", "x.a.b.c");
  EXPECT_TRUE(absl::StrContains(other.message(), "not for x.a.b.c")) << other;
  EXPECT_FALSE(visit("DNS:*.local", "a.n1.local").ok());
  EXPECT_FALSE(visit("DNS:*.local", "local").ok());
  EXPECT_FALSE(visit("DNS:b.c", "a.b.c").ok());
  EXPECT_FALSE(visit("DNS:10.0.0.1", "10.0.0.1").ok());
}

TEST(TlsVerify, ANameInTheCommonNameAloneIsEnough) {
  EXPECT_BELIEVED(Visit(Make({"a.b.c", {}}, &Root()), Root().pem(), "a.b.c"));
  EXPECT_FALSE(
      Visit(Make({"a.b.c", {{NID_subject_alt_name, "DNS:x"}}}, &Root()), Root().pem(), "a.b.c")
          .ok());
}

TEST(TlsVerify, ACommonNameIsReadToItsEnd) {
  const std::string longer("root\0.example.org", 17);
  const Identity one = Make({longer, {}}, &Root());
  EXPECT_EQ(CommonName(one.certificate.get()), longer);
  EXPECT_FALSE(IsNamed(one.certificate.get(), "root"));
  EXPECT_TRUE(IsNamed(one.certificate.get(), longer));
  // Go takes the last of several.
  X509_NAME* const subject = X509_get_subject_name(one.certificate.get());
  const auto* second = reinterpret_cast<const unsigned char*>("n2");
  ASSERT_EQ(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, second, -1, -1, 0), 1);
  EXPECT_EQ(CommonName(one.certificate.get()), "n2");
}

TEST(TlsVerify, ARenewedAuthorityIsTheSame) {
  Wish wish = AuthorityNamed("renewed");
  const Identity before = Make(wish, nullptr);
  // With the issuer's serial number, as easy-rsa and "openssl ca" make them.
  Wish leaf_wish = For("DNS:a");
  leaf_wish.extensions.emplace_back(NID_authority_key_identifier, "keyid:always,issuer:always");
  const Identity leaf = Make(leaf_wish, &before);
  wish.serial = 2;
  EVP_PKEY_up_ref(before.key.get());
  const Identity after = Make(wish, nullptr, TlsHandle<EVP_PKEY>(before.key.get()));
  EXPECT_BELIEVED(Visit(leaf, after.pem(), "a"));
  // One that has ended beside it is in nobody's way.
  wish.serial = 3;
  wish.valid_until = kNowSeconds - kDaySeconds;
  EVP_PKEY_up_ref(before.key.get());
  const Identity ended = Make(wish, nullptr, TlsHandle<EVP_PKEY>(before.key.get()));
  EXPECT_BELIEVED(Visit(leaf, ended.pem() + after.pem(), "a"));
  EXPECT_BELIEVED(Visit(leaf, after.pem() + ended.pem(), "a"));
  EXPECT_FALSE(Visit(leaf, ended.pem(), "a").ok());
}

TEST(TlsVerify, WhoMayBeAClientIsOne) {
  const auto client = [](std::vector<std::pair<int, std::string>> extensions) {
    const Identity server = Make(For("DNS:a"), &Root());
    return Meet(Make({"client", std::move(extensions)}, &Root()).Believing(Root().pem()),
                server.Believing(Root().pem()), "a", true);
  };
  EXPECT_BELIEVED(client({}));
  EXPECT_BELIEVED(client({{NID_ext_key_usage, "clientAuth"}}));
  EXPECT_BELIEVED(client({{NID_ext_key_usage, "anyExtendedKeyUsage"}}));
  EXPECT_BELIEVED(client({{NID_ext_key_usage, "clientAuth"}, {NID_key_usage, "keyEncipherment"}}));
  EXPECT_FALSE(client({{NID_ext_key_usage, "serverAuth"}}).ok());
  EXPECT_FALSE(client({{NID_ext_key_usage, "codeSigning"}}).ok());
}

TEST(TlsVerify, WhoMayBeAServerIsOne) {
  const auto server = [](const std::string& usage) {
    Wish wish = For("DNS:a");
    wish.extensions.emplace_back(NID_ext_key_usage, usage);
    return Visit(Make(wish, &Root()), Root().pem(), "a");
  };
  EXPECT_BELIEVED(server("serverAuth"));
  EXPECT_BELIEVED(server("anyExtendedKeyUsage"));
  EXPECT_FALSE(server("clientAuth").ok());
}

TEST(TlsIssuer, AnyAuthorityMayIssue) {
  const Wish without_key_id = {"old", {{NID_basic_constraints, "critical,CA:TRUE"}}};
  const WallTime now{kNowSeconds * 1'000'000'000};
  const TlsSubject subject{"n1", {"a"}, now, now + Seconds(kDaySeconds)};
  for (const char* const type : {"ED25519", "ED448"}) {
    const Identity authority = Make(without_key_id, nullptr,
                                    TlsHandle<EVP_PKEY>(EVP_PKEY_Q_keygen(nullptr, nullptr, type)));
    const auto issuer = TlsIssuer::Load(authority.pem(), authority.key_pem());
    ASSERT_TRUE(issuer.ok()) << issuer.status();
    EXPECT_BELIEVED(Meet({"", "", authority.pem()}, issuer->Issue(subject), "a"));
  }
}

TEST(TlsFiles, AreReadAsEditorsAndToolsSaveThem) {
  const Identity one = Make(For("DNS:a"), &Root());
  const std::string root = Root().pem();
  const auto visit = [&](const std::string& chain, const std::string& key,
                         const std::string& trusted) {
    return Meet({"", "", trusted}, {chain, key, ""}, "a");
  };
  const auto saved_as = [&](const std::function<std::string(const std::string&)>& save) {
    return visit(save(one.pem()), save(one.key_pem()), save(root));
  };
  EXPECT_BELIEVED(saved_as([](const std::string& text) { return "\xEF\xBB\xBF" + text; }));
  EXPECT_BELIEVED(saved_as([](const std::string& text) {
    return absl::StrReplaceAll(text, {{"\n", "\r\n"}});
  }));
  EXPECT_BELIEVED(saved_as([](const std::string& text) {
    return absl::StrReplaceAll(text, {{"\n", "\r"}});
  }));
  EXPECT_BELIEVED(saved_as([](const std::string& text) {
    return absl::StrCat("Issuer: CN = root\n    Serial: 1\n\n", text, "\n# the end\n\n");
  }));
  EXPECT_BELIEVED(
      saved_as([](const std::string& text) { return text.substr(0, text.size() - 1); }));
  // One file for both, in either order, and for both flags.
  EXPECT_BELIEVED(visit(one.pem() + one.key_pem(), one.pem() + one.key_pem(), root));
  EXPECT_BELIEVED(visit(one.key_pem() + one.pem(), one.key_pem() + one.pem(), root));
  const absl::Status wide = saved_as([](const std::string& text) {
    std::string out = "\xFF\xFE";
    for (const char c : text) out += {c, '\0'};
    return out;
  });
  EXPECT_TRUE(absl::StrContains(wide.message(), "UTF-16")) << wide;
  const absl::Status binary = visit(std::string("\x30\x82\x01\x00", 4), one.key_pem(), root);
  EXPECT_TRUE(absl::StrContains(binary.message(), "inform der")) << binary;
}

TEST(TlsFiles, AWeakCertificateInTheChainIsRefusedByName) {
  const Identity one = Make(For("DNS:a"), &Root());
  const Identity weak =
      Make(AuthorityNamed("old middle"), nullptr, TlsHandle<EVP_PKEY>(EVP_RSA_gen(1024)));
  const auto context = TlsContext::Make({one.pem() + weak.pem(), one.key_pem(), ""}, {});
  EXPECT_TRUE(absl::IsInvalidArgument(context.status())) << context.status();
  EXPECT_TRUE(absl::StrContains(context.status().message(), "'old middle'")) << context.status();
}

TEST(TlsFiles, KeysAreOfManyKinds) {
  const auto new_key = [](const char* type) {
    return TlsHandle<EVP_PKEY>(EVP_PKEY_Q_keygen(nullptr, nullptr, type));
  };
  std::vector<TlsHandle<EVP_PKEY>> keys;
  keys.push_back(TlsHandle<EVP_PKEY>(EVP_RSA_gen(2048)));
  keys.push_back(TlsHandle<EVP_PKEY>(EVP_EC_gen("P-384")));
  keys.push_back(TlsHandle<EVP_PKEY>(EVP_EC_gen("P-521")));
  keys.push_back(new_key("ED25519"));
  for (TlsHandle<EVP_PKEY>& key : keys) {
    const bool is_old = EVP_PKEY_get_base_id(key.get()) != EVP_PKEY_ED25519;
    const Identity one = Make(For("DNS:a"), &Root(), std::move(key));
    EXPECT_BELIEVED(Visit(one, Root().pem(), "a"));  // PKCS#8
    if (!is_old) continue;
    // PKCS#1 or SEC1, as "openssl genrsa -traditional" and "openssl ecparam -genkey" have them.
    const std::string old = ToPem([&](BIO* bio) {
      return PEM_write_bio_PrivateKey_traditional(bio, one.key.get(), nullptr, nullptr, 0, nullptr,
                                                  nullptr);
    });
    EXPECT_BELIEVED(Meet({"", "", Root().pem()},
                         {one.pem(),
                          "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n"
                          "-----END EC PARAMETERS-----\n" +
                              old,
                          ""},
                         "a"));
  }
}

}  // namespace
}  // namespace lockstep::edge
