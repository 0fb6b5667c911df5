// MASK: its syntax, and which columns a mask may cover.
#include "record/path.h"
#include "sql/detail/parsers.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

using record::Mask;

constexpr std::size_t masks_max = 64;
constexpr std::int64_t last_characters_max = 64;

// Whether one of the two paths leads through the other.
bool overlaps(const Mask& mask, const record::Column& column) {
    const auto is_same = [](const record::PathStep& masked, const record::PathStep& read) {
        return (masked.index == read.index && same_word(masked.name, read.name)) ||
               (masked.index == record::PathStep::any_index && read.index >= 0);
    };
    const auto steps = static_cast<std::ptrdiff_t>(std::min(mask.path.size(), column.path.size()));
    return column.source == record::ColumnSource::value &&
           std::equal(mask.path.begin(), mask.path.begin() + steps, column.path.begin(), is_same);
}

bool is_key_column(const CreateStream& stream, std::size_t c) {
    const auto index = static_cast<int>(c);
    return index == stream.schema.partition_by || std::ranges::count(stream.schema.dedup_key, index) > 0 ||
           std::ranges::count(stream.primary_key, index) > 0;
}

// Empty: the column can read what the mask leaves.
std::string mask_fault(const CreateStream& stream, const Mask& mask, std::size_t c) {
    const record::Column& column = stream.schema.columns[c];
    if (!overlaps(mask, column)) return {};
    const bool is_gone = mask.path.size() < column.path.size() || mask.kind == Mask::Kind::null;
    if (static_cast<int>(c) == stream.schema.event_time) return "is the EVENT TIME, which cannot be masked";
    if (is_key_column(stream, c) && (is_gone || mask.kind != Mask::Kind::hash))
        return "is part of a key, so its own path can only be masked AS HASH";
    if (mask.path.size() > column.path.size()) return {};
    if (is_gone) return column.not_null && column.default_sql.empty() ? "is NOT NULL, and would always be NULL" : "";
    const bool takes_text = column.type == record::ColumnType::json || column.declared_type() == "TEXT";
    return takes_text ? "" : "is " + column.declared_type() + ", but HASH and LAST give text: make it TEXT";
}

Result<Mask> parse_mask(Cursor& cursor) {
    const Token& token = cursor.peek();
    Mask mask;
    mask.path_text = TRY(cursor.string("a JSON path in quotes, such as '$.password'"));
    auto steps = record::parse_path(mask.path_text, true);
    if (!steps) return cursor.error(token, "MASK: " + steps.error().detail);
    mask.path = std::move(steps).value();
    if (mask.path.empty() || mask.path[0].index != -1)
        return cursor.error(token, "MASK needs the path of a member, such as '$.password'");
    TRY(cursor.expect({"AS"}));
    if (cursor.accept({"NULL"})) return mask;
    mask.kind = Mask::Kind::hash;
    if (cursor.accept({"HASH"})) return mask;
    if (!cursor.accept({"LAST"})) return cursor.unexpected({"NULL", "HASH", "LAST"});
    mask.kind = Mask::Kind::last;
    mask.characters = static_cast<std::size_t>(TRY(cursor.integer("LAST", 1, last_characters_max)));
    return mask;
}

}  // namespace

Result<std::vector<Mask>> parse_masks(Cursor& cursor) {
    std::vector<Mask> masks;
    TRY(cursor.expect_op("(", "MASK"));
    do {
        const Token& where = cursor.peek();
        if (masks.size() == masks_max) return cursor.error(where, "a MASK has at most 64 paths");
        Mask mask = TRY(parse_mask(cursor));
        if (std::ranges::count(masks, mask.path, &Mask::path) > 0)
            return cursor.error(where, "MASK names " + mask.path_text + " twice");
        masks.push_back(std::move(mask));
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the paths of MASK"));
    return masks;
}

std::string masks_text(const std::vector<Mask>& masks) {
    std::string out;
    for (const Mask& mask : masks) {
        out += (out.empty() ? " MASK (" : ", ") + quote_string(mask.path_text) + " AS ";
        out += mask.kind == Mask::Kind::null   ? "NULL"
               : mask.kind == Mask::Kind::hash ? "HASH"
                                               : concat("LAST ", mask.characters);
    }
    return out.empty() ? out : out + ")";
}

Status check_masks(const CreateStream& stream) {
    for (const Mask& mask : stream.schema.masks) {
        if (stream.query)
            return make_error(Errc::invalid_argument, "MASK applies to events that are sent: mask ",
                              stream.query->stream);
        for (std::size_t c = 0; c < stream.schema.columns.size(); ++c)
            if (const std::string fault = mask_fault(stream, mask, c); !fault.empty())
                return make_error(Errc::invalid_argument, "MASK ", quote_string(mask.path_text), ": column ",
                                  stream.schema.columns[c].name, " ", fault);
    }
    return {};
}

bool is_masked(const std::vector<Mask>& masks, const record::Column& column) {
    return std::ranges::any_of(masks, [&column](const Mask& mask) { return overlaps(mask, column); });
}

Status set_masks(CreateStream& stream, std::vector<Mask> masks) {
    for (std::size_t c = 0; c < stream.schema.columns.size(); ++c) {
        const record::Column& column = stream.schema.columns[c];
        const auto covers = [&column](const Mask& mask) { return overlaps(mask, column); };
        if (is_key_column(stream, c) &&
            std::ranges::count_if(masks, covers) != std::ranges::count_if(stream.schema.masks, covers))
            return make_error(Errc::conflict, "column ", column.name,
                              " is part of a key, so its mask must stay as it is: the same value would "
                              "get another key. Create a second stream, and SWAP them");
    }
    stream.schema.masks = std::move(masks);
    return {};
}

}  // namespace weir::sql
