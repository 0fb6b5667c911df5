room(definitions LEVEL 5
  SOURCES answering_sinks.cc catalog_kind.cc claims.cc customer_rows.cc definitions.cc flow_state.cc object_json.cc registry.cc sink_holds.cc stored_sql.cc stored_stream.cc undo_step.cc
          erased_keys.cc table_key.cc kinds/index.cc
          kinds/archive.cc kinds/bookkeeping.cc kinds/customer_access.cc kinds/dashboard.cc kinds/key.cc kinds/plain_view.cc
          kinds/connection.cc kinds/masked_name.cc kinds/query_parameters.cc kinds/revised.cc kinds/saved_query.cc
  USES base os record schemas binder sql log store stream
  LIBS json)
