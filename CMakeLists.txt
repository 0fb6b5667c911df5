# Weirhouse: one binary, `weir`. Each folder src/GROUP/NAME is a room (see src/README.md); room() below refuses a wrong edge.
cmake_minimum_required(VERSION 3.25)
project(weirhouse VERSION 0.10.0 LANGUAGES C CXX ASM)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)

option(WEIR_FUZZ "build the fuzz targets (clang, libFuzzer)" OFF)
option(WEIR_TESTS "build the tests" ON)
set(WEIR_TEST_CASES "" CACHE STRING "which of them ctest runs, in Catch2's words; empty = all")
set(WEIR_QUICK_ROOMS "" CACHE STRING "rooms that are not optimised: compiled in a third of the time, for tests that seldom run through them")
set(WEIR_LIBRARY_SOURCES "" CACHE PATH "for packages: where packaging/build.sh has unpacked libraries; links archives (packaging/archives.cmake)")
# The oldest processors that have a CRC32C instruction.
set(march_x86_64 x86-64-v2)
set(march_aarch64 armv8-a+crc)
set(WEIR_ARCH "${march_${CMAKE_SYSTEM_PROCESSOR}}" CACHE STRING "-march of the build; empty = compiler's default")

find_program(CCACHE ccache)
if(CCACHE)
  # The packages, and another clone, find what this build compiled: no object holds the folder that it was made in.
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime,locale ${CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_C_COMPILER_LAUNCHER})
endif()

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

# One interface target a third-party library; a room names the ones it owns in LIBS.
foreach(lib IN ITEMS libuv sqlite3 re2 protobuf lmdb simdjson libzstd liblz4 zlib snappy libxxhash raft libcrypto libssl libedit hiredis mpfr libmd expat minizip
    icu-uc libutf8proc)
  string(TOUPPER ${lib} up)
  string(REPLACE "-" "_" up ${up})
  pkg_check_modules(${up} REQUIRED IMPORTED_TARGET ${lib})
  add_library(ext_${lib} INTERFACE)
  target_link_libraries(ext_${lib} INTERFACE PkgConfig::${up})
endforeach()
# re2.pc would set the C++ standard of whoever uses it.
set_target_properties(PkgConfig::RE2 PROPERTIES INTERFACE_COMPILE_OPTIONS "")
pkg_check_modules(PROMETHEUS REQUIRED IMPORTED_TARGET prometheus-cpp-core)
add_library(ext_prometheus INTERFACE)
target_link_libraries(ext_prometheus INTERFACE PkgConfig::PROMETHEUS)
find_package(nlohmann_json REQUIRED)
add_library(ext_json INTERFACE)
target_link_libraries(ext_json INTERFACE nlohmann_json::nlohmann_json)
# Header-only: Debian has no static library of it, and the compiled one throws where parse() can return.
pkg_check_modules(TOMLPLUSPLUS REQUIRED tomlplusplus)
add_library(ext_tomlplusplus INTERFACE)
target_compile_definitions(ext_tomlplusplus INTERFACE TOML_HEADER_ONLY=1 TOML_EXCEPTIONS=0)
# Only their headers: a connector's process loads the one that it needs (os/client_library.h).
pkg_check_modules(CLIENTS REQUIRED libpq libmariadb libmongoc-1.0 libmosquitto rdkafka)
add_library(ext_clients INTERFACE)
target_include_directories(ext_clients SYSTEM INTERFACE ${CLIENTS_INCLUDE_DIRS})
pkg_check_modules(LIBCURL REQUIRED libcurl)  # also loaded when it is needed; the compiler finds its headers by itself
find_package(CLI11 REQUIRED)
add_library(ext_cli11 INTERFACE)
target_link_libraries(ext_cli11 INTERFACE CLI11::CLI11)
find_package(Boost 1.74 REQUIRED CONFIG)
add_library(ext_beast INTERFACE)
target_link_libraries(ext_beast INTERFACE Boost::headers)
target_compile_definitions(ext_beast INTERFACE BOOST_ERROR_CODE_HEADER_ONLY BOOST_ASIO_NO_DEPRECATED)
if(WEIR_LIBRARY_SOURCES)
  include(packaging/archives.cmake)
endif()

# Warnings are errors only with the compilers of CI. A newer one's new warning must not stop a user's build.
string(REGEX MATCH "^(GNU 12|Clang 14)\\." is_compiler_of_ci "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")
add_library(weir_flags INTERFACE)
target_compile_options(weir_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion $<$<BOOL:${is_compiler_of_ci}>:-Werror>
  $<$<CXX_COMPILER_ID:Clang>:-Wno-gnu-statement-expression>
  # g++ 12 sees overlapping copies in std::string where there are none (GCC bug 105329).
  # And where files are compiled together it takes them for headers, whose types should not hold what is private to a file.
  $<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wno-restrict -Wno-subobject-linkage>
  # g++ collects its own garbage less often, which saves a tenth of its time.
  $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>
  -pthread -fno-omit-frame-pointer -ffp-contract=off
  # Messages and debug information name files from here on: another checkout finds in ccache what this one compiled.
  -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(WEIR_ARCH)
  target_compile_options(weir_flags INTERFACE -march=${WEIR_ARCH})
endif()
# Bytes must compare, hash and convert as they do on x86-64, where char is signed.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  target_compile_options(weir_flags INTERFACE -fsigned-char)
endif()
# TRY() is a statement expression, an extension that -Wpedantic reports in g++ unless marked; it is marked.
target_compile_definitions(weir_flags INTERFACE WEIR_VERSION="${PROJECT_VERSION}")

# What makes the release build shorter: see packaging/optimisation.cmake.
string(COMPARE EQUAL "${CMAKE_BUILD_TYPE}" RelWithDebInfo is_release)
include(packaging/optimisation.cmake)

# precompile_headers(TARGET flag ...): the target gets these flags. In the release build, it also gets the usual standard
# headers, precompiled with the same flags. Targets with the same flags share one precompiled file.
function(precompile_headers target)
  target_compile_options(${target} PRIVATE ${ARGN})
  if(NOT is_release OR NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    return()
  endif()
  string(MAKE_C_IDENTIFIER "headers${ARGN}" shared)
  if(NOT TARGET ${shared})
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${shared} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cc)
    target_link_libraries(${shared} PRIVATE weir_flags)
    target_compile_options(${shared} PRIVATE ${ARGN} -fpch-preprocess)
    set(headers algorithm array atomic charconv chrono cmath deque filesystem functional future map memory optional set span
      string thread unordered_map variant vector)
    list(TRANSFORM headers REPLACE ".+" "$<$<COMPILE_LANGUAGE:CXX>:<\\0$<ANGLE-R>>")
    target_precompile_headers(${shared} PRIVATE ${headers})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${shared})
  # Without the first flag, ccache keeps no object. A library's definitions can make the file unfit, and g++ then reads the
  # headers themselves. The standard headers switch the last three warnings off, which g++ 12 forgets (GCC bug 64117).
  target_compile_options(${target} PRIVATE -fpch-preprocess -Wno-error=invalid-pch
    -Wno-stringop-overflow -Wno-stringop-overread -Wno-array-bounds)
endfunction()

set(fuzzed_options -fsanitize=fuzzer-no-link)

# room(NAME LEVEL n SOURCES a.cc ... [DECODERS a.cc ...] USES room ... LIBS library ...)
#   One folder src/GROUP/NAME = one static library weir_NAME. A room uses only rooms of a LOWER level, and only those it
#   names: configure stops otherwise. Each room has its own include root that holds one symlink, so that including
#   a header of a room not named in USES does not compile.
#   DECODERS: those of its sources that a fuzz target feeds. Only their branches are counted: to count costs a quarter of the
#   time to compile, and of each test.
function(room name)
  cmake_parse_arguments(R "" "LEVEL" "SOURCES;DECODERS;USES;LIBS" ${ARGN})
  foreach(used IN LISTS R_USES)
    if(NOT TARGET weir_${used})
      message(FATAL_ERROR "room ${name} uses ${used}, which is not defined before it")
    endif()
    get_target_property(used_level weir_${used} ROOM_LEVEL)
    if(NOT used_level LESS R_LEVEL)
      message(FATAL_ERROR "room ${name} (level ${R_LEVEL}) may not use ${used} (level ${used_level}): only lower levels")
    endif()
  endforeach()
  set(root ${CMAKE_BINARY_DIR}/rooms/${name})
  file(MAKE_DIRECTORY ${root})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${root}/${name} SYMBOLIC)
  set(fuzzed_sources "")
  if(WEIR_FUZZ AND R_DECODERS)
    set(fuzzed_sources ${R_DECODERS})
    list(REMOVE_ITEM R_SOURCES ${R_DECODERS})
  endif()
  sort_by_heat(${name} ${R_SOURCES})
  add_library(weir_${name} STATIC)
  set_target_properties(weir_${name} PROPERTIES ROOM_LEVEL ${R_LEVEL} ROOM_ROOT ${root} LINKER_LANGUAGE CXX)
  list(TRANSFORM R_LIBS PREPEND ext_)
  # The library compiles the first kind of sources itself. Each further kind needs a target for its flags.
  set(part "")
  foreach(kind IN ITEMS hot warm cold fuzzed)
    if(NOT ${kind}_sources)
      continue()
    elseif(part)
      set(part weir_${name}_${kind})
      add_library(${part} OBJECT)
      target_sources(weir_${name} PRIVATE $<TARGET_OBJECTS:${part}>)
    else()
      set(part weir_${name})
    endif()
    target_sources(${part} PRIVATE ${${kind}_sources})
    even_batches(${part})
    set_property(GLOBAL APPEND PROPERTY WEIR_${kind}_OBJECTS $<TARGET_OBJECTS:${part}>)
    # PRIVATE: the right to include is not inherited, what must be linked is.
    target_include_directories(${part} PRIVATE ${root})
    foreach(used IN LISTS R_USES)
      get_target_property(used_root weir_${used} ROOM_ROOT)
      target_include_directories(${part} PRIVATE ${used_root})
    endforeach()
    target_link_libraries(${part} PRIVATE weir_flags Threads::Threads ${R_LIBS})
    set(options ${${kind}_options})
    if(name IN_LIST WEIR_QUICK_ROOMS)
      list(APPEND options -O0)
    endif()
    if(is_release AND NOT name IN_LIST catching_rooms)
      list(APPEND options -fno-exceptions)
    endif()
    precompile_headers(${part} ${options})
    # Without exceptions the JSON library aborts. Under another name, the linker keeps that code from those who catch.
    if(name MATCHES "^(adapters|connect)$")
      target_compile_definitions(${part} PRIVATE NLOHMANN_JSON_NAMESPACE_NO_VERSION=1)
    endif()
  endforeach()
  list(TRANSFORM R_USES PREPEND weir_)
  target_link_libraries(weir_${name} PRIVATE ${R_USES})
  set_property(GLOBAL APPEND PROPERTY WEIR_ROOMS ${name})
endfunction()

enable_testing()
# A room comes after the rooms that it uses.
foreach(dir IN ITEMS
    platform/base platform/obs platform/os platform/tls platform/net
    formats/record formats/schemas formats/parquet formats/xlsx formats/dialect
    language/syntax language/types language/binder language/sql language/pushdown language/pgsql
    storage/log storage/dedup storage/store
    engine/stream engine/definitions engine/planner engine/durable engine/flow engine/doctor engine/query engine/apply
    replication/consensus replication/replica replication/shard replication/cluster
    service/auth service/connection service/catalog service/feed service/intake service/statement service/login service/adapters service/archive service/connect service/alert
    protocol/page protocol/http protocol/tcp protocol/kafka protocol/postgres
    app/server app/cli)
  add_subdirectory(src/${dir})
endforeach()
if(WEIR_LIBRARY_SOURCES)
  link_portable_programs()
endif()

if(WEIR_TESTS)
  add_subdirectory(tests)
endif()
