fuzz_target(page_statement SOURCE page_statement.cc USES query store sql os record base binder)
