enable_testing()
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

file(GLOB lib_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/lib/*.c)
if(lib_sources)
  add_library(test_lib STATIC ${lib_sources})
  target_link_libraries(test_lib PUBLIC room_base PkgConfig::CMOCKA)
else()
  add_library(test_lib INTERFACE)
  target_link_libraries(test_lib INTERFACE room_base PkgConfig::CMOCKA)
endif()

# One cmocka program per module: tests/unit/<path of the module>/<module>_test.c, linked with its room.
function(gannet_unit_tests dir room)
  file(GLOB_RECURSE found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/unit/${dir}/*_test.c)
  foreach(source ${found})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} test_lib ${room})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/unit)
    set_property(GLOBAL APPEND PROPERTY GANNET_UNIT_TESTS ${name})
  endforeach()
endfunction()
gannet_unit_tests(store room_state)
gannet_unit_tests(raft room_raft)
gannet_unit_tests(cluster room_cluster)
gannet_unit_tests(broker room_broker)
gannet_unit_tests(cmd room_cmd)
get_property(unit_tests GLOBAL PROPERTY GANNET_UNIT_TESTS)
add_custom_target(unit_tests DEPENDS ${unit_tests})

# A libFuzzer program per decoder: tests/fuzz/<name>_fuzz.c. What a target defines itself goes before the rooms' own.
# Without libFuzzer, replay.c runs a target on the files that it is given.
if(GANNET_SANITIZE MATCHES address)
  add_custom_target(fuzz_targets)
  file(GLOB found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/fuzz/*_fuzz.c)
  foreach(source ${found})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} test_lib room_cmd)
    if(GANNET_SANITIZE MATCHES fuzzer)
      target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
      target_sources(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/fuzz/replay/replay.c)
      target_compile_options(${name} PRIVATE -w -fno-sanitize-recover=undefined)
    endif()
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
    add_dependencies(fuzz_targets ${name})
  endforeach()
endif()

# The next version, for rolling upgrades: its object goes before the library's.
add_executable(gannet_next ${CMAKE_SOURCE_DIR}/cmd/main.c ${CMAKE_SOURCE_DIR}/tests/integration/upgrade/level_next.c)
target_link_libraries(gannet_next room_cmd)
# A server with planted crashes: the linker wraps one function of each kind of work.
add_executable(gannet_crashing ${CMAKE_SOURCE_DIR}/cmd/main.c ${CMAKE_SOURCE_DIR}/tests/integration/recovery/planted_crash.c)
target_link_libraries(gannet_crashing room_cmd)
target_link_options(gannet_crashing PRIVATE
  LINKER:--wrap=key_order_update,--wrap=push_sent,--wrap=remote_copy_turn,--wrap=state_schedules,--wrap=store_append)
add_executable(log_spoil ${CMAKE_SOURCE_DIR}/tests/integration/recovery/log_spoil.c)
target_link_libraries(log_spoil room_raft)
add_executable(store_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/tests/bench/store_bench.c)
target_link_libraries(store_bench room_store)
# For editors and linters. tests/lib/injection.py compiles its own, without sanitizers, to preload into any build.
add_library(inject MODULE EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/tests/chaos/inject.c)

# Debian's libraft has no assertions. The simulation can run on the library's own source with them on (0.15.0:
# `git clone --branch v0.15.0 https://github.com/canonical/raft`); its symbols go before the shared library's.
set(GANNET_RAFT_SOURCE "" CACHE PATH "canonical raft 0.15.0: gannet_sim is linked with it, assertions on")

file(GLOB sim_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/tests/sim/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/world/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/leaf/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/log/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/cluster/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/node/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/front/*.c
  ${CMAKE_SOURCE_DIR}/tests/sim/mixed/*.c)
if(sim_sources)
  add_executable(gannet_sim ${sim_sources})
  target_link_libraries(gannet_sim room_cmd test_lib)
  # The backup tools run against simulated nodes: tests/sim/mixed/sim_tool.c.
  foreach(call connect send recv poll usleep posix_spawn state_open kv_rocks_open kv_rocks_open_read_only)
    target_link_options(gannet_sim PRIVATE -Wl,--wrap=${call})
  endforeach()
  if(NOT GANNET_SANITIZE)
    target_link_libraries(gannet_sim ${JEMALLOC_LIBRARY})
  endif()
  if(GANNET_RAFT_SOURCE)
    file(GLOB raft_sources ${GANNET_RAFT_SOURCE}/src/*.c)
    list(FILTER raft_sources EXCLUDE REGEX "/(uv[^/]*|fixture|compress|syscall)\\.c$")
    add_library(raft_checked OBJECT ${raft_sources})
    target_include_directories(raft_checked PRIVATE ${GANNET_RAFT_SOURCE}/include ${GANNET_RAFT_SOURCE})
    target_compile_options(raft_checked PRIVATE -w -UNDEBUG)
    target_link_libraries(gannet_sim raft_checked)
  endif()
endif()
