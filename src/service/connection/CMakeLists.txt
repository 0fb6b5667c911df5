room(connection LEVEL 5
  SOURCES connection.cc environment.cc http_client.cc mail.cc oauth.cc outbound.cc request.cc secrets.cc url.cc webhook.cc
          detail/curl.cc
  USES base record os tls
  LIBS clients)
