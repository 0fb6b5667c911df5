room_test(cli_test
  SOURCES config_command_test.cc key_command_test.cc console_test.cc exit_code_test.cc raw_json_test.cc rows_test.cc
          access_log_test.cc event_lines_test.cc json_events_test.cc event_format_test.cc event_input_test.cc
          stream_columns_test.cc pipe_test.cc line_editor_test.cc client_test.cc sql_command_test.cc
          sql_completion_test.cc statement_history_test.cc produce_test.cc event_stream_test.cc tail_test.cc
          status_test.cc node_command_test.cc histogram_test.cc load_test.cc load_run_test.cc own_server_test.cc
          bench_test.cc bench_kinds_test.cc nexmark_test.cc demo_traffic_test.cc demo_test.cc doctor_test.cc
          inspect_test.cc help_test.cc completion_test.cc cli_test.cc port_holder_test.cc query_command_test.cc test_file_test.cc
  USES cli server base record obs os tls log dedup store sql stream query shard cluster intake auth feed http tcp kafka postgres binder
       definitions durable
  LIBS zlib libcrypto)
