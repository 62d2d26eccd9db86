// The table of docs/promises.md, which is compiled in.
#ifndef LOCKSTEP_SIM_REPORT_PROMISES_H_
#define LOCKSTEP_SIM_REPORT_PROMISES_H_

#include <string>
#include <string_view>
#include <vector>

namespace lockstep::sim {

struct Promise final {
  std::string text;   // one sentence
  std::string guide;  // the page that makes it, relative to docs/
  std::vector<std::string> oracles;
  std::vector<std::string> marks;  // of its hard cases
};

extern const std::string_view kPromisesPage;

std::vector<Promise> Promises();
// "promise: SENTENCE (docs/PAGE)" and a line break, for the first promise that the oracle judges.
// "a: b" falls back to the oracle "a". Empty for an oracle of the user's.
std::string PromiseLine(std::string_view oracle);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_REPORT_PROMISES_H_
