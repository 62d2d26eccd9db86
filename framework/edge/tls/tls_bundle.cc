#include "framework/edge/tls/tls_bundle.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_handles.h"
#include "framework/edge/tls/tls_verify.h"

namespace lockstep::edge {
namespace {

// A millisecond or two of work.
constexpr size_t kSubjectsPerPause = 32;

template <typename Object>
Object* FromDer(Object* (*decode)(Object**, const unsigned char**, long), const std::string& der) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  return decode(nullptr, &bytes, static_cast<long>(der.size()));
}

// Counts only the fields that are sequences themselves. Empty if there is no such field.
std::string NestedSequence(const std::string& der, int position) {
  ASN1_SEQUENCE_ANY* const fields = FromDer(&d2i_ASN1_SEQUENCE_ANY, der);
  std::string found;
  for (int i = 0; i < sk_ASN1_TYPE_num(fields); ++i) {
    const ASN1_TYPE* const field = sk_ASN1_TYPE_value(fields, i);
    if (ASN1_TYPE_get(field) != V_ASN1_SEQUENCE || position-- != 0) continue;
    found.assign(reinterpret_cast<const char*>(ASN1_STRING_get0_data(field->value.sequence)),
                 static_cast<size_t>(ASN1_STRING_length(field->value.sequence)));
  }
  sk_ASN1_TYPE_pop_free(fields, ASN1_TYPE_free);
  return found;
}

// [RFC 5280 4.1] The subject follows the signature algorithm, the issuer and the validity.
X509_NAME* SubjectOfDer(const std::string& certificate) {
  return FromDer(&d2i_X509_NAME, NestedSequence(NestedSequence(certificate, 0), 3));
}

// Nothing at the end of the text, or at a malformed block.
std::optional<std::string> ReadCertificateDer(BIO* text) {
  unsigned char* bytes = nullptr;
  long size = 0;
  if (PEM_bytes_read_bio(&bytes, &size, nullptr, PEM_STRING_X509, text, &NoPassword, nullptr) != 1)
    return std::nullopt;
  std::string der(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  OPENSSL_free(bytes);
  return der;
}

class LazyBundle final {
 public:
  absl::Status Read(Fiber& fiber, const std::string& pem) {
    const TlsHandle<BIO> text = ReadingBio(pem);
    ERR_clear_error();
    while (std::optional<std::string> der = ReadCertificateDer(text.get())) {
      Name subject(SubjectOfDer(*der), &X509_NAME_free);
      if (subject == nullptr) return Malformed();
      unparsed_.push_back({*std::move(der), std::move(subject)});
      if (unparsed_.size() % kSubjectsPerPause == 0) fiber.SleepFor(Duration(1));
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return Malformed();
    ERR_clear_error();
    return absl::OkStatus();
  }

  bool empty() const { return unparsed_.empty(); }

  // The context calls back into this object, which therefore owns it.
  const TlsContext* Serve(std::shared_ptr<const TlsContext> context) {
    context_ = std::move(context);
    BelieveWhatIsListed(store());
    SSL_CTX_set_cert_verify_callback(context_->handle(), &Verify, this);
    return context_.get();
  }

 private:
  using Name = std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)>;
  struct Unparsed final {
    std::string der;
    Name subject;  // null once the certificate is in the store
  };

  absl::Status Malformed() const {
    ERR_clear_error();
    return absl::InvalidArgumentError(
        absl::StrCat("the trusted certificates are damaged: number ", unparsed_.size() + 1,
                     " is not a certificate in PEM form (-----BEGIN CERTIFICATE-----)"));
  }

  X509_STORE* store() const { return SSL_CTX_get_cert_store(context_->handle()); }

  // OpenSSL searches its store only for the subjects and issuers in a chain.
  static int Verify(X509_STORE_CTX* chain, void* self) {
    auto& bundle = *static_cast<LazyBundle*>(self);
    const STACK_OF(X509)* const shown = X509_STORE_CTX_get0_untrusted(chain);
    ERR_set_mark();
    for (int i = 0; i < sk_X509_num(shown); ++i) {
      bundle.AddWithIssuers(X509_get_subject_name(sk_X509_value(shown, i)));
      bundle.AddWithIssuers(X509_get_issuer_name(sk_X509_value(shown, i)));
    }
    ERR_pop_to_mark();
    return X509_verify_cert(chain) > 0 ? 1 : 0;
  }

  void AddWithIssuers(const X509_NAME* subject) {
    std::vector<TlsHandle<X509>> added;
    Add(subject, added);
    for (size_t i = 0; i < added.size(); ++i) Add(X509_get_issuer_name(added[i].get()), added);
  }

  void Add(const X509_NAME* subject, std::vector<TlsHandle<X509>>& added) {
    for (Unparsed& one : unparsed_) {
      if (one.subject == nullptr || X509_NAME_cmp(one.subject.get(), subject) != 0) continue;
      one.subject.reset();
      TlsHandle<X509> certificate(FromDer(&d2i_X509, one.der));
      // The handshake then fails for an unknown issuer.
      if (certificate == nullptr) continue;
      CHECK_EQ(X509_STORE_add_cert(store(), certificate.get()), 1);
      added.push_back(std::move(certificate));
    }
  }

  std::vector<Unparsed> unparsed_;
  std::shared_ptr<const TlsContext> context_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<const TlsContext>> MakeBundleContext(Fiber& fiber,
                                                                    const std::string& trusted_pem,
                                                                    const TlsPolicy& policy) {
  // First, because it initializes OpenSSL without the machine's configuration.
  ASSIGN_OR_RETURN(std::shared_ptr<const TlsContext> context, TlsContext::Make({}, policy));
  const auto bundle = std::make_shared<LazyBundle>();
  RETURN_IF_ERROR(bundle->Read(fiber, trusted_pem));
  // Make knows the other encodings of a text, and explains those that it refuses.
  if (bundle->empty()) return TlsContext::Make({"", "", trusted_pem}, policy);
  return std::shared_ptr<const TlsContext>(bundle, bundle->Serve(std::move(context)));
}

}  // namespace lockstep::edge
