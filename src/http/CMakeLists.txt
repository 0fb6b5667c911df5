room(http LEVEL 9
  SOURCES auth.cc browser.cc call.cc cloud_event.cc cluster_route.cc config_route.cc connection.cc door_metrics.cc https.cc ingest_answer.cc ingest_plan.cc json_object.cc json_text.cc loop.cc
          mailbox.cc media_type.cc parser.cc problem.cc queries_route.cc read_wait.cc page_route.cc
          result_writer.cc routes.cc server.cc short_sql.cc sql_request.cc sql_route.cc streams_route.cc workers.cc
          ws_frame.cc ws_handshake.cc events_route.cc filter_thread.cc histogram_route.cc history_route.cc live_door.cc live_request.cc
          live_text.cc socket.cc stream_feed.cc tails.cc tails_serve.cc view_feed.cc
  DECODERS cloud_event.cc ingest_plan.cc json_object.cc json_text.cc live_request.cc media_type.cc parser.cc routes.cc sql_request.cc ws_frame.cc
  USES base record page obs os tls log consensus store sql replica apply query shard catalog cluster intake
  LIBS libuv beast json)
