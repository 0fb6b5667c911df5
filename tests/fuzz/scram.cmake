fuzz_target(scram SOURCE scram.cc USES auth sql obs os record base)
