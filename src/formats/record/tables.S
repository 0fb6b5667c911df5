// Tables that are part of the program, as they are in their files: time zones in each of their versions (detail/zone.cc).
.section .rodata
.balign 16
.global weir_zones_2025b, weir_zones_2025b_end
weir_zones_2025b: .incbin "zones/2025b.txt"
weir_zones_2025b_end: .byte 0
.global weir_zones_2026f, weir_zones_2026f_end
weir_zones_2026f: .incbin "zones/2026f.txt"
weir_zones_2026f_end: .byte 0
.section .note.GNU-stack,"",@progbits
