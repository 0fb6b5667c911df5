room(consensus LEVEL 3 SOURCES
  group.cc leadership.cc members.cc membership.cc message.cc receive.cc trail.cc raft_core.c
  USES base LIBS raft)
set_target_properties(weir_consensus PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)  # CMake cannot share them with a file of C
