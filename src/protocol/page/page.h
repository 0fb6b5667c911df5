// The built-in page: the files of web-ui/dist, in the program itself. What they are and how they are made tells
// web-ui/README.md; which address serves which is http/routes/page_route.cc.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace weir::page {

struct File {
    std::string_view name;          // "app.js"
    std::string_view content_type;  // a literal
    std::string_view gzip;          // the bytes, compressed (RFC 1952)
    std::size_t size;               // before
};

std::span<const File> files();  // sorted by name
const File* find(std::string_view name);
// 16 hexadecimal digits that differ whenever a byte or a name of any file does.
std::string_view version();

}  // namespace weir::page
