#include "framework/edge/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_expiry.h"
#include "framework/edge/tls/tls_handles.h"
#include "framework/edge/tls/tls_revocation.h"
#include "framework/edge/tls/tls_verify.h"

namespace lockstep::edge {
namespace {

// A text that ends between two certificates is complete; anything else is damaged.
bool EndedCleanly() {
  const unsigned long error = ERR_peek_last_error();
  ERR_clear_error();
  return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}

// As editors of other systems save it, so that lines begin where OpenSSL looks for them.
// INVALID_ARGUMENT: no text.
absl::StatusOr<std::string> PlainText(std::string text, absl::string_view what) {
  if (absl::StartsWith(text, "\xEF\xBB\xBF")) text.erase(0, 3);
  if (text.find('\n') == std::string::npos) std::replace(text.begin(), text.end(), '\r', '\n');
  if (text.find('\0') == std::string::npos) return text;
  const bool is_wide = absl::StartsWith(text, "\xFF\xFE") || absl::StartsWith(text, "\xFE\xFF");
  return absl::InvalidArgumentError(
      absl::StrCat(what, is_wide ? " is saved as UTF-16: save it as plain text (UTF-8)"
                                 : " is not in PEM form but binary, DER it seems: convert it, with "
                                   "openssl x509 -inform der (openssl pkey for a key)"));
}

int NumberOf(TlsVersion version) {
  return version == TlsVersion::k13 ? TLS1_3_VERSION : TLS1_2_VERSION;
}

int ChooseProtocol(SSL*, const unsigned char** out, unsigned char* size,
                   const unsigned char* offered, unsigned offered_bytes, void* ours) {
  const auto& wire = *static_cast<const std::string*>(ours);
  unsigned char* chosen = nullptr;
  const int result =
      SSL_select_next_proto(&chosen, size, reinterpret_cast<const unsigned char*>(wire.data()),
                            static_cast<unsigned>(wire.size()), offered, offered_bytes);
  *out = chosen;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace

std::string TakeTlsError() {
  unsigned long error = ERR_get_error();
  while (const unsigned long later = ERR_get_error()) {
#ifdef SSL_R_RECORD_LAYER_FAILURE
    // OpenSSL 3.2 and later add this general error after the one that names the cause.
    if (later == ERR_PACK(ERR_LIB_SSL, 0, SSL_R_RECORD_LAYER_FAILURE)) continue;
#endif
    error = later;
  }
  if (error == 0) return "no reason given";
  const char* reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : absl::StrCat("error ", error);
}

TlsContext::TlsContext(TlsPolicy policy) : policy_(std::move(policy)) {
  // A configuration file of the machine must not change what a node does.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  handle_ = SSL_CTX_new(TLS_method());
  CHECK(handle_ != nullptr) << TakeTlsError();
}

TlsContext::~TlsContext() { SSL_CTX_free(handle_); }

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Make(
    const TlsCredentials& credentials, TlsPolicy policy) {
  std::shared_ptr<TlsContext> context(new TlsContext(std::move(policy)));
  ERR_clear_error();
  RETURN_IF_ERROR(context->Load(credentials));
  RETURN_IF_ERROR(context->ApplyPolicy());
  return std::shared_ptr<const TlsContext>(std::move(context));
}

absl::Status TlsContext::Load(const TlsCredentials& credentials) {
  if (!credentials.certificate_chain.empty() || !credentials.private_key.empty()) {
    RETURN_IF_ERROR(LoadOwn(credentials));
  }
  if (!credentials.revoked.empty()) {
    ASSIGN_OR_RETURN(revoked_, RevokedCertificates::Parse(credentials.revoked));
  }
  if (!credentials.trusted.empty()) return LoadTrusted(credentials.trusted);
  if (policy_.requires_client_certificate) {
    return absl::InvalidArgumentError(
        "certificates of clients cannot be checked without trusted certificates");
  }
  return absl::OkStatus();
}

absl::Status TlsContext::LoadOwn(const TlsCredentials& credentials) {
  ASSIGN_OR_RETURN(const std::string chain_text,
                   PlainText(credentials.certificate_chain, "the certificate"));
  const TlsHandle<BIO> chain = ReadingBio(chain_text);
  TlsHandle<X509> own = ReadCertificate(chain.get());
  if (own == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat("no certificate in PEM form: ", TakeTlsError()));
  }
  if (SSL_CTX_use_certificate(handle_, own.get()) != 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the certificate cannot be used: ", TakeTlsError(), " (RSA takes 2048 bits or more)"));
  }
  valid_until_ = ValidUntil(own.get());
  while (TlsHandle<X509> next = ReadCertificate(chain.get())) {
    if (SSL_CTX_add1_chain_cert(handle_, next.get()) == 1) continue;
    const std::string reason = TakeTlsError();
    return absl::InvalidArgumentError(absl::StrCat(
        "the certificate of '", CommonName(next.get()), "' behind the own one cannot be used: ",
        reason, " (an authority needs 2048 bits or more, and a signature better than SHA-1)"));
  }
  if (!EndedCleanly()) return absl::InvalidArgumentError("the chain of certificates is damaged");
  ASSIGN_OR_RETURN(const std::string key_text,
                   PlainText(credentials.private_key, "the private key"));
  const TlsHandle<BIO> text = ReadingBio(key_text);
  const TlsHandle<EVP_PKEY> key = ReadPrivateKey(text.get());
  if (key == nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat("no private key in PEM form, or one with a password: ", TakeTlsError()));
  }
  if (SSL_CTX_use_PrivateKey(handle_, key.get()) != 1 || SSL_CTX_check_private_key(handle_) != 1) {
    return absl::InvalidArgumentError(
        absl::StrCat("the private key is not the certificate's: ", TakeTlsError()));
  }
  return absl::OkStatus();
}

absl::Status TlsContext::LoadTrusted(const std::string& trusted) {
  ASSIGN_OR_RETURN(const std::string plain, PlainText(trusted, "the file of trusted certificates"));
  const TlsHandle<BIO> text = ReadingBio(plain);
  X509_STORE* const store = SSL_CTX_get_cert_store(handle_);
  BelieveWhatIsListed(store);
  size_t count = 0;
  while (TlsHandle<X509> next = ReadCertificate(text.get())) {
    CHECK_EQ(X509_STORE_add_cert(store, next.get()), 1);
    const WallTime expiry = ValidUntil(next.get());
    trusted_until_ = std::min(expiry, trusted_until_.value_or(expiry));
    ++count;
  }
  if (!EndedCleanly() || count == 0) {
    return absl::InvalidArgumentError(
        "the trusted certificates are damaged or not in PEM form (-----BEGIN CERTIFICATE-----)");
  }
  return absl::OkStatus();
}

absl::Status TlsContext::ApplyPolicy() {
  SSL_CTX_set_min_proto_version(handle_, NumberOf(policy_.version_min));
  SSL_CTX_set_max_proto_version(handle_, NumberOf(policy_.version_max));
  // Resumed sessions would outlive the certificates and the list of allowed names they began with.
  SSL_CTX_set_session_cache_mode(handle_, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(handle_, 0);
  SSL_CTX_set_options(handle_, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE);
  // An idle connection keeps no buffers.
  SSL_CTX_set_mode(handle_, SSL_MODE_RELEASE_BUFFERS);
  RETURN_IF_ERROR(ApplyCipherSuites());
  for (const std::string& protocol : policy_.protocols) {
    CHECK_LT(protocol.size(), 256u);
    wire_protocols_ += static_cast<char>(protocol.size());
    wire_protocols_ += protocol;
  }
  if (wire_protocols_.empty()) return absl::OkStatus();
  SSL_CTX_set_alpn_protos(handle_, reinterpret_cast<const unsigned char*>(wire_protocols_.data()),
                          static_cast<unsigned>(wire_protocols_.size()));
  SSL_CTX_set_alpn_select_cb(handle_, &ChooseProtocol, &wire_protocols_);
  return absl::OkStatus();
}

absl::Status TlsContext::ApplyCipherSuites() {
  std::vector<std::string> suites_12;
  std::vector<std::string> suites_13;
  for (const std::string& name : policy_.cipher_suites) {
    // OpenSSL calls the suites of TLS 1.3 by IANA's names, those before by its own.
    // (Go also takes two of them without the end.)
    const bool is_cut = absl::EndsWith(name, "_CHACHA20_POLY1305");
    const std::string full_name = is_cut ? name + "_SHA256" : name;
    const char* const standard = OPENSSL_cipher_name(full_name.c_str());
    const bool is_known_by_iana = std::string_view(standard) != "(NONE)";
    const bool is_13 = is_known_by_iana && full_name == standard;
    (is_13 ? suites_13 : suites_12).push_back(is_known_by_iana ? standard : full_name);
    const int taken = is_13 ? SSL_CTX_set_ciphersuites(handle_, full_name.c_str())
                            : SSL_CTX_set_cipher_list(handle_, suites_12.back().c_str());
    if (taken != 1) {
      ERR_clear_error();
      return absl::InvalidArgumentError(absl::StrCat("cipher suite ", name, " is unknown"));
    }
  }
  if (!suites_12.empty()) SSL_CTX_set_cipher_list(handle_, absl::StrJoin(suites_12, ":").c_str());
  if (!suites_13.empty()) SSL_CTX_set_ciphersuites(handle_, absl::StrJoin(suites_13, ":").c_str());
  return absl::OkStatus();
}

}  // namespace lockstep::edge
