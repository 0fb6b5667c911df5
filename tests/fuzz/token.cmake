fuzz_target(token SOURCE token.cc USES auth os sql base)
