room(auth LEVEL 5 SOURCES activity.cc api_key.cc authenticator.cc meter.cc scram.cc DECODERS scram.cc USES base obs os sql)
