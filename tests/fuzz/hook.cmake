fuzz_target(hook SOURCE hook.cc USES intake auth obs os record base)
