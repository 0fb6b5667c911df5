// Which pages an LMDB file lists as free, read from the file and not through LMDB's map.
//
// LMDB writes no page that came and went within one transaction, so a whole file may end before its last page. One that
// was cut short looks the same, and reading it through the map ends the process by SIGBUS. The list of free pages tells
// the two apart.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace weir::stream::detail {

// How many free pages have this number or a higher one. nullopt: the list itself is not all in the file, or is no such
// list. Format: LMDB 0.9 (mdb.c: MDB_meta, MDB_page, MDB_node; the free database, whose values are counted page
// numbers).
std::optional<std::uint64_t> lmdb_free_pages_from(std::uint64_t first, const std::string& path, std::size_t page_bytes);

}  // namespace weir::stream::detail
