file(GLOB headers CONFIGURE_DEPENDS *.h)
install(FILES ${headers} DESTINATION include/lockstep COMPONENT liblockstep-dev)
# With this directory, programs write #include <lockstep/serve.h>.
target_include_directories(lockstep_flags INTERFACE $<INSTALL_INTERFACE:include>)
