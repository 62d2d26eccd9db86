// S3Server: S3's HTTP interface to a simulated target, so that nodes run their real S3 client.
#ifndef LOCKSTEP_SIM_BACKUPS_S3_SERVER_H_
#define LOCKSTEP_SIM_BACKUPS_S3_SERVER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/backups/target.h"
#include "framework/edge/http/http_types.h"
#include "framework/runtime/environment.h"
#include "sim/backups/backup_bucket.h"

namespace lockstep::sim {

// Sends a space each second before the body, as a slow CompleteMultipartUpload does.
edge::HttpResponse AfterWhiteSpace(edge::HttpResponse response, int seconds);

// A client of the S3Server at `address`, with fixed keys or else with a web identity. Suspends.
std::unique_ptr<backups::Target> ConnectToS3(Fiber& fiber, runtime::Environment& environment,
                                             const runtime::Address& address, bool renews_keys);

// Serves one bucket, named by the Host header. It checks no signature: e2e_backup_s3 does that with
// a real server. The bucket has Object Lock. While it has faults, the server also throttles.
//
// It is STS too, with a wrong clock. Its keys last for two seconds, and a fault ends them earlier.
class S3Server final : public edge::HttpHandler {
 public:
  // Borrows the bucket. A listing has at most `page_keys` keys.
  S3Server(BackupBucket& bucket, uint64_t owner, size_t page_keys)
      : bucket_(bucket), target_(bucket.Connect(owner)), page_keys_(page_keys) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override;

 private:
  using Response = absl::StatusOr<edge::HttpResponse>;
  struct Multipart final {
    std::string key;
    std::map<std::string, std::string> parts{};  // by ETag
  };

  bool DrawFault(uint64_t rarity) { return bucket_.random.Below(rarity) < bucket_.fault_percent; }
  std::optional<edge::HttpResponse> DrawRefusal(MonoTime now);
  bool HasExpiredKeys(MonoTime now, const edge::HttpRequest& request);
  Response Route(Fiber& fiber, const edge::HttpRequest& request);
  Response PutObject(Fiber& fiber, const std::string& key, const std::string& bytes);
  Response GetObject(Fiber& fiber, const std::string& key, const edge::HttpRequest& request);
  Response ListObjects(Fiber& fiber, const edge::HttpRequest& request);
  Response ListUploads() const;
  Response ContinueUpload(Fiber& fiber, const std::string& id, const edge::HttpRequest& request);

  BackupBucket& bucket_;
  const std::unique_ptr<backups::Target> target_;
  const size_t page_keys_;
  std::map<std::string, Multipart> uploads_;  // by id
  uint64_t last_id_ = 0;
  MonoTime throttles_until_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_S3_SERVER_H_
