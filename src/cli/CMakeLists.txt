set(cli_uses base record obs os tls log dedup consensus store sql stream replica apply query shard catalog cluster intake http tcp server)

room(cli LEVEL 11
  SOURCES exit_code.cc console.cc config_command.cc backup_command.cc key_command.cc client.cc pipe.cc rows.cc
          raw_json.cc sql_command.cc sql_completion.cc statement_history.cc line_editor.cc sql_shell.cc access_log.cc
          event_lines.cc json_events.cc event_format.cc event_input.cc stream_columns.cc produce.cc query_command.cc
          event_stream.cc tail_page.cc tail.cc node_command.cc inspect.cc histogram.cc load.cc load_run.cc own_server.cc
          own_nodes.cc bench.cc bench_parts.cc bench_sql.cc bench_dedup.cc bench_wal.cc nexmark.cc nexmark_queries.cc
          bench_nexmark.cc demo_traffic.cc demo_failover.cc demo.cc offline.cc doctor.cc dump.cc tree.cc help.cc
          completion.cc man_page.cc run_command.cc cli.cc port_holder.cc serve.cc
  DECODERS config_command.cc pipe.cc raw_json.cc access_log.cc json_events.cc event_format.cc event_stream.cc tail.cc
  USES ${cli_uses}
  LIBS cpp-httplib json cli11 zlib libzstd libedit)
# A debug build's commands run once: to optimise them costs more than it brings, and this is the largest room.
target_compile_options(weir_cli PRIVATE $<$<CONFIG:Debug>:-O0>)

# The program. Its main.cc may include what the room may.
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
  add_executable(weir ${CMAKE_SOURCE_DIR}/src/cli/main.cc)
  foreach(used IN LISTS cli_uses ITEMS cli)
    get_target_property(used_root weir_${used} ROOM_ROOT)
    target_include_directories(weir PRIVATE ${used_root})
  endforeach()
  target_link_libraries(weir PRIVATE weir_cli weir_flags Threads::Threads)
  set_target_properties(weir PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  # `cmake --install build/release`: the program, and what it says about itself.
  install(TARGETS weir RUNTIME DESTINATION bin)
  foreach(page IN ITEMS "man:share/man/man1/weir.1" "completion bash:share/bash-completion/completions/weir"
                        "completion zsh:share/zsh/site-functions/_weir" "completion fish:share/fish/vendor_completions.d/weir.fish")
    string(REPLACE ":" ";" words_and_file "${page}")
    list(GET words_and_file 0 words)
    list(GET words_and_file 1 file)
    string(REPLACE " " "\" \"" words "${words}")
    get_filename_component(folder ${file} DIRECTORY)
    install(CODE "
      file(MAKE_DIRECTORY \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${folder}\")
      execute_process(COMMAND \"${CMAKE_BINARY_DIR}/weir\" \"${words}\"
                      OUTPUT_FILE \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${file}\" COMMAND_ERROR_IS_FATAL ANY)")
  endforeach()
endif()
