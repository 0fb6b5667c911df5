set(pgsql_sources
    detail/buckets.cc detail/calendar.cc detail/calls.cc detail/casts.cc detail/catalog.cc detail/catalog_columns.cc detail/changes.cc
    detail/expressions.cc detail/lexer.cc detail/queries.cc detail/rows.cc detail/sources.cc
    detail/views.cc
    lexemes.cc outline.cc reasons.cc translate.cc types.cc definition.cc names.cc row_statement.cc)
room(pgsql LEVEL 4
  SOURCES ${pgsql_sources}
  DECODERS ${pgsql_sources}
  USES base record syntax types binder)
