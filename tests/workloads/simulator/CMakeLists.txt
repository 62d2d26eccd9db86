# lockstep-sim as its user sees it: each script takes the executable.
foreach(script conformance corpus default_workload double every_service hunt online page pairs shrink_and_replay)
  add_test(NAME sim_${script}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh $<TARGET_FILE:lockstep-sim>)
  set_tests_properties(sim_${script} PROPERTIES LABELS sim TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()

# Members that come and go; the default profile has none of it.
add_test(NAME sim_membership_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --profile membership --short --seed 1 --seeds 100)
set_tests_properties(sim_membership_seeds PROPERTIES LABELS sim TIMEOUT 600)

# Disks that are slow, full, failing and rotting; clocks that nobody can rely on.
foreach(profile clock disk)
  add_test(NAME sim_${profile}_seeds
    COMMAND $<TARGET_FILE:lockstep-sim> --profile ${profile} --short --seed 1 --seeds 60)
  set_tests_properties(sim_${profile}_seeds PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# Nodes that are upgraded and taken back while nothing else happens: no request fails.
add_test(NAME sim_upgrade_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --profile upgrade --short --seed 1 --seeds 60 --require-faults)
set_tests_properties(sim_upgrade_seeds PROPERTIES LABELS sim TIMEOUT 600)

# Groups that are opened at run time: transactions over partitions, and a second etcd keyspace.
add_test(NAME sim_partitions_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --workload partitions --profile partitions --short --seed 1 --seeds 40)
add_test(NAME sim_keyspaces_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --workload keyspaces --profile membership --short --seed 100 --seeds 60)
set_tests_properties(sim_partitions_seeds sim_keyspaces_seeds PROPERTIES LABELS sim TIMEOUT 600)

foreach(workload serial service)
  add_test(NAME sim_${workload}_seeds COMMAND $<TARGET_FILE:lockstep-sim> --workload ${workload} --short --seed 1 --seeds 7)
  set_tests_properties(sim_${workload}_seeds PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# An operator who has to log in before it changes members.
add_test(NAME sim_users_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --workload users --profile membership --short --seed 70000 --seeds 60)
set_tests_properties(sim_users_seeds PROPERTIES LABELS sim TIMEOUT 600)

# A cluster that grows from one node and mends damage on the way.
add_test(NAME sim_members_and_rot_seeds
  COMMAND $<TARGET_FILE:lockstep-sim> --profile ${CMAKE_CURRENT_SOURCE_DIR}/members_and_rot.profile --nodes 1 --short --seed 1 --seeds 100)
set_tests_properties(sim_members_and_rot_seeds PROPERTIES LABELS sim TIMEOUT 600)

# Limits that shrink, and the oracles of premises.
foreach(script premises small_limits)
  add_test(NAME sim_${script} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}.sh $<TARGET_FILE:lockstep-sim>)
  set_tests_properties(sim_${script} PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# Every tape that was kept passes.
add_test(NAME sim_kept_tapes
  COMMAND ${PROJECT_SOURCE_DIR}/ci/kept_tapes.sh $<TARGET_FILE:lockstep-sim>)
set_tests_properties(sim_kept_tapes PROPERTIES LABELS sim TIMEOUT 600)
