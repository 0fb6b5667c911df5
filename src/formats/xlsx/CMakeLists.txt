room(xlsx LEVEL 2
  SOURCES sheet.cc detail/cell_text.cc detail/xml_part.cc
  DECODERS sheet.cc detail/cell_text.cc detail/xml_part.cc
  USES base record LIBS expat minizip)
