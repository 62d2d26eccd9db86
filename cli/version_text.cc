#include <string>

#include "absl/strings/str_cat.h"
#include "cli/command.h"
#include "kv/api/kv_service.h"

namespace lockstep::cli {

std::string VersionText() {
  return absl::StrCat("lockstep ", LOCKSTEP_VERSION, "\nAPI: etcd v3, as of ",
                      kv::KvService::Options().version);
}

}  // namespace lockstep::cli
