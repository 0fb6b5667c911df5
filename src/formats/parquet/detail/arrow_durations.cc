#include "parquet/detail/arrow_durations.h"

#include "base/concat.h"
#include "base/encodings.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace weir::parquet::detail {
namespace {

// Places are offsets in the buffer. 0 stands for an absent field, and everything beyond the end reads as 0.
struct FlatBuffer {
    std::string_view bytes;

    std::uint32_t number(std::size_t at, std::size_t size) const {
        if (at == 0 || at > bytes.size() || size > bytes.size() - at) return 0;
        std::uint32_t value = 0;
        for (std::size_t i = size; i-- > 0;)
            value = (value << 8U) | static_cast<unsigned char>(bytes[at + i]);
        return value;
    }

    std::size_t follow(std::size_t at) const { return at == 0 ? 0 : at + number(at, 4); }

    std::size_t field(std::size_t table, std::size_t id) const {
        const std::size_t vtable = static_cast<std::uint32_t>(table - number(table, 4)), slot = 4 + 2 * id;
        const std::size_t offset = slot < number(vtable, 2) ? number(vtable + slot, 2) : 0;
        return offset == 0 ? 0 : table + offset;
    }
};

}  // namespace

std::vector<std::string> notes_of_durations(const Footer& footer) {
    constexpr std::size_t root_at = 8, message_header = 2, schema_fields = 1, type_kind = 2, type_table = 3;
    constexpr std::uint32_t duration_kind = 18, default_unit = 1;
    constexpr std::array units{"seconds", "milliseconds", "microseconds", "nanoseconds"};
    const auto entry =
        std::ranges::find_if(footer.metadata, [](const auto& pair) { return pair.first == "ARROW:schema"; });
    if (entry == footer.metadata.end()) return {};
    const std::string bytes = bytes_of_base64(entry->second).value_or("");
    const FlatBuffer in{bytes};
    const std::size_t schema = in.follow(in.field(in.follow(root_at), message_header));
    const std::size_t fields = in.follow(in.field(schema, schema_fields));
    std::vector<std::string> notes;
    // Arrow's fields are the root's children, in the same order.
    std::int64_t nested = 0;
    for (std::size_t s = 1, f = 0; s < footer.schema.size() && f < in.number(fields, 4); ++s) {
        const bool is_top_level = nested == 0;
        nested += footer.schema[s].children - (is_top_level ? 0 : 1);
        if (!is_top_level) continue;
        const std::size_t field = in.follow(fields + 4 * ++f);
        if (in.number(in.field(field, type_kind), 1) != duration_kind) continue;
        const std::size_t unit_at = in.field(in.follow(in.field(field, type_table)), 0);
        const std::uint32_t unit = unit_at == 0 ? default_unit : in.number(unit_at, 2);
        if (unit < units.size())
            notes.push_back(concat("column ", footer.schema[s].name, " has durations, which are stored as a number of ",
                                   units[unit]));
    }
    return notes;
}

}  // namespace weir::parquet::detail
