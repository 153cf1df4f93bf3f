cmake_minimum_required(VERSION 3.25)
project(gannet C CXX)
# The two C++ files need only libstdc++, which deploy/cmake/libraries.cmake links: programs are linked as C.
set(CMAKE_CXX_LINKER_PREFERENCE_PROPAGATES OFF)
set(CMAKE_CXX_IMPLICIT_LINK_LIBRARIES "")
set(CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES "")

option(GANNET_STATIC "Link all libraries except glibc, libcrypt and OpenSSL statically" OFF)
option(GANNET_LTO "Optimize the program across its files when it is linked; needs GCC" OFF)
option(GANNET_TESTS "Define the test targets, which need cmocka" ON)
option(GANNET_BUGS "Compile in the bugs of store/base/bug.h; the variable GANNET_BUG switches one on" OFF)
set(GANNET_SANITIZE "" CACHE STRING "address,undefined or thread")
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
add_compile_definitions(_GNU_SOURCE)
add_compile_options(-Wall -Wextra -Wshadow -Wconversion -Wvla
  "$<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes;-Wmissing-prototypes>"
  -Wundef -Wcast-qual -Wformat=2 -Wimplicit-fallthrough -Werror -fno-strict-aliasing)
include_directories(${CMAKE_SOURCE_DIR})

if(GANNET_SANITIZE)
  add_compile_options(-fsanitize=${GANNET_SANITIZE} -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${GANNET_SANITIZE})
else()
  # Hardening. _FORTIFY_SOURCE needs the optimizer, and some compilers define it themselves.
  add_compile_options(-fPIE -fstack-protector-strong -fstack-clash-protection
    "$<$<NOT:$<CONFIG:Debug>>:-U_FORTIFY_SOURCE;-D_FORTIFY_SOURCE=2>")
  add_link_options(-pie LINKER:-z,relro,-z,now,-z,noexecstack)
endif()
if(GANNET_LTO)
  # The objects also hold machine code, so that the test programs link quickly and can wrap functions.
  add_compile_options("$<$<COMPILE_LANGUAGE:C>:-flto;-ffat-lto-objects>")
  add_link_options($<IF:$<STREQUAL:$<TARGET_PROPERTY:NAME>,gannet>,-flto=auto,-fno-lto>)
  set_source_files_properties(cmd/old_glibc.c PROPERTIES COMPILE_OPTIONS -fno-lto) # Only libraries call it.
endif()
if(GANNET_BUGS)
  add_compile_definitions(GANNET_BUGS)
endif()

include(deploy/cmake/libraries.cmake)

# Defines the library of one folder and its subfolders, except the subfolders that match EXCEPT.
# A library may use itself and those defined before it (tests/lint checks the includes).
function(gannet_room name folder)
  cmake_parse_arguments(ROOM "" "EXCEPT" "LINK" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${folder}/*.c)
  if(ROOM_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "^${folder}/(${ROOM_EXCEPT})")
  endif()
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC ${ROOM_LINK})
endfunction()

gannet_room(room_base store/base LINK lib::uv lib::jansson lib::http_parser lib::xxhash OpenSSL::Crypto Threads::Threads m)
gannet_room(room_store store EXCEPT "base/|state/" LINK room_base lib::rocksdb)
set(cxx_sources store/kv/rocks_cipher.cc store/kv/rocks_files.cc store/kv/rocks_reads.cc)
target_sources(room_store PRIVATE ${cxx_sources})
# RocksDB's headers must be read as when the library was built, and a C program lacks the C++ part of UBSan.
set_source_files_properties(${cxx_sources} PROPERTIES COMPILE_OPTIONS "-DNDEBUG;-fno-sanitize=undefined")
gannet_room(room_state store/state LINK room_store)
gannet_room(room_raft raft LINK room_base lib::raft lib::lz4)
gannet_room(room_cluster cluster LINK room_raft room_state OpenSSL::SSL)
gannet_room(room_broker broker LINK room_cluster room_store room_state lib::crypt lib::http_parser lib::sodium
  lib::event_openssl lib::event OpenSSL::Crypto)
include(broker/monitor/page.cmake OPTIONAL)
gannet_room(room_cmd cmd EXCEPT "main\\.c" LINK room_broker lib::yaml)

# Every build checks the commit. Only cmd/common/version.c is compiled again when it has changed.
set(commit_header ${CMAKE_BINARY_DIR}/generated/commit.h)
add_custom_target(commit BYPRODUCTS ${commit_header}
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DHEADER=${commit_header}
    -P ${CMAKE_SOURCE_DIR}/deploy/cmake/commit.cmake)
add_dependencies(room_cmd commit)
set_source_files_properties(cmd/common/version.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_BINARY_DIR})

add_executable(gannet cmd/main.c)
target_link_libraries(gannet room_cmd)
target_link_options(gannet PRIVATE ${GANNET_OLD_GLIBC})
if(NOT GANNET_SANITIZE) # Sanitizers bring their own allocator.
  target_link_libraries(gannet lib::jemalloc)
  # Objects for link-time optimization do not list their calls of malloc, so the linker would skip the archive.
  target_link_options(gannet PRIVATE LINKER:--undefined=malloc)
endif()
add_custom_command(TARGET gannet POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E create_symlink gannet $<TARGET_FILE_DIR:gannet>/nats-server)

include(deploy/cmake/install.cmake)

if(GANNET_TESTS)
  add_subdirectory(tests)
endif()
