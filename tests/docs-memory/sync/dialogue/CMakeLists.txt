lockstep_test(docs_dialogue_test
  SOURCES dialogue_test.cc notation.cc script.cc scripted_group.cc scripted_hub.cc scripted_store.cc scripted_wire.cc
  DEPS lockstep_docs_hub lockstep_store)
target_compile_definitions(docs_dialogue_test PRIVATE TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
