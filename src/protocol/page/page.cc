#include "page/page.h"

#include <algorithm>

// Laid out by the assembler (embed.cmake): a compiler would need a second and 90 MB for the same bytes as an array.
#define PAGE_BYTES(name)      \
    extern const char name[]; \
    extern const char name##_end[];
extern "C" {
#include "embedded.inc"
}
#undef PAGE_BYTES

namespace weir::page {

std::span<const File> files() {
#define PAGE_FILE(name, type, bytes, size) \
    File{name, type, {bytes, static_cast<std::size_t>(bytes##_end - bytes)}, size},
    static const File all[] = {
#include "embedded.inc"
    };
#undef PAGE_FILE
    return all;
}

const File* find(std::string_view name) {
    const auto all = files();
    const auto found = std::find_if(all.begin(), all.end(), [&](const File& f) { return f.name == name; });
    return found == all.end() ? nullptr : &*found;
}

std::string_view version() {
#define PAGE_VERSION(text) return text;
#include "embedded.inc"
#undef PAGE_VERSION
}

}  // namespace weir::page
