#include "server/process/client_refusals.h"

#include <functional>
#include <tuple>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/node/node_options.h"
#include "lockstep/module.h"
#include "net/loop.h"
#include "server/restart/host_rehearsal.h"

namespace lockstep::server {
namespace {

constexpr int kLastingRefusalsMin = 5;
constexpr Duration kLastingRefusalsTime = Seconds(10);
// gRPC clients wait up to two minutes between attempts.
constexpr Duration kRefusalGapMax = Seconds(150);
// How long a change of the files is suspected, and a stranger is remembered.
constexpr Duration kRefusalMemory = Seconds(3600);
constexpr size_t kRefusedHostsMin = 3;
constexpr size_t kRefusalSeriesMax = 1024;

// A client that shows no certificate is a probe or a scanner, and a revoked one is meant to fail.
bool IsAboutClientCertificate(const std::string& reason) {
  return absl::StrContains(reason, "the certificate of the other side is refused");
}

bool IsAboutOwnCertificate(const std::string& reason) {
  return absl::StrContains(reason, "alert") &&
         (absl::StrContains(reason, "unknown ca") || absl::StrContains(reason, "certificate"));
}

std::string TextOfField(absl::Span<const runtime::TraceField> fields, std::string_view key) {
  for (const runtime::TraceField& field : fields) {
    const auto* const text = std::get_if<std::string_view>(&field.value);
    if (field.key == key && text != nullptr) return std::string(*text);
  }
  return "";
}

class RefusalCheck final : public Module {
 public:
  RefusalCheck(const ModuleHost& /*host*/, const ClientRefusals* refusals) : refusals_(*refusals) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber&, std::vector<Condition>& found) {
      if (auto one = refusals_.Examine(net::ReadMonotonicClock())) found.push_back(*std::move(one));
    });
  }

 private:
  const ClientRefusals& refusals_;
};

}  // namespace

void ClientRefusals::Watch::Emit(runtime::TraceLevel level, std::string_view name,
                                 absl::Span<const runtime::TraceField> fields) {
  if (trace_.enabled(level)) trace_.Emit(level, name, fields);
  if (name != "tls.refused") return;
  const std::string listener = TextOfField(fields, "listener");
  if (listener.empty() || refusals_.other_ports_.contains(PortOfAddress(listener))) return;
  refusals_.NoteRefusal(TextOfField(fields, "peer"), TextOfField(fields, "reason"),
                        net::ReadMonotonicClock());
}

void ClientRefusals::AddHealthCheck(replica::NodeOptions& options) {
  if (!options.client_tls) return;
  for (const auto* addresses : {&options.peer_listen, &options.metrics_listen_tls}) {
    for (const runtime::Address& one : *addresses) other_ports_.insert(PortOfAddress(one));
  }
  options.client_tls->load = [this, load = options.client_tls->load](
                                 Fiber& fiber, runtime::Environment& environment) {
    auto files = load(fiber, environment);
    if (files.ok()) NoteFiles(files->certificate_chain, files->trusted, net::ReadMonotonicClock());
    return files;
  };
  AddModule<RefusalCheck>(options, this);
}

bool ClientRefusals::File::Take(const std::string& text, MonoTime now) {
  const std::optional<size_t> before = std::exchange(hash, std::hash<std::string>()(text));
  if (!before || before == hash) return false;
  changed_at = now;
  return true;
}

void ClientRefusals::NoteFiles(const std::string& certificates, const std::string& trusted,
                               MonoTime now) {
  const std::lock_guard lock(mutex_);
  const bool has_new_certificate = certificates_.Take(certificates, now);
  if (!trusted_.Take(trusted, now) && !has_new_certificate) return;
  // This may be the repair.
  for (auto& entry : series_) entry.second.count = 0;
}

void ClientRefusals::NoteRefusal(const std::string& client, const std::string& reason,
                                 MonoTime now) {
  const bool is_of_client = IsAboutClientCertificate(reason);
  if (!is_of_client && !IsAboutOwnCertificate(reason)) return;
  const std::lock_guard lock(mutex_);
  std::erase_if(series_, [&](const auto& one) { return now - one.second.last > kRefusalMemory; });
  const std::pair key(edge::HostOf(client), reason);
  if (series_.size() == kRefusalSeriesMax && !series_.contains(key)) return;
  const std::optional<MonoTime> changed_at = (is_of_client ? trusted_ : certificates_).changed_at;
  const bool follows_change = changed_at && now - *changed_at < kRefusalMemory;
  Series& series = series_.try_emplace(key, Series{follows_change, 0, now, now}).first->second;
  if (now - series.last > kRefusalGapMax) series.count = 0;
  if (series.count++ == 0) series.first = now;
  series.last = now;
}

std::optional<Condition> ClientRefusals::Examine(MonoTime now) const {
  const std::lock_guard lock(mutex_);
  std::set<std::string> hosts;
  const decltype(series_)::value_type* shown = nullptr;
  // OpenSSL looks at the dates only once the chain has led to a trusted CA.
  const auto has_expired = [](const auto& entry) {
    return IsAboutClientCertificate(entry.first.second) &&
           absl::StrContains(entry.first.second, "certificate has expired");
  };
  const auto rank = [&](const auto& of) {
    return std::tuple(of.second.follows_change, has_expired(of), of.second.last);
  };
  for (const auto& entry : series_) {
    const Series& series = entry.second;
    if (series.count < kLastingRefusalsMin || series.last - series.first < kLastingRefusalsTime ||
        now - series.last > kRefusalGapMax)
      continue;
    hosts.insert(entry.first.first);
    if (shown == nullptr || rank(entry) > rank(*shown)) shown = &entry;
  }
  if (shown == nullptr ||
      (!shown->second.follows_change && !has_expired(*shown) && hosts.size() < kRefusedHostsMin))
    return std::nullopt;
  return Condition{
      Condition::Severity::kWarning,
      "clients_refused",
      absl::StrCat(shown->second.follows_change
                       ? "clients keep failing to connect since its TLS files changed"
                   : hosts.size() == 1 ? "a client keeps failing to connect"
                                       : absl::StrCat("clients on ", hosts.size(),
                                                      " hosts keep failing to connect"),
                   ", last from ", shown->first.first, ": ", shown->first.second),
      {{"Check that --trusted-ca-file has the CAs of all applications, that their certificates are "
        "valid, and that they trust --cert-file. Its log has each failure as tls.refused."}}};
}

}  // namespace lockstep::server
