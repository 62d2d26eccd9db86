find_package(rapidcheck REQUIRED)

lockstep_library(raft_test_support
  SOURCES solo.cc
  HEADERS solo.h
  DEPS lockstep_raft lockstep_raft_sim)

lockstep_test(raft_test
  SOURCES cluster_test.cc configuration_test.cc conflict_test.cc flow_test.cc leadership_test.cc lease_test.cc log_test.cc paper_test.cc
          pending_writes_test.cc progress_test.cc quiescence_test.cc read_index_test.cc shortcuts_test.cc snapshot_test.cc votes_test.cc
  DEPS lockstep_raft_test_support lockstep_raft)

lockstep_test(raft_property_test
  SOURCES property_test.cc quorum_test.cc
  DEPS lockstep_raft_test_support lockstep_raft
  LIBS rapidcheck)

lockstep_test(raft_mutant_test
  SOURCES mutant_test.cc
  DEPS lockstep_raft_test_support lockstep_raft
  MUTANTS)

lockstep_test(raft_dialogue_test
  SOURCES dialogue.cc dialogue.h dialogue_test.cc
  DEPS lockstep_raft_test_support lockstep_raft)
target_compile_definitions(raft_dialogue_test PRIVATE TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")

lockstep_library(raft_exploration
  SOURCES exploration.cc node_automaton.cc state_text.cc
  HEADERS exploration.h node_automaton.h state_text.h
  DEPS lockstep_raft_test_support lockstep_raft lockstep_base
  LIBS absl::flat_hash_map absl::flat_hash_set absl::node_hash_map)
# Unlike other tests, this one spends its time in its own code.
target_compile_options(lockstep_raft_exploration PRIVATE -O2)
set_source_files_properties(state_text.cc PROPERTIES COMPILE_OPTIONS -fno-access-control)

lockstep_test(raft_exploration_test
  SOURCES exploration_test.cc
  DEPS lockstep_raft_exploration lockstep_raft
  MUTANTS)

lockstep_test(raft_solo_test
  SOURCES solo_election_test.cc solo_leadership_test.cc solo_quiescence_test.cc solo_reads_test.cc
          solo_replication_test.cc
  DEPS lockstep_raft_test_support lockstep_raft)

add_test(NAME raft_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/model/check.sh)
set_tests_properties(raft_model PROPERTIES TIMEOUT 600)
