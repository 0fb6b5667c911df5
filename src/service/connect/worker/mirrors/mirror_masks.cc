#include "connect/worker/mirrors/mirror_masks.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/migration_plan.h"
#include "sql/column_paths.h"
#include "sql/masks.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t masked_names_max = 256, warned_columns_max = 32;

// Puts `item` last. A full list loses its oldest item.
template <class T>
void keep_latest(std::vector<T>& list, const T& item, std::size_t size_max) {
    std::erase(list, item);
    if (list.size() >= size_max) list.erase(list.begin());
    list.push_back(item);
}

void note_column_at(MaskHistory::Times& times, const std::string& name, std::int64_t now_ms) {
    std::erase_if(times, [&name](const auto& one) { return one.first == name; });
    keep_latest(times, {name, now_ms}, warned_columns_max);
}

// Returns the new columns of a swapped table that have the type and the place of `before[was]`. A column has that place
// by its index or its predecessor, or as the only candidate between the same two columns that both tables have.
std::vector<std::size_t> successors_of(const std::vector<MirroredColumn>& before, std::size_t was,
                                       const std::vector<adapters::DatabaseColumn>& now) {
    auto kept_before =
        std::ranges::count_if(std::span(before).first(was), [](const auto& old) { return old.number != 0; });
    std::vector<std::size_t> exact, between;
    for (std::size_t at = 0; at < now.size(); at++) {
        const bool is_kept = std::ranges::count(before, now[at].number, &MirroredColumn::number) > 0;
        kept_before -= is_kept ? 1 : 0;
        const adapters::MirrorForm& form = now[at].mirrored;
        const bool has_type = form.type == before[was].type || (form.to_number && form.number_type == before[was].type);
        if (is_kept || !has_type) continue;
        if (at == was || (at > 0 && was > 0 && now[at - 1].number == before[was - 1].number)) exact.push_back(at);
        if (kept_before == 0) between.push_back(at);
    }
    return exact.empty() && between.size() == 1 ? between : exact;
}

bool is_remembered(const MaskHistory& history, const MirroredColumn& column) {
    return std::ranges::count(history.names, std::pair(column.name, column.path)) > 0;
}

std::string alter_of(const record::Stream& relation) {
    return concat(relation.is_table() ? "ALTER TABLE " : "ALTER STREAM ", sql::quoted_if_needed(relation.name), ' ');
}

}  // namespace

MirrorMasks::MirrorMasks(std::vector<record::Mask> masks, MaskHistory history, std::int64_t now_ms)
    : masks_(std::move(masks)), history_(std::move(history)), now_ms_(now_ms) {
    std::erase_if(history_.names, [this](const auto& one) { return !covers(one.second); });
}

bool MirrorMasks::compare(const std::vector<MirroredColumn>& before, const std::vector<adapters::DatabaseColumn>& now,
                          bool follows) {
    const bool knows_added = std::exchange(history_.knows_added, true);
    if (masks_.empty() || before.empty()) return false;
    const auto old_of = [&before](const adapters::DatabaseColumn& column) {
        return std::ranges::find(before, column.number, &MirroredColumn::number);
    };
    const auto was_added = [this](const MirroredColumn& old) {
        return std::ranges::count(history_.added, old.name) > 0;
    };
    bool has_new_mask = false;
    for (const MirroredColumn& old : before) {
        has_new_mask |=
            knows_added && !old.is_dropped && was_added(old) && covers(old.path) && !is_remembered(history_, old);
        const auto is_older = [&](const MirroredColumn& one) {
            return one.own_number < old.own_number && covers(one.path);
        };
        if (!knows_added && std::ranges::any_of(before, is_older))
            keep_latest(history_.added, old.name, warned_columns_max);
    }
    for (const adapters::DatabaseColumn& column : now)
        if (const auto old = old_of(column); old == before.end() || (old->name != column.name && was_added(*old)))
            keep_latest(history_.added, column.name, warned_columns_max);
    // Otherwise no column can have received the values of a masked one.
    const bool has_gained =
        follows || std::ranges::any_of(before, [&](const auto& old) { return !old.path.empty() && was_added(old); });
    for (std::size_t was = 0; was < before.size(); was++) {
        const MirroredColumn& old = before[was];
        if (!covers(old.path)) continue;
        for (const auto& [name, until_ms] : old.former_names)
            remember(name, old.path);
        remember(old.name, old.path);
        if (old.is_dropped || std::ranges::count(now, old.number, &adapters::DatabaseColumn::number) > 0) continue;
        if (has_gained) note_column_at(history_.dropped, old.name, now_ms_);
        // Only match_columns_by_name() leaves a present column without a number. A swap hides a rename.
        if (old.number != 0) continue;
        for (const std::size_t at : successors_of(before, was, now))
            remember(now[at].name, old.path);
    }
    return has_new_mask;
}

void MirrorMasks::remember(const std::string& name, const std::string& path) {
    if (std::ranges::count(history_.names, std::pair(name, path)) == 0)
        keep_latest(history_.names, {name, path}, masked_names_max);
}

bool MirrorMasks::covers(const std::string& path) const {
    return !path.empty() && sql::is_masked(masks_, sql::member_column(path, std::nullopt));
}

std::vector<std::string> MirrorMasks::paths_of(const std::string& name) const {
    std::vector<std::string> paths;
    if (covers(mirrored_name(name))) paths.push_back(mirrored_name(name));
    for (const auto& [known, path] : history_.names)
        if (same_text(known, name) && std::ranges::count(paths, path) == 0) paths.push_back(path);
    return paths;
}

bool MirrorMasks::protect(const std::string& name, const std::string& path, bool has_values) {
    CHECK(!path.empty());
    const std::size_t before = masks_.size();
    for (const std::string& from : paths_of(name))
        sql::copy_masks(masks_, sql::member_path(from), sql::member_path(path));
    if (covers(path)) remember(name, path);
    if (has_values && masks_.size() > before) note_column_at(history_.masked_late, name, now_ms_);
    return masks_.size() > before;
}

std::string MirrorMasks::type_for(const std::string& path, const std::string& type) const {
    if (type == "JSON" || !covers(path)) return type;
    for (const record::Mask& mask : masks_)
        if (mask.path.size() == 1 && same_text(mask.path[0].name, path))
            return mask.kind == record::Mask::Kind::null ? type : "TEXT";
    return "";
}

Error maskless_column_error(const record::Stream& relation, const record::Mask& mask, const std::string& table,
                            const std::string& source) {
    return make_error(Errc::conflict, "MASK ", sql::quote_string(mask.path_text), " of ", relation.name,
                      " names no column of ", table,
                      ", so the column that it was meant for may be stored in clear text. Give that column its mask "
                      "with ADD MASK, run ",
                      alter_of(relation), sql::drop_masks_text({mask}), ", and then RESUME SOURCE ",
                      sql::quoted_if_needed(source));
}

Error opaque_column_error(const record::Stream& relation, const record::Mask& mask, const std::string& table,
                          const record::ColumnPath& column, const std::string& source) {
    return make_error(Errc::conflict, "MASK ", sql::quote_string(mask.path_text), " of ", relation.name,
                      " cannot reach into a column that is not JSON in ", table,
                      ". Make it JSON there, or mask all of it with ", alter_of(relation), "ADD MASK (",
                      sql::quote_string(column.text), " AS NULL). Then RESUME SOURCE ", sql::quoted_if_needed(source));
}

std::int64_t last_mask_warning_ms(const MaskHistory& history) {
    std::int64_t last_ms = 0;
    for (const MaskHistory::Times* times : {&history.dropped, &history.masked_late})
        for (const auto& [name, ms] : *times)
            last_ms = std::max(last_ms, ms);
    return last_ms;
}

std::string warning_of_masks(const Definition& source, const SourceTable& table, std::int64_t accepted_ms) {
    const MaskHistory& history = table.masks;
    std::string text;
    for (const auto& [name, ms] : history.dropped)
        if (ms > accepted_ms)
            append_all(text, text.empty() ? "" : ", and ", "the masked column ", name, " was dropped in ",
                       source.database_name());
    for (const auto& [name, ms] : history.masked_late)
        if (ms > accepted_ms)
            append_all(text, text.empty() ? "" : ", and ", "column ", name, " got its MASK after it had values");
    if (text.empty()) return text;
    const std::string mirror = sql::quoted_if_needed(table.relation), name = sql::quoted_if_needed(source.said.name);
    if (!history.added.empty()) text += ". Columns added since the MASK: " + join_with(history.added, ", ");
    std::vector<std::string> clear;
    for (const MirroredColumn& column : table.columns)
        if (!column.path.empty() && std::ranges::count(history.added, column.name) > 0 &&
            !is_remembered(history, column))
            clear.push_back(concat(column.name, " (", sql::quote_string(sql::member_path(column.path).text), ')'));
    text += clear.empty()
                ? ". No added column is without a mask now"
                : concat(". These still have clear values: ", join_with(clear, ", "),
                         ". Add each that needs it to the MASK of ", mirror, ", and a copy masks the present rows");
    // CASCADE is not advised here, because it would also delete the events of each stream that joins the mirror.
    return printable(concat(text,
                            ". The mirror's history, flows, sinks and backups may hold clear values. To erase the "
                            "mirror's history, run DELETE FROM ",
                            mirror, " WHERE true, and then RESUME SOURCE ", name,
                            " FROM BEGINNING. To end this warning, run ALTER SOURCE ", name, " ACCEPT ERRORS"));
}

}  // namespace weir::connect
