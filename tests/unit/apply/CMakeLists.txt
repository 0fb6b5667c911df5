room_test(apply_test
  SOURCES activity_tables_test.cc applier_test.cc build_test.cc checkpoint_test.cc claims_test.cc column_reads_test.cc definitions_test.cc emission_test.cc
          failover_test.cc flows_test.cc limits_test.cc logs_test.cc look_test.cc object_store_test.cc old_rules_test.cc readers_test.cc
          recovery_test.cc repair_test.cc replacement_test.cc rewrites_test.cc rows_test.cc sections_test.cc spill_test.cc stored_rows_test.cc
          stream_schemas_test.cc topics_test.cc disk_space_test.cc cut_rules_test.cc flow_costs_test.cc
          ../../support/sim_state_store.cc
  USES apply base os record schemas binder sql log dedup store stream definitions planner durable query
  LIBS sqlite3)
