room(cluster LEVEL 7
  SOURCES leader_proxy.cc members.cc hello.cc founding.cc links.cc peers.cc roster.cc cluster_view.cc changes.cc commands.cc report.cc controller.cc
          detail/frames.cc detail/handshake.cc detail/connection.cc detail/resolver.cc detail/link_loop.cc
  DECODERS members.cc hello.cc founding.cc report.cc detail/frames.cc detail/handshake.cc
  USES base record obs os tls log dedup consensus store sql stream replica apply shard)
