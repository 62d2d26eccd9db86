#include "workloads/components/edge/certificates.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <string>

#include "absl/functional/function_ref.h"
#include "framework/edge/tls/tls_handles.h"

namespace lockstep::components {
namespace {

using edge::TlsHandle;

std::string WrittenBy(absl::FunctionRef<int(BIO*)> write) {
  const TlsHandle<BIO> bio(BIO_new(BIO_s_mem()));
  CHECK_EQ(write(bio.get()), 1);
  char* text = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(bio.get(), &text));
  return {text, size};
}

TlsHandle<EVP_PKEY> SigningKeyOf(const edge::TlsIssuer& issuer) {
  return edge::ReadPrivateKey(edge::ReadingBio(issuer.private_key()).get());
}

}  // namespace

KeyPair MakeKeyPair(const std::string& kind) {
  const TlsHandle<EVP_PKEY> key(
      kind == "RSA"       ? EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{1024})
      : kind == "ED25519" ? EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519")
                          : EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", kind.c_str()));
  return {WrittenBy([&](BIO* bio) { return PEM_write_bio_PUBKEY(bio, key.get()); }),
          WrittenBy([&](BIO* bio) {
            return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
          })};
}

std::string WithUsage(const std::string& certificate, const std::string& usage,
                      const edge::TlsIssuer& issuer) {
  const TlsHandle<X509> own = edge::ReadCertificate(edge::ReadingBio(certificate).get());
  X509_EXTENSION_free(
      X509_delete_ext(own.get(), X509_get_ext_by_NID(own.get(), NID_ext_key_usage, -1)));
  const TlsHandle<X509_EXTENSION> extension(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, usage.c_str()));
  X509_add_ext(own.get(), extension.get(), -1);
  CHECK_GT(X509_sign(own.get(), SigningKeyOf(issuer).get(), EVP_sha256()), 0);
  return WrittenBy([&](BIO* bio) { return PEM_write_bio_X509(bio, own.get()); });
}

std::string RevocationListOf(const std::string& certificate, const edge::TlsIssuer& issuer,
                             bool is_der) {
  const TlsHandle<X509> revoked = edge::ReadCertificate(edge::ReadingBio(certificate).get());
  const TlsHandle<X509_CRL> list(X509_CRL_new());
  X509_CRL_set_issuer_name(list.get(), X509_get_issuer_name(revoked.get()));
  X509_CRL_set1_lastUpdate(list.get(), X509_get0_notBefore(revoked.get()));
  X509_REVOKED* const entry = X509_REVOKED_new();
  X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked.get()));
  X509_REVOKED_set_revocationDate(entry, X509_getm_notBefore(revoked.get()));
  X509_CRL_add0_revoked(list.get(), entry);
  CHECK_GT(X509_CRL_sign(list.get(), SigningKeyOf(issuer).get(), EVP_sha256()), 0);
  return WrittenBy([&](BIO* bio) {
    return is_der ? i2d_X509_CRL_bio(bio, list.get()) : PEM_write_bio_X509_CRL(bio, list.get());
  });
}

}  // namespace lockstep::components
