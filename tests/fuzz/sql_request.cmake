fuzz_target(sql_request SOURCE sql_request.cc USES http statement auth intake cluster catalog shard query replica store sql log os obs record base binder definitions)
