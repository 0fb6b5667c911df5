#!/usr/bin/env bash
# Makes an archive that takes the place of libicudata.a in the packages. It has only the tables of encodings, which are
# 5 of ICU's 31 MB.
#
#   packaging/icu-converters.sh LIBICUDATA FOLDER [PREFIX]
#
# The result is FOLDER/libicuconverters.a. PREFIX is how the names of the binary tools begin, for another architecture.
set -euo pipefail
source=$(realpath "$1") tools=${3:-}
PATH=$PATH:/usr/sbin # icupkg
mkdir -p "$2/whole"
cd "$2"

object=$("${tools}ar" t "$source") # icudt72l_dat.o
table=${object%_dat.o}.dat symbol=${object%l_dat.o}_dat
"${tools}ar" p "$source" "$object" >whole/all.o
"${tools}objcopy" -O binary -j .rodata whole/all.o "whole/$table"
icupkg --list "whole/$table" | grep -vE '\.cnv$|^cnvalias\.icu$' >whole/unused.txt
icupkg --remove whole/unused.txt "whole/$table" "$table"
rm -r whole

"${tools}as" -o converters.o <<TEXT
.section .rodata
.balign 16
.global $symbol
$symbol: .incbin "$table"
.section .note.GNU-stack,"",%progbits
TEXT
"${tools}ar" rcsD libicuconverters.a converters.o
