room_test(tcp_test SOURCES backlog_test.cc server_test.cc framer_test.cc listener_test.cc syslog_test.cc
  USES tcp intake catalog shard replica sql store dedup log net tls os obs record base binder definitions)
