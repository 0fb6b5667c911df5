room(login LEVEL 8 SOURCES keyring.cc oidc.cc stored.cc
  USES base record schemas obs os log consensus store sql stream replica apply shard catalog cluster auth connection
  LIBS json)
