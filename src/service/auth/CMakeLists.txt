room(auth LEVEL 5 SOURCES activity.cc api_key.cc authenticator.cc meter.cc USES base obs os sql)
