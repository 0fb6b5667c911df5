room(types LEVEL 2
  SOURCES aliases.cc function_rows.cc functions.cc type.cc
  USES base record)
