set(syntax_sources advice.cc flatten.cc parser.cc semantics_clause.cc stale_clause.cc tokens.cc tree.cc)
room(syntax LEVEL 2
  SOURCES ${syntax_sources}
  DECODERS ${syntax_sources}
  USES base record)
