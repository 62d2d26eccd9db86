#include "framework/edge/tls/tls_verify.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "framework/base/check.h"
#include "framework/edge/tls/tls_handles.h"

namespace lockstep::edge {
namespace {

bool IsAddress(const std::string& host) {
  const TlsHandle<ASN1_OCTET_STRING> address(a2i_IPADDRESS(host.c_str()));
  ERR_clear_error();
  return address != nullptr;
}

// "*.b.c" of "a.b.c"; "" if there is none. OpenSSL takes no wildcard for a name of two labels
// ("*.local"), nor for one with an underscore ("etcd_1.b.c"); but the pattern itself is a name that
// it finds.
std::string PatternOf(const std::string& host) {
  const size_t dot = host.find('.');
  return dot == std::string::npos || dot == 0 ? "" : "*" + host.substr(dot);
}

bool HasHost(X509* certificate, const std::string& host) {
  return X509_check_host(certificate, host.data(), host.size(), 0, nullptr) == 1;
}

// A renewed authority has its key, and so its key's name, and another serial number.
int IsIssuer(X509_STORE_CTX*, X509* subject, X509* issuer) {
  const int verdict = X509_check_issued(issuer, subject);
  if (verdict == X509_V_OK) return 1;
  const bool same_key =
      X509_get0_authority_key_id(subject) != nullptr && X509_get0_subject_key_id(issuer) != nullptr;
  return verdict == X509_V_ERR_AKID_ISSUER_SERIAL_MISMATCH && same_key ? 1 : 0;
}

}  // namespace

void BelieveWhatIsListed(X509_STORE* store) {
  CHECK_EQ(X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN), 1);
  X509_STORE_set_check_issued(store, &IsIssuer);
}

int ForgivePurpose(int is_good, X509_STORE_CTX* chain) {
  const bool is_purpose = X509_STORE_CTX_get_error(chain) == X509_V_ERR_INVALID_PURPOSE;
  if (is_good == 1 || !is_purpose) return is_good;
  X509* const certificate = X509_STORE_CTX_get_current_cert(chain);
  const auto* const ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const uint32_t wanted = SSL_is_server(ssl) != 0 ? XKU_SSL_CLIENT : XKU_SSL_SERVER;
  const bool may_be = (X509_get_extended_key_usage(certificate) & (XKU_ANYEKU | wanted)) != 0;
  const bool is_leaf = X509_STORE_CTX_get_error_depth(chain) == 0;
  if (!may_be || (!is_leaf && X509_check_ca(certificate) != 1)) return 0;
  X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;
}

void ExpectServer(SSL* ssl, std::string host) {
  X509_VERIFY_PARAM* const checks = SSL_get0_param(ssl);
  if (IsAddress(host)) {
    CHECK_EQ(X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str()), 1);
    return;
  }
  // As resolvers take it, to be searched for nowhere else; certificates have none.
  if (host.size() > 1 && host.back() == '.') host.pop_back();
  CHECK_EQ(SSL_set_tlsext_host_name(ssl, host.c_str()), 1);
  CHECK_EQ(X509_VERIFY_PARAM_set1_host(checks, host.data(), host.size()), 1);
  const std::string pattern = PatternOf(host);
  if (pattern.empty()) return;
  CHECK_EQ(X509_VERIFY_PARAM_add1_host(checks, pattern.data(), pattern.size()), 1);
}

bool IsNamed(X509* certificate, const std::string& name) {
  if (CommonName(certificate) == name) return true;
  if (IsAddress(name)) return X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
  const std::string pattern = PatternOf(name);
  return HasHost(certificate, name) || (!pattern.empty() && HasHost(certificate, pattern));
}

// With all its bytes: somebody called "root\0.example.org" is not root. Of several names the last
// counts, as for Go.
std::string CommonName(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  int last = -1;
  for (int next = last; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) {
    last = next;
  }
  if (last < 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
  if (size < 0) {
    ERR_clear_error();
    return "";
  }
  std::string name(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return name;
}

}  // namespace lockstep::edge
