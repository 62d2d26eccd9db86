# For FetchContent and add_subdirectory: the targets that find_package(lockstep) gives, under the same names.

# The including project builds only what it links, and does not install our files.
set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON)

# The former names of moved headers (Install.cmake).
target_include_directories(lockstep_flags INTERFACE $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/moved>)

get_directory_property(folders SUBDIRECTORIES)
foreach(folder ${PROJECT_SOURCE_DIR} ${folders})
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    get_target_property(name ${target} EXPORT_NAME)
    if(name)
      add_library(lockstep::${name} ALIAS ${target})
    endif()
  endforeach()
endforeach()
add_library(lockstep::docs_c ALIAS lockstep_docs_shared)

set(LOCKSTEP_TARGET_SCOPE GLOBAL)
include(${CMAKE_CURRENT_LIST_DIR}/lockstep-products.cmake)
# lockstep_sim_test reads it in the including project's folders.
set(LOCKSTEP_NO_MUTANTS ${LOCKSTEP_NO_MUTANTS} CACHE INTERNAL "")
