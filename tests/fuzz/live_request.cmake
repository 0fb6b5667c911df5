fuzz_target(live_request SOURCE live_request.cc USES http intake store query sql log os record base binder)
