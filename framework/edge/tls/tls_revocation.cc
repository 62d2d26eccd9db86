#include "framework/edge/tls/tls_revocation.h"

#include <openssl/err.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "framework/edge/tls/tls_handles.h"

namespace lockstep::edge {

RevokedCertificates::~RevokedCertificates() {
  for (X509_CRL* const list : lists_) X509_CRL_free(list);
}

absl::StatusOr<std::unique_ptr<const RevokedCertificates>> RevokedCertificates::Parse(
    const std::string& text) {
  std::unique_ptr<RevokedCertificates> revoked(new RevokedCertificates);
  const TlsHandle<BIO> bio = ReadingBio(text);
  if (absl::StrContains(text, "-----BEGIN ")) {
    while (X509_CRL* const list = PEM_read_bio_X509_CRL(bio.get(), nullptr, &NoPassword, nullptr)) {
      revoked->lists_.push_back(list);
    }
    const unsigned long error = ERR_peek_last_error();
    const bool is_end =
        ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
    if (!is_end) revoked->lists_.clear();
  } else if (X509_CRL* const list = d2i_X509_CRL_bio(bio.get(), nullptr)) {
    revoked->lists_.push_back(list);
  }
  ERR_clear_error();
  if (revoked->lists_.empty()) {
    return absl::InvalidArgumentError(
        "the list of revoked certificates is damaged, or none: it has to be in PEM form "
        "(-----BEGIN X509 CRL-----) or DER form");
  }
  return std::unique_ptr<const RevokedCertificates>(std::move(revoked));
}

bool RevokedCertificates::Has(X509* certificate) const {
  return std::any_of(lists_.begin(), lists_.end(), [&](X509_CRL* list) {
    X509_REVOKED* entry = nullptr;
    // (2: it was on hold, and is good again.)
    return X509_CRL_get0_by_cert(list, &entry, certificate) == 1;
  });
}

}  // namespace lockstep::edge
