room(server LEVEL 13
  SOURCES text_file.cc config_file.cc setting_values.cc setting_records.cc file_settings.cc root_key.cc first_key.cc settings.cc
          current_settings.cc reloader.cc doors.cc tcp_settings.cc connection_settings.cc hook_settings.cc added_connections.cc identity.cc data_directory.cc cluster_member.cc node.cc
          activity_writer.cc tracer.cc server_tables.cc health_table.cc node_metrics.cc sampler.cc resume.cc test_node.cc
          protected_table.cc format_gate.cc connection_changes.cc connection_files.cc requested_connections.cc
  DECODERS text_file.cc config_file.cc setting_values.cc file_settings.cc settings.cc
  USES base obs os tls record schemas binder sql log dedup store stream definitions planner query consensus replica shard cluster auth
       connection catalog feed intake statement login connect alert http tcp kafka postgres
  LIBS json tomlplusplus)
