fuzz_target(client_streams SOURCE client_streams.cc USES cli server record base LIBS json)
