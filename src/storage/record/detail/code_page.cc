// The layout of the tables is described in encodings/make.py.
#include "record/detail/code_page.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/wire.h"
#include "record/inflate.h"

#include <algorithm>

extern "C" {
extern const char weir_encodings[];
extern const char weir_encodings_end[];
}

namespace weir::record {
namespace {

constexpr std::size_t single_units = 128, second_bytes = 192;
constexpr std::size_t double_units_end = single_units + 128 * second_bytes;
constexpr std::size_t gb18030_planes_begin = 189'000;  // the number of the sequence that stands for U+10000

}  // namespace

const std::vector<CodePage>& CodePage::all() {
    static const std::vector<CodePage> pages = [] {
        const auto size = static_cast<std::size_t>(&weir_encodings_end[0] - &weir_encodings[0]);
        const Result<std::string> tables = gunzip({weir_encodings, size}, limits::mib);
        CHECK(tables.has_value());
        std::vector<CodePage> made;
        for (std::string_view rest = tables.value(); !rest.empty();) {
            CodePage& page = made.emplace_back();
            const std::size_t line_end = rest.find('\n');
            for (std::size_t at = 0; at < line_end; at += page.names_.back().size() + 1)
                page.names_.emplace_back(rest.substr(at, std::min(rest.find(',', at), line_end) - at));
            WireReader in(rest.substr(line_end + 1));
            page.units_.resize(in.u32());
            char16_t before = 0;
            for (char16_t& unit : page.units_)
                unit = before = static_cast<char16_t>(before + in.u16());
            rest = in.take(in.left());
        }
        return made;
    }();
    return pages;
}

CodePage::Character CodePage::read(std::string_view text) const {
    const auto byte = [text](std::size_t i) -> std::size_t { return static_cast<unsigned char>(text[i]); };
    const char16_t single = units_[byte(0) - 0x80];
    if (single != 0 || units_.size() == single_units) return {single, 1};
    if (text.size() < 2) return {};
    if (byte(1) >= 0x40) return {units_[single_units + (byte(0) - 0x80) * second_bytes + byte(1) - 0x40], 2};
    if (units_.size() == double_units_end) return {0, 2};
    // GB18030 counts with a byte from 0x81 to 0xFE and a digit, twice.
    if (text.size() < 4) return {};
    std::size_t number = 0;
    for (const std::size_t i : {std::size_t{0}, std::size_t{2}}) {
        if (byte(i) < 0x81 || byte(i) > 0xFE || byte(i + 1) < '0' || byte(i + 1) > '9') return {0, 4};
        number = (number * 126 + byte(i) - 0x81) * 10 + byte(i + 1) - '0';
    }
    if (double_units_end + number < units_.size()) return {units_[double_units_end + number], 4};
    const bool is_in_planes = number >= gb18030_planes_begin && number - gb18030_planes_begin < 0x100000;
    return {is_in_planes ? static_cast<char32_t>(0x10000 + number - gb18030_planes_begin) : U'\0', 4};
}

}  // namespace weir::record
