#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_DIGEST_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_DIGEST_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace lockstep::edge {

inline constexpr size_t kSha256Bytes = 32;

// SHA-256, as 32 bytes.
std::string Sha256(std::string_view bytes);
// SHA-1, as 20 bytes: for protocols that ask for it, and not to be relied on.
std::string Sha1(std::string_view bytes);

// The same of bytes that come one after the other.
class RunningSha256 final {
 public:
  RunningSha256();
  RunningSha256(const RunningSha256&) = delete;
  RunningSha256& operator=(const RunningSha256&) = delete;
  ~RunningSha256();

  void Add(std::string_view bytes);
  // At most once, in the end.
  std::string Finish();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};
// Before anything else of OpenSSL: a configuration file of the machine must not change what a node
// does.
void InitCrypto();

// HMAC with SHA-256, as 32 bytes: nobody makes it without the key.
std::string HmacSha256(std::string_view key, std::string_view bytes);

// Whether two secrets are equal. How long that takes says nothing about where they differ.
bool AreEqualSecrets(std::string_view a, std::string_view b);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_DIGEST_H_
