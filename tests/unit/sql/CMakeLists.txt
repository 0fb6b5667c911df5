room_test(sql_test
  SOURCES alter_test.cc bound_sql_test.cc canonical_test.cc contract_definitions_test.cc difference_test.cc flow_test.cc
          parse_alert_test.cc parse_connector_test.cc parse_index_test.cc parse_test.cc result_key_test.cc same_definition_test.cc served_query_test.cc
          stream_scope_test.cc tile_query_test.cc stream_defaults_test.cc topic_test.cc origin_test.cc usual_spellings_test.cc
  USES sql base record binder)
