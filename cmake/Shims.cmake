# The headers in shims/ come before the system's, and let gcc 16 compile Debian 12's libraries. Users' programs need them too, so they
# are installed beside our headers.
add_library(lockstep_shims INTERFACE)
target_sources(lockstep_shims INTERFACE
  FILE_SET HEADERS BASE_DIRS ${CMAKE_CURRENT_LIST_DIR}/shims
  FILES ${CMAKE_CURRENT_LIST_DIR}/shims/ciso646 ${CMAKE_CURRENT_LIST_DIR}/shims/kj/string.h)
if(PROJECT_IS_TOP_LEVEL)
  add_library(lockstep::shims ALIAS lockstep_shims)  # for lockstep_schema; Subproject.cmake adds all such names otherwise
endif()
target_link_libraries(lockstep_flags INTERFACE lockstep_shims)
