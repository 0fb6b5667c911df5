# The programs that test: one for each group of src/, the simulation, and the fuzz targets.
find_package(Catch2 3 REQUIRED)
# The server against which the HTTP client is tested. The program itself does not link it.
pkg_check_modules(CPP_HTTPLIB REQUIRED cpp-httplib)
add_library(ext_httplib INTERFACE)
target_link_libraries(ext_httplib INTERFACE ${CPP_HTTPLIB_LINK_LIBRARIES})

# Where it is installed, gold links the test programs, because it takes half of the time of ld.
find_program(GOLD ld.gold)
if(GOLD AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld")
  set(quick_linker -fuse-ld=gold)
endif()

add_library(test_strings OBJECT EXCLUDE_FROM_ALL support/strings.cc)
target_link_libraries(test_strings PRIVATE weir_flags)

# Only paths.cc knows absolute paths, because a file that holds one must be compiled again for each checkout.
add_library(test_main STATIC EXCLUDE_FROM_ALL support/main.cc support/paths.cc)
target_include_directories(test_main PRIVATE .)
target_link_libraries(test_main PRIVATE weir_flags Catch2::Catch2)
set_source_files_properties(support/paths.cc PROPERTIES COMPILE_DEFINITIONS
  "WEIR_SOURCE_DIR=\"${CMAKE_SOURCE_DIR}\";WEIR_TEST_WORKER=\"$<TARGET_FILE:query_test_worker>\"")

# The simulated disk, for each test program and fuzz target that uses the room os.
add_library(test_sim_disk STATIC EXCLUDE_FROM_ALL support/sim_disk.cc)
target_include_directories(test_sim_disk PUBLIC . PRIVATE ${CMAKE_BINARY_DIR}/rooms/base ${CMAKE_BINARY_DIR}/rooms/os)
target_link_libraries(test_sim_disk PRIVATE weir_flags weir_os weir_base)

# use_rooms(TARGET USES room ... LIBS library ...): the target may include them, and is linked with them.
function(use_rooms target)
  cmake_parse_arguments(U "" "" "USES;LIBS" ${ARGN})
  foreach(used IN LISTS U_USES)
    get_target_property(used_root weir_${used} ROOM_ROOT)
    target_include_directories(${target} PRIVATE ${used_root})
    target_link_libraries(${target} PRIVATE weir_${used})
  endforeach()
  if("os" IN_LIST U_USES)
    target_link_libraries(${target} PRIVATE test_sim_disk)
  endif()
  list(TRANSFORM U_LIBS PREPEND ext_)
  target_link_libraries(${target} PRIVATE weir_flags Threads::Threads ${U_LIBS})
endfunction()

# test_program(NAME): the Catch2 program tests/NAME of the build folder. room_test() gives it its files.
function(test_program name)
  add_executable(${name})
  target_include_directories(${name} PRIVATE .)
  # A test's own code runs once: to optimise it costs more than it brings. What it tests keeps its preset's level.
  # No try block around each assertion: our code throws nothing.
  precompile_headers(${name} -O0 -DCATCH_CONFIG_FAST_COMPILE)
  target_link_options(${name} PRIVATE $<TARGET_OBJECTS:test_strings> ${quick_linker})
  set_target_properties(${name} PROPERTIES LINK_DEPENDS $<TARGET_OBJECTS:test_strings>)
  add_dependencies(${name} test_strings)
  target_link_libraries(${name} PRIVATE test_main Catch2::Catch2)
endfunction()

# room_test(ROOM_test SOURCES a_test.cc ... USES room ... LIBS library ... [ALONE a_test.cc ...] [SHARDS n]): adds a room's
# tests to the program of its group. ctest runs them in a process of their own, or in n processes side by side.
#   ALONE: those of its sources that cannot be compiled together with others.
function(room_test name)
  cmake_parse_arguments(T "" "SHARDS" "SOURCES;USES;LIBS;ALONE" ${ARGN})
  string(REGEX REPLACE "_test$" "" room ${name})
  set(program ${name})
  if(TARGET weir_${room})
    group_of(${room})
    set(program ${group}_test)
  endif()
  # Two rooms can name the same helper.
  foreach(file IN LISTS T_SOURCES)
    cmake_path(ABSOLUTE_PATH file NORMALIZE OUTPUT_VARIABLE path)
    target_sources(${program} PRIVATE ${path})
    if(NOT file MATCHES "_test[.]cc$")  # It uses the house's CHECK, whose name Catch2 takes. Simulated machines run long.
      set_source_files_properties(${path} TARGET_DIRECTORY ${program}
        PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -O1)
    elseif(file IN_LIST T_ALONE)
      set_source_files_properties(${path} TARGET_DIRECTORY ${program} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()
  endforeach()
  use_rooms(${program} USES ${T_USES} LIBS ${T_LIBS})
  set(longest apply_test cli_test log_test query_test stream_test http_test sim_test)  # the last here begins first
  list(FIND longest ${name} cost)
  if(NOT T_SHARDS)
    set(T_SHARDS 1)
  endif()
  math(EXPR last "${T_SHARDS} - 1")
  foreach(shard RANGE ${last})
    string(REPLACE ".0" "" entry ${name}.${shard})
    add_test(NAME ${entry} COMMAND ${program} --shard-count ${T_SHARDS} --shard-index ${shard} "[${room}/]${WEIR_TEST_CASES}"
      $<$<BOOL:${WEIR_TEST_CASES}>:--allow-running-no-tests> COMMAND_EXPAND_LISTS)
    set_tests_properties(${entry} PROPERTIES TIMEOUT 900 COST ${cost})
  endforeach()
endfunction()

# Sets `group` to the folder of src/ that has this room.
function(group_of room)
  get_target_property(folder weir_${room} SOURCE_DIR)
  cmake_path(GET folder PARENT_PATH folder)
  cmake_path(GET folder FILENAME group)
  return(PROPAGATE group)
endfunction()

# fuzz_target(NAME SOURCE a.cc USES room ... LIBS library ...): with WEIR_FUZZ a libFuzzer program.
function(fuzz_target name)
  if(NOT WEIR_FUZZ)
    return()
  endif()
  cmake_parse_arguments(F "" "SOURCE" "USES;LIBS" ${ARGN})
  add_executable(fuzz_${name} ${F_SOURCE})
  set_target_properties(fuzz_${name} PROPERTIES UNITY_BUILD OFF)
  use_rooms(fuzz_${name} USES ${F_USES} LIBS ${F_LIBS})
  target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer-no-link)
  target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  set_target_properties(fuzz_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
endfunction()

get_property(rooms GLOBAL PROPERTY WEIR_ROOMS)
set(programs "")
set(libraries "")
foreach(room IN LISTS rooms)
  group_of(${room})
  if(NOT TARGET ${group}_test)
    test_program(${group}_test)
    list(APPEND programs ${group}_test)
  endif()
  add_subdirectory(unit/${room})
  list(APPEND libraries $<TARGET_PROPERTY:weir_${room},ROOM_LEVEL>:$<TARGET_FILE:weir_${room}>)
endforeach()
foreach(program IN LISTS programs)
  even_batches(${program})
endforeach()
add_test(NAME room_symbols COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tidy/room_symbols.py ${libraries})
test_program(sim_test)
add_subdirectory(sim)
add_subdirectory(fuzz)
