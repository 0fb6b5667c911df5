set(node_uses base record obs os tls log dedup consensus store sql stream replica apply query shard catalog cluster intake http)
set(door_sources reloader.cc)
