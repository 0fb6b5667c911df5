fuzz_target(hook SOURCE hook.cc USES intake auth sql obs os record base)
