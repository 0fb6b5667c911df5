room(http LEVEL 12
  SOURCES answer_spool.cc metering.cc bearer.cc browser.cc call.cc cloud_event.cc routes/cluster_route.cc routes/config_route.cc routes/dashboards_route.cc connection.cc server_metrics.cc ingest_answer.cc ingest_plan.cc json_object.cc loop.cc
          mailbox.cc open_ingest.cc media_type.cc parquet_result.cc parser.cc problem.cc routes/objects_route.cc read_wait.cc routes/page_route.cc
          result_writer.cc routes.cc server.cc short_sql.cc starting_server.cc sql_request.cc routes/plan_route.cc routes/proposal_route.cc routes/undo_route.cc routes/unpack_route.cc routes/resend_route.cc routes/sql_route.cc routes/streams_route.cc workers.cc
          live/ws_frame.cc live/ws_handshake.cc routes/events_route.cc live/filter_thread.cc routes/groups_route.cc routes/history_route.cc live/live_server.cc live/live_request.cc
          foreign/elastic.cc foreign/influx.cc foreign/otlp.cc foreign/push.cc foreign/request.cc
          passing/guest.cc passing/pass.cc registry/registry_route.cc routes/iceberg_route.cc routes/keys_route.cc routes/login_route.cc
          serving/description.cc serving/embedded_route.cc serving/endpoint.cc serving/rows_route.cc serving/shared_runs.cc serving/tiles.cc serving/token_check.cc serving/tokens_route.cc
          live/live_text.cc live/web_socket.cc live/stream_feed.cc live/tails.cc live/tails_serve.cc live/token_tails.cc live/view_feed.cc
          routes/connections_route.cc routes/search_route.cc
  DECODERS cloud_event.cc ingest_plan.cc json_object.cc live/live_request.cc media_type.cc parser.cc routes.cc sql_request.cc live/ws_frame.cc
  USES base obs os tls net record schemas parquet dialect syntax binder sql log store stream definitions planner query consensus replica shard cluster auth
       catalog feed intake statement login page
  LIBS beast json)
