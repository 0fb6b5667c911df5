set(schemas_sources
    json_tree.cc resolution.cc schema.cc stream_schemas.cc detail/json_output.cc
    avro/avro_compare.cc avro/avro_parse.cc avro/avro_read.cc
    json/json_compare.cc json/json_parse.cc json/json_validate.cc
    protobuf/protobuf_compare.cc protobuf/protobuf_parse.cc protobuf/protobuf_read.cc
    connect_envelope.cc)
room(schemas LEVEL 2
  SOURCES ${schemas_sources}
  DECODERS ${schemas_sources}
  USES base record LIBS re2 protobuf)
