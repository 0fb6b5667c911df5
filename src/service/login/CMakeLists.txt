room(login LEVEL 11 SOURCES keyring.cc oidc.cc stored.cc detail/id_token.cc
  DECODERS detail/id_token.cc
  USES base obs os record sql log definitions replica shard cluster auth connection catalog
  LIBS json)
