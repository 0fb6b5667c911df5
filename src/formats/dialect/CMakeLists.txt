set(dialect_sources bulk.cc envelope.cc influx.cc loki.cc otlp.cc prometheus.cc
    detail/line_writer.cc detail/otlp_json.cc detail/otlp_schema.cc)
room(dialect LEVEL 2
  SOURCES ${dialect_sources}
  DECODERS ${dialect_sources}
  USES base record)
