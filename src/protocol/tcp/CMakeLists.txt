room(tcp LEVEL 9
  SOURCES server.cc listener.cc detail/backlog.cc detail/framer.cc detail/loop.cc detail/sender.cc detail/syslog.cc detail/syslog_header.cc
  DECODERS listener.cc detail/framer.cc detail/syslog.cc detail/syslog_header.cc
  USES base record obs os tls net log store sql replica apply shard catalog intake auth)
