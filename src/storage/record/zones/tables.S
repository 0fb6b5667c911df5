// The tables of time zones as they are in their files. One a version; detail/zone.cc lists them.
.section .rodata
.balign 16
.global weir_zones_2025b
.global weir_zones_2025b_end
weir_zones_2025b: .incbin "2025b.txt"
weir_zones_2025b_end: .byte 0
.section .note.GNU-stack,"",@progbits
