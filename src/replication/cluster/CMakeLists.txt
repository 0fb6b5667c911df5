room(cluster LEVEL 7
  SOURCES any_node.cc members.cc hello.cc founding.cc links.cc peers.cc picture.cc report.cc steward.cc
          detail/frames.cc detail/handshake.cc detail/connection.cc detail/resolver.cc detail/link_loop.cc
  DECODERS members.cc hello.cc founding.cc report.cc detail/frames.cc detail/handshake.cc
  USES base record obs os tls log dedup consensus store sql stream replica apply shard)
