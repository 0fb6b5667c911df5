room(tcp LEVEL 9
  SOURCES server.cc listener.cc detail/backlog.cc detail/framer.cc detail/loop.cc detail/sender.cc detail/syslog.cc
  DECODERS listener.cc detail/framer.cc detail/syslog.cc
  USES base record obs os tls log store sql replica apply shard catalog intake
  LIBS libuv)
