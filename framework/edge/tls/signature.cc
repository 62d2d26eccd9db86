#include "framework/edge/tls/signature.h"

#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/edge/tls/tls_handles.h"

namespace lockstep::edge {
namespace {

constexpr std::array kMethods = {"HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "PS256",
                                 "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"};

struct FreeSignatureParts final {
  void operator()(EVP_MD_CTX* p) const { EVP_MD_CTX_free(p); }
  void operator()(ECDSA_SIG* p) const { ECDSA_SIG_free(p); }
};
template <typename T>
using Part = std::unique_ptr<T, FreeSignatureParts>;

// Of a key or of a certificate.
TlsHandle<EVP_PKEY> ReadPublicKey(const std::string& pem) {
  TlsHandle<EVP_PKEY> key(
      PEM_read_bio_PUBKEY(ReadingBio(pem).get(), nullptr, &NoPassword, nullptr));
  if (key != nullptr) return key;
  const TlsHandle<X509> certificate = ReadCertificate(ReadingBio(pem).get());
  return TlsHandle<EVP_PKEY>(certificate == nullptr ? nullptr : X509_get_pubkey(certificate.get()));
}

const unsigned char* BytesOf(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Null for EdDSA, which has its own.
const EVP_MD* DigestOf(const std::string& method) {
  if (method == "EdDSA") return nullptr;
  if (method.ends_with("256")) return EVP_sha256();
  return method.ends_with("384") ? EVP_sha384() : EVP_sha512();
}

bool SetPadding(EVP_PKEY_CTX* context, const std::string& method, int salt_length) {
  if (method[0] != 'P') return true;
  return EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
         EVP_PKEY_CTX_set_rsa_pss_saltlen(context, salt_length) == 1;
}

// OpenSSL has both numbers of an ES signature in DER, tokens have them one behind the other.
std::string FromDer(const std::string& der, size_t half) {
  const unsigned char* at = BytesOf(der);
  const Part<ECDSA_SIG> numbers(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  CHECK(numbers != nullptr);
  std::string plain(2 * half, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(plain.data());
  const int bytes = static_cast<int>(half);
  CHECK_EQ(BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), out, bytes), bytes);
  CHECK_EQ(BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), out + half, bytes), bytes);
  return plain;
}

std::string ToDer(std::string_view plain, size_t half) {
  if (plain.size() != 2 * half) return "";
  const Part<ECDSA_SIG> numbers(ECDSA_SIG_new());
  const int bytes = static_cast<int>(half);
  CHECK_EQ(ECDSA_SIG_set0(numbers.get(), BN_bin2bn(BytesOf(plain), bytes, nullptr),
                          BN_bin2bn(BytesOf(plain) + half, bytes, nullptr)),
           1);
  unsigned char* der = nullptr;
  const int size = i2d_ECDSA_SIG(numbers.get(), &der);
  CHECK(size > 0);
  std::string out(reinterpret_cast<char*>(der), static_cast<size_t>(size));
  OPENSSL_free(der);
  return out;
}

}  // namespace

SignatureKey::~SignatureKey() { EVP_PKEY_free(key_); }

absl::StatusOr<std::unique_ptr<SignatureKey>> SignatureKey::Make(std::string_view method,
                                                                 const std::string& public_key,
                                                                 const std::string& private_key) {
  if (std::find(kMethods.begin(), kMethods.end(), method) == kMethods.end()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "'", absl::string_view(method.data(), method.size()), "' is no method to sign tokens"));
  }
  InitCrypto();
  std::unique_ptr<SignatureKey> key(new SignatureKey);
  key->method_ = std::string(method);
  RETURN_IF_ERROR(key->Load(public_key, private_key));
  return key;
}

absl::Status SignatureKey::Load(const std::string& public_key, const std::string& private_key) {
  if (method_[0] == 'H') {
    if (private_key.empty()) return absl::InvalidArgumentError("there is no secret");
    secret_ = private_key;
    can_sign_ = true;
    return absl::OkStatus();
  }
  if (private_key.empty() && public_key.empty()) {
    return absl::InvalidArgumentError("there is neither a private nor a public key");
  }
  if (!private_key.empty()) {
    key_ = ReadPrivateKey(ReadingBio(private_key).get()).release();
    if (key_ == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat("the private key: ", TakeTlsError()));
    }
    can_sign_ = true;
  }
  if (!public_key.empty()) {
    TlsHandle<EVP_PKEY> other = ReadPublicKey(public_key);
    if (other == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat("the public key: ", TakeTlsError()));
    }
    if (key_ == nullptr) {
      key_ = other.release();
    } else if (EVP_PKEY_eq(key_, other.get()) != 1) {
      return absl::InvalidArgumentError("the keys do not belong together");
    }
  }
  if (!IsOfItsMethod()) {
    return absl::InvalidArgumentError(absl::StrCat("the key is none for ", method_));
  }
  // (Digest and salt have to fit into a signature, which is as long as the key.)
  std::string signature;
  if (!can_sign_ || SignWithKey("", &signature)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the key of ", EVP_PKEY_get_bits(key_),
                                                 " bits cannot sign with ", method_, ": ",
                                                 TakeTlsError(), ". Take one of 2048 bits"));
}

size_t SignatureKey::half_bytes() const {
  if (method_ == "ES256") return 32;
  return method_ == "ES384" ? 48 : 66;
}

bool SignatureKey::IsOfItsMethod() const {
  const int kind = EVP_PKEY_get_base_id(key_);
  if (method_ == "EdDSA") return kind == EVP_PKEY_ED25519;
  if (!is_elliptic()) return kind == EVP_PKEY_RSA;
  return kind == EVP_PKEY_EC &&
         static_cast<size_t>(EVP_PKEY_get_bits(key_) + 7) / 8 == half_bytes();
}

std::string SignatureKey::Sign(std::string_view bytes) const {
  CHECK(can_sign_);
  if (key_ == nullptr) {
    std::string mac(EVP_MAX_MD_SIZE, '\0');
    unsigned int size = 0;
    CHECK(HMAC(DigestOf(method_), secret_.data(), static_cast<int>(secret_.size()), BytesOf(bytes),
               bytes.size(), reinterpret_cast<unsigned char*>(mac.data()), &size) != nullptr);
    mac.resize(size);
    return mac;
  }
  std::string signature;
  CHECK(SignWithKey(bytes, &signature)) << TakeTlsError();
  return is_elliptic() ? FromDer(signature, half_bytes()) : signature;
}

bool SignatureKey::SignWithKey(std::string_view bytes, std::string* signature) const {
  const Part<EVP_MD_CTX> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  CHECK_EQ(EVP_DigestSignInit(context.get(), &options, DigestOf(method_), nullptr, key_), 1);
  CHECK(SetPadding(options, method_, RSA_PSS_SALTLEN_DIGEST));
  size_t size = static_cast<size_t>(EVP_PKEY_get_size(key_));
  signature->resize(size);
  const int signed_well =
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature->data()), &size,
                     BytesOf(bytes), bytes.size());
  signature->resize(size);
  return signed_well == 1;
}

bool SignatureKey::Verify(std::string_view bytes, std::string_view signature) const {
  if (key_ == nullptr) return AreEqualSecrets(Sign(bytes), signature);
  const std::string expected =
      is_elliptic() ? ToDer(signature, half_bytes()) : std::string(signature);
  const Part<EVP_MD_CTX> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  CHECK_EQ(EVP_DigestVerifyInit(context.get(), &options, DigestOf(method_), nullptr, key_), 1);
  CHECK(SetPadding(options, method_, RSA_PSS_SALTLEN_AUTO));
  const bool is_good = EVP_DigestVerify(context.get(), BytesOf(expected), expected.size(),
                                        BytesOf(bytes), bytes.size()) == 1;
  if (!is_good) static_cast<void>(TakeTlsError());
  return is_good;
}

}  // namespace lockstep::edge
