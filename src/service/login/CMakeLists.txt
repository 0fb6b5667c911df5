room(login LEVEL 8 SOURCES keyring.cc oidc.cc stored.cc detail/id_token.cc
  DECODERS detail/id_token.cc
  USES base record schemas obs os log consensus store sql stream replica apply shard catalog cluster auth connection
  LIBS json)
