room(tcp LEVEL 12
  SOURCES server.cc listener.cc detail/backlog.cc detail/framer.cc detail/loop.cc detail/sender.cc detail/syslog.cc detail/syslog_header.cc
  DECODERS listener.cc detail/framer.cc detail/syslog.cc detail/syslog_header.cc
  USES base obs os tls net record sql log definitions replica shard auth catalog intake)
