#include "framework/edge/tls/tls_expiry.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace lockstep::edge {

WallTime ValidUntil(const X509* certificate) {
  const std::unique_ptr<ASN1_TIME, void (*)(ASN1_TIME*)> epoch(ASN1_TIME_set(nullptr, 0),
                                                               &ASN1_TIME_free);
  int days = 0;
  int seconds = 0;
  if (ASN1_TIME_diff(&days, &seconds, epoch.get(), X509_get0_notAfter(certificate)) != 1) return {};
  constexpr int64_t kSecondsPerDay = 86'400;
  // The year 2262 is as far as nanoseconds reach.
  constexpr int64_t kSecondsMax = 9'000'000'000;
  const int64_t at = std::min(days * kSecondsPerDay + seconds, kSecondsMax);
  return WallTime{at * 1'000'000'000};
}

std::optional<WallTime> AuthorityValidUntil(const TlsCredentials& credentials) {
  std::optional<WallTime> earliest;
  const auto need = [&](WallTime until) { earliest = std::min(earliest.value_or(until), until); };
  const TlsHandle<BIO> chain = ReadingBio(credentials.certificate_chain);
  TlsHandle<X509> top = ReadCertificate(chain.get());
  while (TlsHandle<X509> next = ReadCertificate(chain.get())) {
    top = std::move(next);
    need(ValidUntil(top.get()));
  }
  std::optional<std::pair<bool, WallTime>> best;  // whether it has signed the chain, and its end
  const TlsHandle<BIO> trusted = ReadingBio(credentials.trusted);
  while (const TlsHandle<X509> one = ReadCertificate(trusted.get())) {
    const std::pair rank(top != nullptr && X509_check_issued(one.get(), top.get()) == X509_V_OK,
                         ValidUntil(one.get()));
    best = std::max(best.value_or(rank), rank);
  }
  ERR_clear_error();  // the end of a file is an error to OpenSSL
  if (best) need(best->second);
  return earliest;
}

}  // namespace lockstep::edge
