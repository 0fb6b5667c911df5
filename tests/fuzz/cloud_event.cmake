fuzz_target(cloud_event SOURCE cloud_event.cc USES http intake record base LIBS simdjson)
