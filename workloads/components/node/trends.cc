// The forecast of a full disk or quota, over days, against a use whose future is known.
#include <cstdint>
#include <string>

#include "framework/base/early_warning.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class TrendTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(3, [this] {
      trend_ = {};
      RiseAndFall();
      Rest();
      Fill();
    });
    Steps(6, [this] { FillBesideTemporaryFiles(); });
  }

 private:
  static constexpr Duration kMinute = Seconds(60);
  static constexpr Duration kHour = 60 * kMinute;
  static constexpr Duration kPause = base::kExaminationPause;
  static constexpr uint64_t kLimit = uint64_t{1} << 40;

  base::Forecast NoteLeft(uint64_t room) {
    now_ = now_ + kPause;
    return trend_.Note(now_, kLimit - room, kLimit);
  }

  // As between compactions. Only the first rise looks like growth.
  void RiseAndFall() {
    const int64_t period = Between(10, 100);
    const Duration settled = period * kPause + 6 * kHour;
    Given(Text("a period of ", period, " samples"));
    for (int64_t sample = 0; sample * kPause < settled + 2 * kHour; ++sample) {
      const base::Forecast forecast =
          NoteLeft(kLimit / 100 * static_cast<uint64_t>(period - sample % period));
      Expect("a use that falls again is no growth", sample * kPause < settled || !forecast.is_soon);
    }
  }

  // After a day, the earlier peaks must hide no growth.
  void Rest() {
    for (int64_t sample = 0; sample * kPause < 25 * kHour; ++sample)
      Equal("the forecast for an empty disk", NoteLeft(kLimit).clause, "");
  }

  void Fill() {
    const Duration length = Between(10, 900) * kPause + kMinute;
    const uint64_t bytes_per_minute = kLimit / static_cast<uint64_t>(length / kMinute);
    Given(Text("full after ", length / kMinute, " minutes"));
    base::Forecast forecast;
    for (Duration left = length; left > Duration(0); left -= kPause) {
      forecast = NoteLeft(bytes_per_minute * static_cast<uint64_t>(left / kMinute));
      Expect("a warning comes at most a day ahead", !forecast.is_soon || left <= 25 * kHour);
      for (const Duration span : {10 * kMinute, kHour, 6 * kHour}) {
        const bool is_due = length - left >= span && left < 4 * span - kMinute;
        Expect("steady growth brings a warning", forecast.is_soon || !is_due);
      }
    }
    Contains("the last forecast", forecast.clause, "in about a minute");
  }

  // Such a file takes as much as half an hour's growth, and is gone at the next sample.
  void FillBesideTemporaryFiles() {
    trend_ = {};
    const int64_t minutes = Between(150, 220);
    const int64_t period = Between(3, 5);
    const uint64_t bytes_per_minute = kLimit / static_cast<uint64_t>(minutes);
    Given(Text("full after ", minutes, " minutes, with a file in one of ", period, " samples"));
    int64_t sample = 0;
    for (int64_t left = minutes; left > 30; left -= kPause / kMinute) {
      const int64_t room = left - (++sample % period == 0 ? 30 : 0);
      const base::Forecast forecast = NoteLeft(bytes_per_minute * static_cast<uint64_t>(room));
      Expect("temporary files hide no growth", forecast.is_soon || minutes - left < 60);
    }
  }

  base::Trend trend_;
  MonoTime now_;
};

}  // namespace

void TryTrends(const Setup& setup) { TrendTrial(setup).Run(); }

}  // namespace lockstep::components
