fuzz_target(syslog SOURCE syslog.cc USES tcp os record base LIBS simdjson)
