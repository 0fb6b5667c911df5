set(node_uses base record obs os tls log dedup consensus store sql stream replica apply query shard catalog cluster intake http tcp)
set(door_sources reloader.cc tcp_door.cc tcp_settings.cc)
