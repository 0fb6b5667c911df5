// MASK: its syntax, which columns a mask may cover, and how ALTER changes the list.
#include "sql/masks.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "record/members.h"
#include "record/path.h"
#include "sql/column_paths.h"
#include "sql/parse/parsers.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

using record::Mask;

constexpr std::size_t masks_max = 64;
constexpr std::int64_t last_characters_max = 64;

// Whether one of the two paths leads through the other.
bool overlaps(const Mask& mask, const std::vector<record::PathStep>& path) {
    const auto is_same = [](const record::PathStep& masked, const record::PathStep& read) {
        return (masked.index == read.index && same_word(masked.name, read.name)) ||
               (masked.index == record::PathStep::any_index && read.index >= 0);
    };
    const auto steps = static_cast<std::ptrdiff_t>(std::min(mask.path.size(), path.size()));
    return std::equal(mask.path.begin(), mask.path.begin() + steps, path.begin(), is_same);
}

// Returns the mask that does at `to` what `mask` does at `from`, which it overlaps.
Mask moved_mask(const Mask& mask, const record::ColumnPath& from, const record::ColumnPath& to) {
    if (mask.path.size() < from.steps.size()) return {to.steps, to.text};  // nothing is left of what is inside it
    Mask moved{to.steps, to.text, mask.kind, mask.characters};
    for (const record::PathStep& step : std::span(mask.path).subspan(from.steps.size())) {
        moved.path.push_back(step);
        moved.path_text += step.index == -1  ? record::path_step_text(step.name)
                           : step.index >= 0 ? concat('[', step.index, ']')
                                             : "[*]";
    }
    return moved;
}

// Returns the mask that is used for the path of `wanted`, or null.
const Mask* mask_in_effect(const std::vector<Mask>& masks, const Mask& wanted) {
    const Mask* found = nullptr;
    for (const Mask& mask : masks) {
        const std::size_t size_max = found == nullptr ? wanted.path.size() : found->path.size() - 1;
        if (mask.path.size() <= size_max && overlaps(mask, wanted.path)) found = &mask;
    }
    return found;
}

bool reaches_a_column(const Mask& mask, const record::Schema& schema) {
    return std::ranges::any_of(schema.columns, [&mask](const record::Column& column) {
        return std::ranges::any_of(column.paths(), [&mask](const record::ColumnPath& path) {
            return !path.steps.empty() && overlaps(mask, path.steps);
        });
    });
}

// Short names such as ip and id, and numbered ones such as phone2, differ by one character on purpose.
bool is_misspelling(std::string_view a, std::string_view b) {
    constexpr std::size_t bytes_min = 5, bytes_max = 64;
    const std::size_t bytes = std::max(a.size(), b.size());
    return bytes >= bytes_min && bytes <= bytes_max && std::ranges::none_of(a, is_digit) &&
           std::ranges::none_of(b, is_digit) && edit_distance(lower_ascii(a), lower_ascii(b)) == 1;
}

// Whether the mask would overlap `path` if one misspelt name were corrected.
bool is_misspelt_path(Mask mask, const std::vector<record::PathStep>& path) {
    for (std::size_t s = 0; s < std::min(mask.path.size(), path.size()); ++s) {
        if (!is_misspelling(mask.path[s].name, path[s].name)) continue;
        mask.path[s].name = path[s].name;
        return overlaps(mask, path);
    }
    return false;
}

// Refuses a mask whose member no column reads, if an unmasked column reads a member of nearly the same path.
Status check_spelling(const Mask& mask, const record::Schema& schema) {
    if (reaches_a_column(mask, schema)) return {};
    for (const record::Column& column : schema.columns)
        if (column.source == record::ColumnSource::value && is_misspelt_path(mask, column.path) &&
            !is_masked(schema.masks, column))
            return make_error(Errc::invalid_argument, "MASK ", quote_string(mask.path_text), " reaches no column, and ",
                              quote_string(column.path_text),
                              " would be stored in clear text. If the path is misspelt, correct it. If events have "
                              "both members, first add ",
                              mask.path.size() == 1
                                  ? concat("the column ", quoted_if_needed(mask.path[0].name), " TEXT")
                                  : "a column that reads the masked one");
    return {};
}

bool is_key_column(const CreateStream& stream, std::size_t c) {
    const auto index = static_cast<int>(c);
    return index == stream.schema.partition_by || std::ranges::count(stream.schema.dedup_key, index) > 0 ||
           std::ranges::count(stream.primary_key, index) > 0;
}

// Empty: the column can read what the mask leaves.
std::string mask_fault(const CreateStream& stream, const Mask& mask, std::size_t c,
                       const std::vector<record::PathStep>& path) {
    const record::Column& column = stream.schema.columns[c];
    if (!overlaps(mask, path)) return {};
    const bool is_gone = mask.path.size() < path.size() || mask.kind == Mask::Kind::null;
    if (static_cast<int>(c) == stream.schema.event_time || static_cast<int>(c) == stream.schema.event_clock)
        return "is the EVENT TIME, which cannot be masked";
    if (is_key_column(stream, c) && (is_gone || mask.kind != Mask::Kind::hash))
        return "is part of a key, so its own path can only be masked AS HASH";
    if (mask.path.size() > path.size()) return {};
    if (is_gone) return column.not_null && column.default_sql.empty() ? "is NOT NULL, and would always be NULL" : "";
    const bool takes_text = column.type == record::ColumnType::json || column.declared_type() == "TEXT";
    return takes_text ? "" : "is " + column.declared_type() + ", but HASH and LAST give text: make it TEXT";
}

Result<record::ColumnPath> parse_mask_path(Cursor& cursor) {
    const Token& token = cursor.peek();
    std::string text = TRY(cursor.string("a JSON path in quotes, such as '$.password'"));
    auto steps = record::parse_path(text, true);
    if (!steps) return cursor.error(token, "MASK: " + steps.error().detail);
    if (steps.value().empty() || steps.value()[0].index != -1)
        return cursor.error(token, "MASK needs the path of a member, such as '$.password'");
    return record::ColumnPath{std::move(steps).value(), std::move(text)};
}

Result<Mask> parse_mask(Cursor& cursor) {
    record::ColumnPath path = TRY(parse_mask_path(cursor));
    Mask mask{std::move(path.steps), std::move(path.text)};
    TRY(cursor.expect({"AS"}));
    if (cursor.accept({"NULL"})) return mask;
    mask.kind = Mask::Kind::hash;
    if (cursor.accept({"HASH"})) return mask;
    if (!cursor.accept({"LAST"})) return cursor.unexpected({"NULL", "HASH", "LAST"});
    mask.kind = Mask::Kind::last;
    mask.characters = static_cast<std::size_t>(TRY(cursor.integer("LAST", 1, last_characters_max)));
    return mask;
}

bool has_mask_at(const std::vector<Mask>& masks, const std::vector<record::PathStep>& path) {
    return std::ranges::count(masks, path, &Mask::path) > 0;
}

std::string alter_text(const CreateStream& stream) {
    return concat(stream.is_table ? "ALTER TABLE " : "ALTER STREAM ", quoted_if_needed(stream.name), ' ');
}

Status drop_masks(CreateStream& stream, const std::vector<record::ColumnPath>& paths) {
    std::vector<Mask>& masks = stream.schema.masks;
    for (const record::ColumnPath& path : paths)
        if (!has_mask_at(masks, path.steps))
            return make_error(Errc::invalid_argument, stream.name, " has no mask of ", quote_string(path.text),
                              masks.empty() ? "" : "; it has", masks_text(masks));
    for (const record::ColumnPath& path : paths)
        std::erase_if(masks, [&path](const Mask& mask) { return mask.path == path.steps; });
    return {};
}

Status set_masks(CreateStream& stream, const std::vector<Mask>& masks) {
    std::vector<Mask> omitted = std::exchange(stream.schema.masks, masks);
    TRY(extend_masks(stream.schema));
    std::erase_if(omitted, [&stream](const Mask& mask) { return has_mask_at(stream.schema.masks, mask.path); });
    if (omitted.empty()) return {};
    return make_error(Errc::conflict, "SET MASK leaves out", masks_text(omitted), " of ", stream.name,
                      ", so those values would be stored in clear text. Use ADD MASK to add a path. To end those "
                      "masks, run ",
                      alter_text(stream), drop_masks_text(omitted));
}

Status add_masks(CreateStream& stream, const std::vector<Mask>& added) {
    std::vector<Mask>& masks = stream.schema.masks;
    for (const Mask& mask : added) {
        const auto same = std::ranges::find(masks, mask.path, &Mask::path);
        if (same == masks.end())
            masks.push_back(mask);
        else if (same->kind != mask.kind || same->characters != mask.characters)
            return make_error(Errc::conflict, stream.name, " already has", masks_text({*same}), ". To replace it, run ",
                              alter_text(stream), drop_masks_text({mask}), ", ADD", masks_text({mask}));
    }
    return {};
}

// SET FROM says that a column's values are now at another path.
void follow_new_sources(record::Schema& schema, const record::Schema& before) {
    for (const record::Column& old : before.columns) {
        const int index = schema.numbered(old.number);
        if (index < 0 || old.source != record::ColumnSource::value || old.path.empty()) continue;
        const record::Column& now = schema.columns[static_cast<std::size_t>(index)];
        if (now.source == record::ColumnSource::value && !paths_overlap(old.path, now.path))
            copy_masks(schema.masks, {old.path, old.path_text}, {now.path, now.path_text});
    }
}

// extend_masks() gives a dropped mask back if another path of its column still has it.
Status check_dropped(const CreateStream& stream, const AlterStream& statement) {
    for (const record::ColumnPath& path : statement.dropped_masks) {
        const bool is_replaced = has_mask_at(statement.added_masks, path.steps) ||
                                 (statement.masks && has_mask_at(*statement.masks, path.steps));
        if (!is_replaced && has_mask_at(stream.schema.masks, path.steps))
            return make_error(Errc::conflict, "a column reads ", quote_string(path.text),
                              " and another masked path, and all paths of a column have the same mask. Name them all "
                              "in DROP MASK. ",
                              stream.name, " has", masks_text(stream.schema.masks));
    }
    return {};
}

}  // namespace

Result<bool> parse_mask_change(Cursor& cursor, AlterStream& alter) {
    // Otherwise it is about a column with the name `mask`.
    const bool has_list = cursor.peek(2).is("(");
    if (!has_list && cursor.peek(2).kind != TokenKind::string) return false;
    const bool adds = cursor.accept({"ADD", "MASK"});
    if (!adds && !cursor.accept({"DROP", "MASK"})) return false;
    if (has_list) cursor.next();
    do {
        if (adds)
            alter.added_masks.push_back(TRY(parse_mask(cursor)));
        else
            alter.dropped_masks.push_back(TRY(parse_mask_path(cursor)));
        if (std::max(alter.added_masks.size(), alter.dropped_masks.size()) > masks_max)
            return cursor.error(cursor.previous(), "a MASK has at most 64 paths");
    } while (has_list && cursor.accept_op(","));
    if (has_list) TRY(cursor.expect_op(")", "the paths of MASK"));
    return true;
}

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
            for (const record::ColumnPath& path : stream.schema.columns[c].paths())
                if (const std::string fault = mask_fault(stream, mask, c, path.steps); !fault.empty())
                    return make_error(Errc::invalid_argument, "MASK ", quote_string(mask.path_text), ": column ",
                                      stream.schema.columns[c].name, " ", fault);
    }
    return {};
}

bool is_masked(const std::vector<Mask>& masks, const record::Column& column) {
    const auto covers = [&column](const Mask& mask) { return overlaps(mask, column.path); };
    return column.source == record::ColumnSource::value && std::ranges::any_of(masks, covers);
}

void copy_masks(std::vector<Mask>& masks, const record::ColumnPath& from, const record::ColumnPath& to) {
    for (const Mask& mask : std::vector(masks)) {
        if (!overlaps(mask, from.steps)) continue;
        if (Mask moved = moved_mask(mask, from, to); mask_in_effect(masks, moved) == nullptr)
            masks.push_back(std::move(moved));
    }
}

Status extend_masks(record::Schema& schema) {
    // A new mask gets its turn too, because two columns can share a path.
    for (std::size_t m = 0; m < schema.masks.size(); ++m) {
        const Mask mask = schema.masks[m];
        for (const record::Column& column : schema.columns) {
            if (column.further_paths.empty()) continue;
            std::vector<record::ColumnPath> paths = column.paths();
            if (paths.back().steps.empty()) paths.pop_back();  // a bare value has no members
            const auto from = std::ranges::find_if(paths, [&](const auto& one) { return overlaps(mask, one.steps); });
            for (std::size_t p = 0; from != paths.end() && p < paths.size(); ++p)
                if (Mask moved = moved_mask(mask, *from, paths[p]); mask_in_effect(schema.masks, moved) == nullptr)
                    schema.masks.push_back(std::move(moved));
        }
        if (schema.masks.size() > masks_max)
            return make_error(Errc::too_large, "a MASK has at most ", masks_max,
                              " paths, and it needs one for each path of a masked column: mask fewer members");
    }
    return {};
}

bool has_other_mask(const std::vector<Mask>& masks, const record::ColumnPath& path, const record::Column& column) {
    return std::ranges::any_of(masks, [&](const Mask& mask) {
        if (!overlaps(mask, path.steps)) return false;
        const Mask moved = moved_mask(mask, path, {column.path, column.path_text});
        const Mask* const own = mask_in_effect(masks, moved);
        return own == nullptr || own->kind != moved.kind || own->characters != moved.characters;
    });
}

Status change_masks(CreateStream& stream, const record::Schema& before, const AlterStream& statement) {
    const std::vector<Mask> earlier = stream.schema.masks;
    TRY(drop_masks(stream, statement.dropped_masks));
    if (statement.masks) TRY(set_masks(stream, *statement.masks));
    TRY(add_masks(stream, statement.added_masks));
    follow_new_sources(stream.schema, before);
    TRY(extend_masks(stream.schema));
    TRY(check_dropped(stream, statement));
    for (std::size_t c = 0; c < stream.schema.columns.size(); ++c) {
        const record::Column& column = stream.schema.columns[c];
        const auto covers = [&column](const Mask& mask) { return is_masked({mask}, column); };
        if (is_key_column(stream, c) &&
            std::ranges::count_if(earlier, covers) != std::ranges::count_if(stream.schema.masks, covers))
            return make_error(Errc::conflict, "column ", column.name,
                              " is part of a key, so its mask must stay as it is: the same value would "
                              "get another key. Create a second stream, and SWAP them");
    }
    return {};
}

std::vector<Mask> missing_masks(const std::vector<Mask>& from, const std::vector<Mask>& to,
                                const std::vector<record::ColumnPath>& dropped) {
    std::vector<Mask> missing;
    for (const Mask& mask : from) {
        const auto covers = [&mask](const Mask& other) {
            return other.path == mask.path &&
                   (other.kind == Mask::Kind::null || (other.kind == mask.kind && other.characters <= mask.characters));
        };
        if (std::ranges::none_of(to, covers) && std::ranges::count(dropped, mask.path, &record::ColumnPath::steps) == 0)
            missing.push_back(mask);
    }
    return missing;
}

Status check_masks_reach_columns(const std::vector<Mask>& before, const record::Schema& schema) {
    for (const Mask& mask : schema.masks) {
        if (has_mask_at(before, mask.path)) continue;
        const int index = schema.column(mask.path[0].name);
        if (index < 0 || mask.path.size() > 1) TRY(check_spelling(mask, schema));
        if (index < 0) continue;
        const record::Column& column = schema.columns[static_cast<std::size_t>(index)];
        if (column.source != record::ColumnSource::value || column.path.empty() || is_masked(schema.masks, column))
            continue;
        if (reaches_a_column(mask, schema) || same_word(column.path[0].name, column.name)) continue;
        const Mask meant = moved_mask(mask, member_path(column.name), {column.path, column.path_text});
        return make_error(Errc::invalid_argument, "MASK ", quote_string(mask.path_text), " does not reach column ",
                          column.name, ", which reads ", quote_string(column.path_text),
                          ", so its values would be stored in clear text. Write", masks_text({meant}),
                          ". If the mask is for another member, give the column another name");
    }
    return {};
}

std::string drop_masks_text(const std::vector<Mask>& masks) {
    CHECK(!masks.empty());
    std::string paths;
    for (const Mask& mask : masks)
        append_all(paths, paths.empty() ? "" : ", ", quote_string(mask.path_text));
    return concat("DROP MASK (", paths, ')');
}

Result<std::vector<Mask>> masks_of_text(std::string_view text) {
    if (text.empty()) return std::vector<Mask>();
    return TRY(parse_as<AlterStream>(concat("ALTER STREAM s ADD", text))).added_masks;
}

}  // namespace weir::sql
