# With LOCKSTEP_UNITY, the standard library, Abseil and GoogleTest are parsed once for all targets with the same flags. That saves two
# to three seconds for each unit. None of our own headers is precompiled, so an edit rebuilds no more than without.
if(NOT LOCKSTEP_UNITY OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
set(LOCKSTEP_PRECOMPILED
  algorithm array chrono cstdint cstring deque functional limits map memory optional set span sstream string string_view utility variant
  vector absl/container/btree_map.h absl/functional/any_invocable.h absl/functional/function_ref.h absl/status/statusor.h
  absl/strings/match.h absl/strings/numbers.h absl/strings/str_cat.h absl/strings/str_format.h absl/strings/str_join.h
  absl/strings/str_split.h)
list(TRANSFORM LOCKSTEP_PRECOMPILED REPLACE "^(.+)$" "<\\1>")
# Precompiling takes as long as three units save.
set(LOCKSTEP_PRECOMPILED_TARGETS_MIN 4)

# A compiler takes a precompiled header only with the flags that it was made with. Sets `result` to a name for the flags of `target`, or to
# nothing if it is not compiled as our own C++ is.
function(lockstep_kind_of_flags target result)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  get_target_property(options ${target} COMPILE_OPTIONS)
  get_target_property(is_pic ${target} POSITION_INDEPENDENT_CODE)
  set(${result} "" PARENT_SCOPE)
  if(NOT lockstep_flags IN_LIST libraries)
    return()
  endif()
  list(FILTER libraries INCLUDE REGEX "^GTest::gtest$")
  string(SHA1 hash "${options} ${is_pic} ${libraries}")
  string(SUBSTRING ${hash} 0 6 hash)
  set(${result} ${hash} PARENT_SCOPE)
endfunction()

# Adds the target `name`, which precompiles the headers with the flags of `example`.
function(lockstep_precompile_like example name)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE lockstep_flags)
  target_precompile_headers(${name} PRIVATE ${LOCKSTEP_PRECOMPILED})
  foreach(property COMPILE_OPTIONS POSITION_INDEPENDENT_CODE)
    get_property(value TARGET ${example} PROPERTY ${property})
    set_property(TARGET ${name} PROPERTY ${property} ${value})
  endforeach()
  get_target_property(libraries ${example} LINK_LIBRARIES)
  if(GTest::gtest IN_LIST libraries)
    target_link_libraries(${name} PRIVATE GTest::gtest)
    target_precompile_headers(${name} PRIVATE <gtest/gtest.h>)
  endif()
endfunction()

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # If gcc declines a precompiled header, it reads the text instead.
  target_compile_options(lockstep_flags INTERFACE $<BUILD_INTERFACE:-Wno-error=invalid-pch>)
  # libstdc++ turns off these false alarms about std::string with pragmas, which gcc 12 does not keep in a precompiled header.
  target_compile_options(lockstep_flags INTERFACE "$<BUILD_INTERFACE:-Wno-array-bounds;-Wno-stringop-overflow;-Wno-stringop-overread>")
else()
  # With the times of its sources in it, a precompiled header from ccache would be refused in a new checkout.
  target_compile_options(lockstep_flags INTERFACE "$<BUILD_INTERFACE:SHELL:-Xclang -fno-pch-timestamp>")
endif()

set(kinds)
lockstep_compiled_targets(targets)
foreach(target ${targets})
  lockstep_kind_of_flags(${target} kind)
  if(NOT kind STREQUAL "")
    list(APPEND kinds ${kind})
    list(APPEND targets_of_${kind} ${target})
  endif()
endforeach()
list(REMOVE_DUPLICATES kinds)
foreach(kind ${kinds})
  list(LENGTH targets_of_${kind} count)
  if(count LESS LOCKSTEP_PRECOMPILED_TARGETS_MIN)
    continue()
  endif()
  list(GET targets_of_${kind} 0 example)
  lockstep_precompile_like(${example} precompiled_${kind})
  foreach(target ${targets_of_${kind}})
    target_precompile_headers(${target} REUSE_FROM precompiled_${kind})
  endforeach()
endforeach()
