# Whole nodes as processes. Each script takes the build directory; 77 means that it was skipped.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
find_package(CLI11 REQUIRED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

add_executable(lockstep-chaos-client chaos_client_main.cc chaos_load.cc)
target_link_libraries(lockstep-chaos-client PRIVATE
  lockstep_flags lockstep_arguments lockstep_kv_call lockstep_checkers lockstep_edge lockstep_net lockstep_mutants_off
  Boost::json CLI11::CLI11)
set_target_properties(lockstep-chaos-client PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_executable(lockstep-kube-client kube_client_main.cc)
target_link_libraries(lockstep-kube-client PRIVATE
  lockstep_flags lockstep_arguments lockstep_kv_kube lockstep_net lockstep_mutants_off Boost::json CLI11::CLI11)
set_target_properties(lockstep-kube-client PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

add_executable(lockstep-side-by-side side_by_side_main.cc watch_pair.cc ../kv/etcd_answers.cc)
target_link_libraries(lockstep-side-by-side PRIVATE
  lockstep_flags lockstep_arguments lockstep_edge lockstep_kv lockstep_kv_testing lockstep_mutants_off lockstep_net CLI11::CLI11)
set_target_properties(lockstep-side-by-side PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

function(lockstep_e2e name)
  add_test(NAME e2e_${name}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR} ${ARGN})
  set_tests_properties(e2e_${name} PROPERTIES LABELS e2e SKIP_RETURN_CODE 77 TIMEOUT 300)
endfunction()

lockstep_e2e(compare_etcd)
lockstep_e2e(side_by_side)
lockstep_e2e(auth)
lockstep_e2e(gateway)
# These need Debian's Python modules, which another interpreter on the path does not see.
foreach(name guards request_fields)
  add_test(NAME e2e_${name} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py ${CMAKE_BINARY_DIR})
  set_tests_properties(e2e_${name} PROPERTIES LABELS e2e TIMEOUT 600)
endforeach()
lockstep_e2e(etcdctl_commands)
set_tests_properties(e2e_etcdctl_commands PROPERTIES TIMEOUT 600)
lockstep_e2e(members)
lockstep_e2e(partitions)
lockstep_e2e(snapshot)
lockstep_e2e(backup)
lockstep_e2e(runbook)
lockstep_e2e(restart)
lockstep_e2e(storage)
lockstep_e2e(resized_damage)
lockstep_e2e(alerts)
lockstep_e2e(mutation)
lockstep_e2e(full_disk)
lockstep_e2e(outage)
lockstep_e2e(odd_disks)
lockstep_e2e(no_direct_io)
lockstep_e2e(bad_input)
lockstep_e2e(command_line)
lockstep_e2e(large_requests)
lockstep_e2e(large_burst)
lockstep_e2e(large_results)
lockstep_e2e(tls)
lockstep_e2e(operators)
lockstep_e2e(docs_sync)
if(NOT LOCKSTEP_SANITIZE)  # it loads the library into an interpreter
  lockstep_e2e(docs_share)
  lockstep_e2e(docs_lost_hub)
  lockstep_e2e(moved_directories)
endif()
lockstep_e2e(hub_api)
lockstep_e2e(hub_browser)
lockstep_e2e(dev_up)
lockstep_e2e(out_of_tree)
set_tests_properties(e2e_out_of_tree PROPERTIES TIMEOUT 600)
lockstep_e2e(packages)
set_tests_properties(e2e_packages PROPERTIES TIMEOUT 1500)
lockstep_e2e(fetch_content a_project_gets_the_targets_and_nothing_else)
lockstep_e2e(service_manager)
lockstep_e2e(upgrade)
lockstep_e2e(released_data)
lockstep_e2e(soak --seconds 30)
lockstep_e2e(chaos --rounds 9)
foreach(workload append lock watch)
  add_test(NAME e2e_chaos_${workload}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py ${CMAKE_BINARY_DIR} --workload ${workload} --rounds 5)
  set_tests_properties(e2e_chaos_${workload} PROPERTIES LABELS e2e TIMEOUT 300)
endforeach()
lockstep_e2e(kubernetes)
lockstep_e2e(etcd3_client)
# These take all that the machine has: nothing else could keep its timeouts beside them.
set_tests_properties(e2e_soak e2e_large_burst PROPERTIES RUN_SERIAL ON)
