// ProgressBar: a line on standard error that is redrawn in place. It prints only to a terminal.
#ifndef LOCKSTEP_CLI_PROGRESS_BAR_H_
#define LOCKSTEP_CLI_PROGRESS_BAR_H_

#include <cstdint>
#include <functional>
#include <string>

#include "framework/base/time.h"

namespace lockstep::cli {

class ProgressBar final {
 public:
  // "imported 12000 documents"
  explicit ProgressBar(std::string verb, std::string noun = "documents");
  ProgressBar(const ProgressBar&) = delete;
  ProgressBar& operator=(const ProgressBar&) = delete;
  ~ProgressBar() { Clear(); }

  // `percent` is negative if it is unknown.
  void Show(uint64_t done, int percent);
  // `total` is 0 if it is unknown.
  void ShowBytes(uint64_t done, uint64_t total);
  // Calls ShowBytes. It must not outlive the bar.
  std::function<void(uint64_t, uint64_t)> OnBytes() {
    return std::bind_front(&ProgressBar::ShowBytes, this);
  }
  // Erases the line. Call it before any other output.
  void Clear();
  bool visible() const { return visible_; }

 private:
  bool IsDue() const;
  void Draw(const std::string& amount, int percent);

  const std::string verb_;
  const std::string noun_;
  const bool visible_;
  const MonoTime started_;
  MonoTime drawn_at_;
  bool is_drawn_ = false;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PROGRESS_BAR_H_
