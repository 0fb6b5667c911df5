room_test(sim_test
  SOURCES guards_test.cc one_life_test.cc one_node_test.cc three_nodes_test.cc one_node.cc history.cc ../support/sim_vfs.cc ../support/sim_state_store.cc
  USES base record obs os log dedup consensus store sql stream replica apply shard
  LIBS sqlite3)
