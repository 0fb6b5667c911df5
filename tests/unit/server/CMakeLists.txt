room_test(server_test
  SOURCES text_file_test.cc config_file_test.cc setting_values_test.cc settings_test.cc tcp_settings_test.cc connection_settings_test.cc
          certificate_watch_test.cc current_settings_test.cc identity_test.cc server_tables_test.cc requested_connections_test.cc
          format_gate_test.cc
  USES server base record obs os tls log dedup store sql query shard cluster intake auth connection feed http tcp kafka postgres binder
       definitions catalog replica
  LIBS libcrypto)
