// Reads one input of RunPipeline per line, and prints its results or its error as JSON.
#include <iostream>
#include <string>

#include "docs-memory/bson/json.h"
#include "tests/docs-memory/json.h"
#include "tests/docs-memory/pipelines.h"

namespace lockstep::docs {
namespace {

void AnswerLines() {
  bool claims_indexes = false;
  for (std::string line; std::getline(std::cin, line); claims_indexes = !claims_indexes) {
    const auto results = RunPipeline(Json(line), {}, claims_indexes);
    std::cout << ToText(results.ok() ? *results : Value(results.status().ToString())) << '\n';
  }
}

}  // namespace
}  // namespace lockstep::docs

int main() {
  lockstep::docs::AnswerLines();
  return 0;
}
