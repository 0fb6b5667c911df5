room(types LEVEL 2
  SOURCES function_rows.cc functions.cc type.cc
  USES base record)
