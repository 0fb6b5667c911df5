room(consensus LEVEL 3 SOURCES
  group.cc leadership.cc members.cc membership.cc message.cc receive.cc trail.cc raft_core.c
  USES base LIBS raft)
