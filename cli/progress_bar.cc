#include "cli/progress_bar.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/table.h"
#include "net/loop.h"

namespace lockstep::cli {
namespace {

constexpr Duration kRedrawPause = Milliseconds(200);
constexpr size_t kBarCells = 30;
constexpr char kEraseLine[] = "\r\033[K";

}  // namespace

ProgressBar::ProgressBar(std::string verb, std::string noun)
    : verb_(std::move(verb)),
      noun_(std::move(noun)),
      visible_(isatty(STDERR_FILENO) != 0),
      started_(net::ReadMonotonicClock()),
      drawn_at_(started_) {}

bool ProgressBar::IsDue() const {
  return visible_ && net::ReadMonotonicClock() - drawn_at_ >= kRedrawPause;
}

void ProgressBar::Show(uint64_t done, int percent) {
  if (IsDue()) Draw(absl::StrCat(done, " ", noun_), percent);
}

void ProgressBar::ShowBytes(uint64_t done, uint64_t total) {
  if (!visible_ || (is_drawn_ && !IsDue())) return;
  const auto bytes = static_cast<int64_t>(done);
  std::string amount = FormatBytes(bytes);
  const int64_t elapsed_ms = (net::ReadMonotonicClock() - started_) / Milliseconds(1);
  if (elapsed_ms >= 1000)
    absl::StrAppend(&amount, " at ", FormatBytes(bytes * 1000 / elapsed_ms), "/s");
  Draw(amount, total == 0 ? -1 : static_cast<int>(done * 100 / total));
}

void ProgressBar::Draw(const std::string& amount, int percent) {
  drawn_at_ = net::ReadMonotonicClock();
  is_drawn_ = true;
  std::string line = verb_ + " " + amount;
  if (percent >= 0) {
    percent = std::min(percent, 100);
    const size_t filled = static_cast<size_t>(percent) * kBarCells / 100;
    absl::StrAppend(&line, "  [", std::string(filled, '#'), std::string(kBarCells - filled, '.'),
                    "] ", percent, " %");
  }
  // A line that wraps could not be erased.
  winsize window{};
  if (ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0 &&
      line.size() >= window.ws_col)
    line.resize(window.ws_col - 1U);
  std::fputs((kEraseLine + line).c_str(), stderr);
}

void ProgressBar::Clear() {
  if (std::exchange(is_drawn_, false)) std::fputs(kEraseLine, stderr);
}

}  // namespace lockstep::cli
