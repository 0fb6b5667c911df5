room(net LEVEL 4 SOURCES loop.cc proxy_header.cc socket.cc DECODERS proxy_header.cc USES base os tls LIBS libuv)
