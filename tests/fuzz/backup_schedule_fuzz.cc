// Schedules, file names in a target, S3's XML, credentials, URLs and proxy settings.
#include <cstdint>
#include <string>

#include "framework/backups/archive.h"
#include "framework/backups/period_units.h"
#include "framework/backups/s3/key_sources.h"
#include "framework/backups/s3/xml.h"
#include "framework/backups/schedule.h"
#include "framework/base/check.h"
#include "framework/edge/http/proxy.h"
#include "server/backups/s3_settings.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace backups = lockstep::backups;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto schedule = backups::ParseSchedule("name", backups::WithPeriodsInHours(text));
      schedule.ok()) {
    CHECK(schedule->keep > 0 && schedule->target.find('/') == std::string::npos);
    const lockstep::WallTime start = lockstep::WallTime() + schedule->offset;
    CHECK(schedule->IsDue(start, start + schedule->every));
  }
  if (const auto name = backups::BackupName::Parse(text))
    CHECK(name->time.ns >= 0 && text.ends_with(".backup"));
  for (const std::string_view object : backups::XmlElements(text, "Contents")) {
    CHECK(backups::XmlText(object, "Key").size() <= object.size());
  }
  const backups::S3Keys keys = lockstep::server::ParseS3Credentials(text, "default");
  CHECK(keys.access_key.find('\n') == std::string::npos);
  if (const auto issued = backups::ParseIssuedKeys({200, {}, text}, {}); issued.ok())
    CHECK(issued->keys.IsUsable() && issued->lifetime.count() > 0);
  namespace edge = lockstep::edge;
  const auto url = edge::ParseHttpUrl("http://" + text);
  if (url) CHECK(edge::ParseHttpUrl("http://" + url->authority() + url->target).has_value());
  for (const edge::ProxySettings& settings : {edge::ProxySettings{text}, {"proxy", "", text}}) {
    if (const auto proxy =
            edge::ChooseProxy(settings, url.value_or(edge::HttpUrl{false, "a", "80"}))
                .value_or(std::nullopt))
      CHECK((proxy->address + proxy->authorization).find_first_of("\r\n") == std::string::npos);
  }
  return 0;
}
