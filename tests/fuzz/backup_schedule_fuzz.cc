// Schedules, file names in a target, S3's XML and credentials files.
#include <cstdint>
#include <string>

#include "framework/backups/archive.h"
#include "framework/backups/s3/xml.h"
#include "framework/backups/schedule.h"
#include "framework/base/check.h"
#include "server/backups/s3_settings.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace backups = lockstep::backups;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto schedule = backups::ParseSchedule("name", text); schedule.ok()) {
    CHECK(schedule->keep > 0 && schedule->target.find('/') == std::string::npos);
    const lockstep::WallTime start = lockstep::WallTime() + schedule->offset;
    CHECK(schedule->IsDue(start, start + schedule->every));
  }
  if (const auto name = backups::BackupName::Parse(text))
    CHECK(name->time.ns >= 0 && text.ends_with(".backup"));
  for (const std::string_view object : backups::XmlElements(text, "Contents")) {
    CHECK(backups::XmlText(object, "Key").size() <= object.size());
  }
  backups::S3Config config;
  lockstep::server::ParseS3Credentials(text, "default", config);
  CHECK(config.access_key.find('\n') == std::string::npos);
  return 0;
}
