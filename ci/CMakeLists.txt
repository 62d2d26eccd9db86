# What CI checks besides the unit tests, as ctest entries. The label "static" needs no build, "sim"
# needs lockstep-sim, "sanitize" builds trees of its own (build-asan, build-tsan beside this one).
find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(LOCKSTEP_SEEDS_FIXED 200 CACHE STRING "Seeds 1..N that every test run simulates")
set(LOCKSTEP_SEEDS_FRESH 100 CACHE STRING "Seeds that no run has simulated before, per test run")

function(lockstep_check name label timeout)
  add_test(NAME ${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
endfunction()

lockstep_check(check_format static 300 ci/check_format.sh)
lockstep_check(check_rules static 300 ${Python3_EXECUTABLE} ci/check_rules.py)
lockstep_check(check_rules_test static 120 ${Python3_EXECUTABLE} ci/check_rules_test.py)
lockstep_check(install_packages_test static 120 ${Python3_EXECUTABLE} ci/install_packages_test.py)
lockstep_check(check_rotation static 300 ci/run_tests_test.py ${PROJECT_BINARY_DIR})
lockstep_check(check_workflows static 600 ci/check_workflows.sh ${PROJECT_BINARY_DIR})
lockstep_check(check_index static 120 ${Python3_EXECUTABLE} ci/check_index.py)
lockstep_check(check_promises static 120 ci/check_promises.py)
lockstep_check(check_api static 300 ci/check_api.py)
lockstep_check(check_api_test static 120 ci/check_api_test.py)
lockstep_check(check_coverage_test static 120 ci/coverage_test.py)
lockstep_check(check_version e2e 120 ${Python3_EXECUTABLE} ci/check_version.py ${PROJECT_BINARY_DIR})
lockstep_check(check_site static 300 ci/site.sh ${PROJECT_BINARY_DIR})
lockstep_check(check_site_links_test static 120 ${Python3_EXECUTABLE} ci/site/check_links_test.py)
lockstep_check(check_lint static 2400 ci/lint.sh ${PROJECT_BINARY_DIR})
lockstep_check(check_lint_recent static 2400 ci/lint.sh ${PROJECT_BINARY_DIR} --recent)
set_tests_properties(check_lint check_lint_recent PROPERTIES RESOURCE_LOCK linters)
lockstep_check(check_unwinding e2e 120 ci/check_unwinding.sh
  $<TARGET_FILE:lockstep> $<TARGET_FILE:lockstep-sim> $<TARGET_FILE:lockstep_docs_shared>)

set(sim $<TARGET_FILE:lockstep-sim>)
lockstep_check(sim_fixed_seeds sim 1200
  ${sim} --short --workload kv --seed 1 --seeds ${LOCKSTEP_SEEDS_FIXED} --require-marks)
lockstep_check(sim_default_seeds sim 1200 ${sim} --short --require-marks)
lockstep_check(sim_found_seeds sim 1200 ci/found_seeds.sh ${sim})
lockstep_check(sim_fresh_seeds sim 1200 ci/fresh_seeds.sh ${sim} ${LOCKSTEP_SEEDS_FRESH} --workload kv)
lockstep_check(sim_fresh_default_seeds sim 1200 ci/fresh_seeds.sh ${sim} 100)
lockstep_check(sim_same_hash sim 600 ci/same_hash.sh ${sim})
lockstep_check(sim_planted_bugs sim 1200 ci/planted_bugs.sh ${sim})
lockstep_check(generated_bugs sim 1500
  ci/mutate ${PROJECT_BINARY_DIR} raft --output ${PROJECT_BINARY_DIR}/mutate-sample --sample 200 --seeds 0 --seconds-each 2 --again all --require 95)
# These use every core, so nothing runs beside them.
set_tests_properties(generated_bugs sim_default_seeds sim_fixed_seeds sim_fresh_seeds sim_fresh_default_seeds PROPERTIES RUN_SERIAL TRUE)
set_tests_properties(check_lint check_lint_recent sim_found_seeds PROPERTIES COST 100)  # long, so they start first

if(NOT LOCKSTEP_SANITIZE)
  foreach(kind address seeds thread)
    lockstep_check(sanitize_${kind} sanitize 2400 ci/sanitize.sh ${PROJECT_BINARY_DIR} ${kind})
    set_tests_properties(sanitize_${kind} PROPERTIES RUN_SERIAL TRUE COST -1)  # last: see runner/stages.py
  endforeach()
  lockstep_check(libfuzzer_sample sanitize 2400 ci/fuzz.sh ${PROJECT_BINARY_DIR} --sample 4 --seconds 100)
  lockstep_check(sim_coverage sim 3600 ci/coverage)
  set_tests_properties(libfuzzer_sample sim_coverage PROPERTIES RUN_SERIAL TRUE)

  # Other platforms (docs/platforms.md). Exchanging data with the same build keeps that script working.
  lockstep_check(sim_symbolic_rocksdb sim 600 tests/sim/symbolic_rocksdb.py ${sim})
  lockstep_check(check_newest_headers static 2400 ci/check_newest_headers.sh ${PROJECT_BINARY_DIR})
  lockstep_check(check_exchanged_data e2e 900 tests/e2e/exchanged_data.py ${PROJECT_BINARY_DIR} --with ${PROJECT_BINARY_DIR})
  set_tests_properties(check_newest_headers check_exchanged_data PROPERTIES RUN_SERIAL TRUE)
endif()
