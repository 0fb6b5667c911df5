room_test(schemas_test
  SOURCES avro_test.cc json_schema_test.cc json_tree_test.cc protobuf_test.cc stream_schemas_test.cc resolution_test.cc
  USES schemas record base)
