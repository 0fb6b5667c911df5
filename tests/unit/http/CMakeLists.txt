room_test(http_test SHARDS 3
  SOURCES answer_spool_test.cc auth_test.cc browser_test.cc cloud_event_test.cc connection_test.cc large_body_test.cc filter_thread_test.cc foreign_test.cc idempotency_test.cc ingest_plan_test.cc ingest_test.cc live_text_test.cc loop_test.cc
          mailbox_test.cc media_type_test.cc parser_test.cc problem_test.cc objects_route_test.cc read_wait_test.cc result_writer_test.cc routes_test.cc page_route_test.cc openapi_test.cc
          sql_request_test.cc sql_route_test.cc streams_route_test.cc short_sql_test.cc web_socket_test.cc tails_test.cc view_feed_test.cc workers_test.cc ws_frame_test.cc ws_handshake_test.cc
  USES http statement feed auth intake page cluster catalog shard query replica sql store dedup log tls os obs record base binder
       pushdown definitions durable
  LIBS json zlib libzstd)
