room(auth LEVEL 5 SOURCES api_key.cc authenticator.cc USES base obs os sql)
