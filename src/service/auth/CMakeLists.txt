room(auth LEVEL 5 SOURCES activity.cc api_key.cc authenticator.cc hook.cc meter.cc origins.cc rate_limiter.cc scram.cc token.cc DECODERS hook.cc scram.cc token.cc USES base obs os sql)
