fuzz_target(syntax SOURCE syntax.cc USES syntax record base)
