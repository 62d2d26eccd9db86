# The commands of cli/ parse flags and print answers, so gcc optimizes them less (docs/decisions/0116). No library that is installed is
# among them. They share the precompiled headers of the others, which is why this comes after Precompiled.cmake.
if(NOT CMAKE_BUILD_TYPE STREQUAL Optimized OR NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU OR LOCKSTEP_SANITIZE OR LOCKSTEP_OPTIMIZE)
  return()
endif()
set(LOCKSTEP_COLD_FLAGS
  -O1 -fno-inline-functions-called-once --param=max-inline-insns-single=10 --param=early-inlining-insns=2 -fno-tree-pta -fno-ipa-modref
  ${LOCKSTEP_LIKE_O2} -Wno-maybe-uninitialized)  # false alarms about std::optional

# The runs of these workloads are brief, so compiling them takes longer than all their seeds in CI.
set(model_folders "components|replication|services|cluster/conformance|documents/(alone|language|queries|commands)")

set(hot_libraries)
lockstep_compiled_targets(targets)
foreach(target ${targets})
  get_target_property(type ${target} TYPE)
  get_target_property(folder ${target} SOURCE_DIR)
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${folder})
  if(NOT type STREQUAL STATIC_LIBRARY OR target MATCHES mutants)
    continue()
  elseif(folder MATCHES "^cli(/|$)" OR folder MATCHES "^workloads/(${model_folders})$")
    target_compile_options(${target} PRIVATE ${LOCKSTEP_COLD_FLAGS})
  else()
    list(APPEND hot_libraries ${target})
  endif()
endforeach()

# A linker keeps the first copy of an inline function, and archives are ordered from the commands down. So the optimized libraries that
# `program` links go before them, as objects.
function(lockstep_link_hot_code_first program)
  set(seen)
  get_target_property(pending ${program} LINK_LIBRARIES)
  while(pending)
    list(POP_FRONT pending library)
    if(library IN_LIST seen OR NOT library MATCHES "^lockstep_")
      continue()
    endif()
    list(APPEND seen ${library})
    get_property(below TARGET ${library} PROPERTY INTERFACE_LINK_LIBRARIES)
    list(APPEND pending ${below})
    if(library IN_LIST hot_libraries)
      target_sources(${program} PRIVATE $<TARGET_OBJECTS:${library}>)
    endif()
  endwhile()
endfunction()
lockstep_link_hot_code_first(lockstep)
lockstep_link_hot_code_first(lockstep_early)
lockstep_link_hot_code_first(lockstep-sim)
