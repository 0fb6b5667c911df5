room(connection LEVEL 5
  SOURCES connection.cc http_client.cc oauth.cc outbound.cc proxy.cc request.cc secrets.cc webhook.cc
  USES base record os tls
  LIBS cpp-httplib)
