# lockstep_library(NAME SOURCES ... HEADERS ... DEPS ... LIBS ...): one folder, one target
# `lockstep_NAME`. DEPS are our own folders (ci/check_layers.py compares them with the includes),
# LIBS third parties. InstalledHeaders.cmake decides which HEADERS are installed.
function(lockstep_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;HEADERS;DEPS;LIBS" ${ARGN})
  set(target lockstep_${name})
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  foreach(header ${ARG_HEADERS})
    if(NOT ${folder}/${header} IN_LIST LOCKSTEP_INSTALLED_HEADERS)
      list(REMOVE_ITEM ARG_HEADERS ${header})
    endif()
  endforeach()
  if(ARG_SOURCES)
    add_library(${target} STATIC ${ARG_SOURCES})
    target_link_libraries(${target} PUBLIC lockstep_flags ${ARG_DEPS} ${ARG_LIBS})
    target_sources(${target} PUBLIC FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR} FILES ${ARG_HEADERS})
  else()
    add_library(${target} INTERFACE)
    target_link_libraries(${target} INTERFACE lockstep_flags ${ARG_DEPS} ${ARG_LIBS})
    target_sources(${target} INTERFACE FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR} FILES ${ARG_HEADERS})
  endif()
endfunction()

# lockstep_messages(NAME FILE...): the target `lockstep_NAME` with the messages of this folder's FILE.proto. Their warnings are not ours.
function(lockstep_messages name)
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  set(out ${PROJECT_BINARY_DIR}/generated)
  foreach(file ${ARGN})
    list(APPEND inputs ${CMAKE_CURRENT_SOURCE_DIR}/${file}.proto)
    list(APPEND sources ${out}/${folder}/${file}.pb.cc)
    list(APPEND headers ${out}/${folder}/${file}.pb.h)
  endforeach()
  add_custom_command(
    OUTPUT ${sources} ${headers}
    COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR} --cpp_out=${out} ${inputs}
    DEPENDS ${inputs}
    COMMENT "${folder}: generating")
  # Not sanitized, like protobuf itself: that would be the longest compilation of all.
  add_library(lockstep_${name} STATIC ${sources})
  target_include_directories(lockstep_${name} SYSTEM PUBLIC $<BUILD_INTERFACE:${out}>)
  target_compile_options(lockstep_${name} PRIVATE -w)
  target_link_libraries(lockstep_${name} PUBLIC protobuf::libprotobuf)
endfunction()

# lockstep_test(NAME SOURCES ... DEPS ... LIBS ... [MUTANTS] [LABELS ...]): one GoogleTest executable,
# registered with ctest. MUTANTS links the planted bugs, to be chosen by the test.
function(lockstep_test name)
  cmake_parse_arguments(ARG "MUTANTS" "" "SOURCES;DEPS;LIBS;LABELS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE lockstep_flags ${ARG_DEPS} ${ARG_LIBS} GTest::gtest GTest::gtest_main)
  if(ARG_MUTANTS)
    target_link_libraries(${name} PRIVATE lockstep_mutants_on)
  else()
    target_link_libraries(${name} PRIVATE lockstep_mutants_off)
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT 600)
endfunction()

# Sets `result` to the targets that compile something, of all folders added so far.
function(lockstep_compiled_targets result)
  set(found)
  set(folders ${PROJECT_SOURCE_DIR})
  while(folders)
    list(POP_FRONT folders folder)
    get_directory_property(below DIRECTORY ${folder} SUBDIRECTORIES)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    list(APPEND folders ${below})
    foreach(target ${targets})
      get_target_property(type ${target} TYPE)
      if(NOT type MATCHES "INTERFACE_LIBRARY|UTILITY")
        list(APPEND found ${target})
      endif()
    endforeach()
  endwhile()
  set(${result} ${found} PARENT_SCOPE)
endfunction()
