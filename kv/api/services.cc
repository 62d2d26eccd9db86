#include "kv/api/services.h"

namespace lockstep::kv {

Services::Services(replica::GroupClient& group, runtime::Environment& environment,
                   ClusterId cluster, const ServiceOptions& options)
    : caller_(group, environment, cluster, options),
      space_(caller_, options),
      user_quota_(caller_, options.user_space_max),
      gate_(caller_, options, &space_),
      kv_(caller_, space_, user_quota_, options),
      maintenance_(caller_, space_, options),
      cluster_(caller_, options),
      lease_(caller_, space_, options),
      auth_(caller_, options),
      watch_(caller_, cluster, options),
      line_(caller_, user_quota_, lease_, watch_.hub()),
      lock_(caller_, line_),
      election_(line_) {
  kv_.AddTo(gate_);
  maintenance_.AddTo(gate_);
  cluster_.AddTo(gate_);
  lease_.AddTo(gate_);
  auth_.AddTo(gate_);
  watch_.AddTo(gate_);
  lock_.AddTo(gate_);
  election_.AddTo(gate_);
}

size_t Services::watches() {
  size_t sum = watch_.hub().watches();
  for (const auto& [thread, report] : thread_reports_) sum += report.watches;
  return sum;
}

size_t Services::unsynced_watches() {
  size_t sum = watch_.hub().unsynced_watches();
  for (const auto& [thread, report] : thread_reports_) sum += report.unsynced_watches;
  return sum;
}

}  // namespace lockstep::kv
