set(cli_uses base obs os tls net record parquet xlsx syntax types binder sql log dedup store stream definitions planner durable doctor apply query
       consensus replica shard cluster auth connection catalog feed intake statement login adapters archive connect alert http tcp kafka
       postgres server)

room(cli LEVEL 14
  SOURCES exit_code.cc console.cc config_command.cc client/backup_command.cc key_command.cc client/client.cc client/pipe.cc client/rows.cc
          client/raw_json.cc shell/sql_command.cc shell/sql_completion.cc shell/statement_history.cc shell/line_editor.cc shell/sql_shell.cc produce/access_log.cc
          produce/event_lines.cc produce/json_events.cc produce/event_format.cc produce/event_input.cc produce/stream_columns.cc produce/produce.cc client/query_command.cc client/schema_command.cc client/resend_command.cc
          produce/appended_events.cc produce/binary_rows.cc produce/declare.cc produce/multiline.cc produce/unpack_worker.cc produce/follow.cc produce/produce_command.cc
          client/event_stream.cc client/tail_page.cc client/tail.cc client/connection_add.cc client/connection_command.cc client/connector_commands.cc client/apply_command.cc client/dashboard_command.cc client/group_command.cc client/node_command.cc client/status.cc client/histogram.cc bench/load.cc bench/load_run.cc demo/own_server.cc
          demo/own_nodes.cc bench/bench.cc bench/bench_parts.cc bench/bench_sql.cc bench/bench_dedup.cc bench/bench_wal.cc bench/bench_kafka.cc bench/kafka_client.cc bench/nexmark.cc bench/nexmark_queries.cc
          bench/bench_nexmark.cc demo/demo_traffic.cc demo/demo_failover.cc demo/demo.cc offline/offline.cc offline/doctor.cc offline/inspect.cc offline/force_reconfigure.cc offline/restore.cc offline/archive_command.cc command.cc commands.cc parse.cc help.cc
          undo/undo_command.cc undo/undo_delete.cc undo/undo_drop.cc undo/undo_server.cc completion.cc cli.cc port_holder.cc serve.cc
          test/expected_rows.cc test/test_file.cc test/test_session.cc test/test_verdict.cc test/test_command.cc
          client/search_command.cc undo/undo_append.cc undo/undo_readers.cc undo/undo_marks.cc client/why_command.cc
  DECODERS config_command.cc client/pipe.cc client/raw_json.cc produce/access_log.cc produce/json_events.cc produce/event_format.cc client/event_stream.cc client/tail.cc
  USES ${cli_uses}
  LIBS json cli11 zlib libzstd libedit)
# CLI11 throws, and only this file knows it.
set_source_files_properties(parse.cc PROPERTIES COMPILE_OPTIONS -fexceptions)
# A debug build's commands run once: to optimise them costs more than it brings, and this is the largest room.
target_compile_options(weir_cli PRIVATE $<$<CONFIG:Debug>:-O0>)

# The program. Its main.cc may include what the room may.
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
  add_executable(weir main.cc)
  foreach(used IN LISTS cli_uses ITEMS cli)
    get_target_property(used_root weir_${used} ROOM_ROOT)
    target_include_directories(weir PRIVATE ${used_root})
  endforeach()
  target_link_libraries(weir PRIVATE weir_cli weir_flags Threads::Threads)
  link_hot_objects_first(weir)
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
      execute_process(COMMAND ${CMAKE_CROSSCOMPILING_EMULATOR} \"${CMAKE_BINARY_DIR}/weir\" \"${words}\"
                      OUTPUT_FILE \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${file}\" COMMAND_ERROR_IS_FATAL ANY)")
  endforeach()
endif()
