#include "framework/edge/tls/md5.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <memory>

#include "framework/base/check.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::edge {

std::optional<std::string> Md5(Fiber& fiber, std::string_view bytes) {
  constexpr size_t kMd5Bytes = 16;
  constexpr size_t kMd5SliceBytes = size_t{256} << 10;
  InitCrypto();
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(),
                                                                   EVP_MD_CTX_free);
  CHECK(context != nullptr);
  if (EVP_DigestInit_ex(context.get(), EVP_md5(), nullptr) != 1) {
    ERR_clear_error();
    return std::nullopt;
  }
  for (size_t at = 0; at < bytes.size(); at += kMd5SliceBytes) {
    if (at > 0) fiber.Yield();
    const std::string_view slice = bytes.substr(at, kMd5SliceBytes);
    CHECK_EQ(EVP_DigestUpdate(context.get(), slice.data(), slice.size()), 1);
  }
  std::string digest(kMd5Bytes, '\0');
  CHECK_EQ(
      EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr),
      1);
  return digest;
}

}  // namespace lockstep::edge
