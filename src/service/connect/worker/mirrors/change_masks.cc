#include "connect/worker/mirrors/change_masks.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "record/members.h"
#include "record/path.h"
#include "sql/column_paths.h"
#include "sql/masks.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <utility>

namespace weir::connect {
namespace {

using KnownName = SourceTable::KnownNames::value_type;

constexpr std::size_t former_known_names_max = 256;
constexpr std::array<const char*, 2> row_members{"before", "after"};

record::ColumnPath path_in_row(const char* row, const std::string& name) {
    return {{{row}, {name}}, concat("$.", row, record::path_step_text(name))};
}

// A mask of the whole row does not count, because `after` may have one while `before` has those of single columns.
bool is_column_mask(const record::Mask& mask) {
    return mask.path.size() > 1 && std::ranges::any_of(row_members, [&mask](const char* row) {
               return sql::same_word(mask.path[0].name, row);
           });
}

bool is_member_of_change(const std::string& name) {
    constexpr std::array<const char*, 5> members{"op", "before", "after", "unchanged", "ts_ms"};
    return std::ranges::any_of(members, [&name](const char* member) { return sql::same_word(name, member); });
}

const adapters::DatabaseColumn* column_named(const std::vector<adapters::DatabaseColumn>& columns,
                                             const std::string& name) {
    return sql::find_named(columns, name, &adapters::DatabaseColumn::name);
}

bool is_masked_name(const std::vector<record::Mask>& masks, const std::string& name) {
    return std::ranges::any_of(masks, [&name](const record::Mask& mask) {
        return is_column_mask(mask) && sql::same_word(mask.path[1].name, name);
    });
}

bool is_read_name(const record::Schema& schema, const std::string& name) {
    const record::ColumnPath member = path_in_row("after", name);
    for (const record::Column& column : schema.columns)
        for (const record::ColumnPath& path : column.paths())
            if (path.steps.size() >= member.steps.size() && sql::paths_overlap(path.steps, member.steps)) return true;
    return false;
}

// Returns the lowest number above `last` that the name has had.
std::optional<std::int64_t> next_number_of(const SourceTable::KnownNames& known, const std::string& name,
                                           std::int64_t last) {
    std::optional<std::int64_t> next;
    for (const auto& [had, number] : known)
        if (had == name && number > last && (!next || number < *next)) next = number;
    return next;
}

Error undecided_name_error(const record::Stream& stream, const SourceTable& table, const std::string& name,
                           const std::string& resume) {
    const std::string alter = concat("ALTER STREAM ", sql::quoted_if_needed(stream.name), ' ');
    const std::string after = sql::quote_string(path_in_row("after", name).text);
    std::string column = name;
    while (stream.schema.column(column) >= 0 || column.starts_with('_'))
        column.insert(0, "new_");
    return make_error(Errc::unsupported, table.current_target(), " has the new column ", name,
                      ", which may get masked values. To mask it, run ", alter, "ADD MASK (",
                      sql::quote_string(path_in_row("before", name).text), " AS HASH, ", after,
                      " AS HASH). For clear text, run ", alter, "ADD COLUMN ", sql::quoted_if_needed(column),
                      " JSON FROM ", after, ". Then ", resume);
}

}  // namespace

bool masks_columns(const record::Stream& stream) {
    return std::ranges::any_of(stream.schema.masks, is_column_mask);
}

std::vector<record::Mask> masks_for_both_rows(const record::Stream& stream,
                                              const std::vector<adapters::DatabaseColumn>& now) {
    std::vector<record::Mask> masks = stream.schema.masks;
    for (const record::Mask& mask : stream.schema.masks) {
        const bool is_bare = !is_member_of_change(mask.path[0].name);
        if (!is_bare && !is_column_mask(mask)) continue;
        const adapters::DatabaseColumn* const column = column_named(now, mask.path[is_bare ? 0 : 1].name);
        if (column == nullptr) continue;
        const record::ColumnPath from =
            is_bare ? sql::member_path(column->name) : path_in_row(mask.path[0].name.c_str(), column->name);
        for (const char* row : row_members)
            sql::copy_masks(masks, from, path_in_row(row, column->name));
    }
    return sql::missing_masks(masks, stream.schema.masks);
}

Status check_masks_apply(const record::Stream& stream, const adapters::DatabaseTable& table, bool is_first,
                         const std::string& source) {
    const std::vector<record::Mask>& masks = stream.schema.masks;
    for (const record::Mask& mask : masks) {
        const bool is_bare = !is_member_of_change(mask.path[0].name);
        if (!is_bare && !is_column_mask(mask)) continue;
        const std::size_t step = is_bare ? 0 : 1;
        const std::string& name = mask.path[step].name;
        const adapters::DatabaseColumn* const column = column_named(table.columns, name);
        // A column of the stream shows that the name is meant, as it is when several tables fill the stream.
        if (column == nullptr && is_first && !is_read_name(stream.schema, name)) {
            const std::string path = sql::quote_string(path_in_row("after", name).text);
            return make_error(Errc::unsupported, maskless_column_error(stream, mask, table.name, source).detail,
                              ". If other events have that member, keep the mask, and add a column FROM ", path);
        }
        if (column == nullptr || is_bare || mask.path.size() == 2 || column->mirrored.type == "JSON") continue;
        const record::ColumnPath whole = path_in_row(mask.path[0].name.c_str(), name);
        const auto hides_all = [&whole](const record::Mask& other) {
            return other.path.size() <= whole.steps.size() && sql::paths_overlap(other.path, whole.steps);
        };
        if (std::ranges::none_of(masks, hides_all))
            return Error{Errc::unsupported, opaque_column_error(stream, mask, table.name, whole, source).detail};
    }
    return {};
}

std::vector<record::Mask> follow_masked_names(const record::Stream& stream, SourceTable::KnownNames& known,
                                              const std::vector<MirroredColumn>& before,
                                              const std::vector<adapters::DatabaseColumn>& now) {
    if (!masks_columns(stream)) {
        known.clear();
        return {};
    }
    // Whoever set the first mask has seen the columns of that time.
    const bool is_first = known.empty();
    for (const MirroredColumn& column : before)
        if (is_first && column.number != 0) known.emplace_back(column.name, column.number);
    std::vector<record::Mask> masks = stream.schema.masks;
    SourceTable::KnownNames present;
    for (const adapters::DatabaseColumn& column : now) {
        const auto last = std::ranges::find(known.rbegin(), known.rend(), column.number, &KnownName::second);
        if (last != known.rend() && last->first != column.name) {
            // Only the stored masks move, so that those of one rename are not passed on by the next.
            std::vector<record::Mask> moved = stream.schema.masks;
            for (const char* row : row_members)
                sql::copy_masks(moved, path_in_row(row, last->first), path_in_row(row, column.name));
            for (const record::Mask& mask : sql::missing_masks(moved, masks))
                masks.push_back(mask);
        }
        if (last != known.rend() || (is_first && before.empty()) || next_number_of(known, column.name, 0) ||
            is_masked_name(masks, column.name) || is_read_name(stream.schema, column.name))
            present.emplace_back(column.name, column.number);
    }
    std::erase_if(known, [&present](const KnownName& one) { return std::ranges::count(present, one) > 0; });
    if (known.size() > former_known_names_max) known.erase(known.begin(), known.end() - former_known_names_max);
    known.insert(known.end(), present.begin(), present.end());
    return sql::missing_masks(masks, stream.schema.masks);
}

Status check_masked_names(const record::Stream& stream, const SourceTable& table, const std::vector<std::string>& names,
                          const std::string& source) {
    if (!masks_columns(stream)) return {};
    const std::string resume = "RESUME SOURCE " + sql::quoted_if_needed(source);
    const auto is_masked = [&stream](const std::string& name) { return is_masked_name(stream.schema.masks, name); };
    const bool lacks_masked_column = std::ranges::count_if(names, is_masked) <
                                     std::ranges::count_if(table.columns, is_masked, &MirroredColumn::name);
    // A known name may have belonged to another column: if it is out of order, or if it is gone by now and a masked
    // column is missing.
    std::int64_t last = 0;
    for (const std::string& name : names) {
        const std::optional<std::int64_t> number = next_number_of(table.known_names, name, last);
        last = number.value_or(last);
        const bool is_gone = std::ranges::count(table.columns, name, &MirroredColumn::name) == 0;
        const bool is_known = next_number_of(table.known_names, name, 0).has_value();
        if (is_masked(name) ? number || !is_known : number && !(is_gone && lacks_masked_column)) continue;
        if (is_known)
            return make_error(
                Errc::unsupported, "columns of ", table.current_target(),
                " have changed their names while the source was not reading, so column ", name,
                " of some changes may have masked values. To skip the unread changes and copy all rows again: ", resume,
                " FROM BEGINNING");
        if (!is_read_name(stream.schema, name)) return undecided_name_error(stream, table, name, resume);
    }
    return {};
}

}  // namespace weir::connect
