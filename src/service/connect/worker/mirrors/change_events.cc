#include "connect/worker/mirrors/change_events.h"

#include "base/limits.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/detail/change_keys.h"
#include "connect/worker/mirrors/change_masks.h"
#include "connect/worker/mirrors/mirror.h"
#include "record/json_string.h"
#include "sql/column_paths.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t change_line_bytes_max = limits::body_bytes_max / 2;

// Returns the names of the key's columns among `sent`, or none if they cannot be told. Changes can be older or newer
// than the inspection of `table`, so its key may have other names or other columns.
std::vector<std::string> key_names_among(const std::vector<const adapters::DatabaseColumn*>& sent,
                                         const adapters::DatabaseTable& table) {
    using adapters::DatabaseColumn;
    std::vector<std::string> names;
    for (const DatabaseColumn* column : sent)
        if (column->is_key) names.push_back(column->name);
    // The log may mark all columns as the key, and a partition may have a different key in the log than its table.
    if (!names.empty() && names.size() < sent.size() && !table.is_partitioned) return names;
    names.clear();
    for (std::size_t c = 0; c < sent.size(); c++) {
        const auto same = std::ranges::find(table.columns, sent[c]->name, &DatabaseColumn::name);
        const bool is_renamed_key = same == table.columns.end() && c < table.columns.size() &&
                                    table.columns[c].is_key && table.columns[c].type_id == sent[c]->type_id &&
                                    std::ranges::count(sent, table.columns[c].name, &DatabaseColumn::name) == 0;
        if (is_renamed_key || (same != table.columns.end() && same->is_key)) names.push_back(sent[c]->name);
    }
    // With only a part of the key, compaction would take different rows for one.
    if (names.size() != table.key.size()) names.clear();
    return names;
}

}  // namespace

Status ChangeEvents::inspect(std::shared_ptr<const adapters::DatabaseTable> now) {
    table_.source = std::move(now);
    has_fields_ = false;
    TRY(follow_masks());
    std::uint32_t& copied = table_.job.progress.slot.copied;
    if (copied != 0 && needs_copy() &&
        (!table_.job.definition.said.copies_migrated.value_or(true) || TRY(is_mere_rename())))
        copied = version();
    table_.state.columns.clear();
    for (const adapters::DatabaseColumn& column : table_.source->columns)
        table_.state.columns.push_back({column.number, column.name, column.type_id, "", ""});
    return {};
}

// The names are stored only after their masks, so a run that ends in between adds those again.
Status ChangeEvents::follow_masks() {
    TRY(add_masks(masks_for_both_rows(*table_.stream, table_.source->columns)));
    TRY(check_masks_apply(*table_.stream, *table_.source, table_.state.columns.empty(),
                          table_.job.definition.said.name));
    SourceTable::KnownNames known = table_.state.known_names;
    TRY(add_masks(follow_masked_names(*table_.stream, known, table_.state.columns, table_.source->columns)));
    table_.state.known_names = std::move(known);
    return {};
}

Status ChangeEvents::add_masks(const std::vector<record::Mask>& masks) {
    if (masks.empty()) return {};
    const record::StreamPtr stream = table_.stream;
    const std::string alter =
        concat("ALTER STREAM ", sql::quoted_if_needed(stream->name), " ADD", sql::masks_text(masks));
    const message::MirrorChange answer = TRY(table_.job.ask(message::AlterMirror{alter, {}, false}));
    if (answer.may_pass) return Error{Errc::recovering, answer.refusal};
    if (!answer.refusal.empty())
        return make_error(Errc::unsupported, "a masked column of ", table_.source->name, " also needs",
                          sql::masks_text(masks), ", and its mask cannot follow: ", answer.refusal,
                          ". Change that, and then RESUME SOURCE ",
                          sql::quoted_if_needed(table_.job.definition.said.name));
    record::StreamPtr altered = TRY(table_.job.in_snapshot([&] { return table_.job.find_stream(stream->name); }));
    if (altered == nullptr || altered->id != stream->id) return Error{Errc::recovering, "the stream was dropped"};
    table_.stream = std::move(altered);
    return {};
}

// Whether only names have changed since the last copy, and no reader needs the rows under the new ones.
Result<bool> ChangeEvents::is_mere_rename() const {
    adapters::DatabaseTable before = *table_.source;
    for (adapters::DatabaseColumn& column : before.columns) {
        const auto old = std::ranges::find(table_.state.columns, column.number, &MirroredColumn::number);
        if (old == table_.state.columns.end() || old->name == column.name) continue;
        if (TRY(table_.job.ask(message::KeepsMember{table_.stream->name, column.name}))) return false;
        column.name = old->name;
    }
    return table_.job.progress.slot.copied ==
           copied_version(before, false, std::vector<bool>(before.columns.size(), true));
}

std::string ChangeEvents::warning() const {
    constexpr std::array<std::string_view, 5> members{"op", "before", "after", "unchanged", "ts_ms"};
    const record::Stream& stream = *table_.stream;
    std::vector<std::string> warnings;
    for (const record::Column& column : stream.schema.columns) {
        if (column.path.empty() || stream.schema.lenient || std::ranges::count(members, column.path[0].name) > 0)
            continue;
        const bool is_of_table =
            std::ranges::count(table_.source->columns, column.path[0].name, &adapters::DatabaseColumn::name) > 0;
        if (is_of_table)
            warnings.push_back(concat("column ", column.name,
                                      " is always NULL, because a change has the row in `after`: ",
                                      "read it FROM '$.after.", column.path[0].name, "'"));
    }
    const bool has_own_key = stream.schema.partition_by >= 0 || !stream.schema.dedup_key.empty();
    if (stream.schema.partitions > 1 && !has_own_key && !partitions_by_key())
        warnings.push_back(concat("the changes of a row are scattered over the partitions of ", stream.name));
    return join_with(warnings, "; ");
}

// The server uses the key only for events that get no partition from the stream's definition.
bool ChangeEvents::partitions_by_key() const {
    return table_.job.definition.shares_slot;
}

std::uint32_t ChangeEvents::version() const {
    return copied_version(*table_.source, false, std::vector<bool>(table_.source->columns.size(), true));
}

bool ChangeEvents::needs_copy() const {
    return table_.job.definition.said.from != sql::ChangeConnector::From::now &&
           table_.job.progress.slot.copied != version();
}

Status ChangeEvents::copy(const TableSnapshot& snapshot) {
    TRY(use_columns(table_.source->columns));
    has_fields_ = false;
    TRY(snapshot.begin_copy());
    table_.state.copies++;
    table_.state.copied_rows = 0;
    table_.job.mark_healthy();
    TRY(parts_.store.flush(true));
    for (adapters::DatabaseRow row; TRY(snapshot.next_row(row)); table_.state.copied_rows++) {
        TRY(read(row, after_));
        TRY(write('r', nullptr, &after_, snapshot.time_ms));
        if (parts_.store.is_full(false)) TRY(parts_.store.flush(true));
    }
    SlotPosition& at = table_.job.progress.slot;
    at.lsn = std::max(at.lsn, snapshot.lsn);
    at.copied = version();
    return {};
}

// Changes may also have the generated columns.
Status ChangeEvents::use_columns(const std::vector<adapters::DatabaseColumn>& columns) {
    fields_.clear();
    cell_count_ = columns.size();
    std::vector<const adapters::DatabaseColumn*> sent;
    for (const adapters::DatabaseColumn& column : columns)
        if (std::ranges::count(table_.source->generated, column.name) == 0) sent.push_back(&column);
    std::vector<std::string> names(sent.size());
    std::ranges::transform(sent, names.begin(), &adapters::DatabaseColumn::name);
    TRY(check_masked_names(*table_.stream, table_.state, names, table_.job.definition.said.name));
    key_columns_ = key_names_among(sent, *table_.source);
    for (const adapters::DatabaseColumn* column : sent) {
        Field field{static_cast<std::size_t>(column - columns.data()), "", TRY(parts_.database.form_of(*column)),
                    std::ranges::count(key_columns_, column->name) > 0};
        record::append_json_string(column->name, field.label);
        field.label += ':';
        fields_.push_back(std::move(field));
    }
    has_fields_ = true;
    return {};
}

Status ChangeEvents::read(const adapters::DatabaseRow& row, Members& members, bool has_only_key) const {
    using State = adapters::DatabaseCell::State;
    if (!row.empty() && row.size() != cell_count_) return table_.misshapen_row();
    members.resize(fields_.size());
    for (std::size_t f = 0; f < fields_.size(); f++) {
        const State state = row.empty() ? State::unchanged : row[fields_[f].cell].state;
        members[f].clear();
        if (state == State::text)
            fields_[f].form.append_json(members[f] = fields_[f].label, row[fields_[f].cell].text);
        else if (state == State::null && !has_only_key)
            (members[f] = fields_[f].label) += "null";
    }
    return {};
}

// It has only the values, so that a renamed column moves no key to another partition.
std::string ChangeEvents::key_of(const Members& members) const {
    std::string key;
    for (std::size_t f = 0; f < fields_.size(); f++)
        if (fields_[f].is_key && !members[f].empty()) key.append(members[f], fields_[f].label.size()) += ',';
    return key;
}

Status ChangeEvents::take(const adapters::LogMessage& change, const std::vector<adapters::DatabaseColumn>& logged,
                          std::int64_t commit_ms) {
    if (change.kind == adapters::LogMessage::Kind::truncate) return write('t', nullptr, nullptr, commit_ms);
    if (!has_fields_) TRY(use_columns(logged));
    TRY(read(change.before, before_, change.has_only_key));
    TRY(read(change.after, after_));
    const bool has_before = !change.before.empty(), has_after = !change.after.empty();
    // A NULL in `before` is no value, because a partition may log less than its table says.
    for (std::size_t f = 0; f < after_.size() && has_before; f++)
        if (after_[f].empty() && change.before[fields_[f].cell].state == adapters::DatabaseCell::State::text)
            after_[f] = before_[f];
    const bool deletes = !has_after || (has_before && key_of(before_) != key_of(after_));
    if (deletes) TRY(write('d', &before_, nullptr, commit_ms));
    if (!has_after) return {};
    const bool updates = change.kind == adapters::LogMessage::Kind::update && !deletes;
    return write(updates ? 'u' : 'c', updates && has_before ? &before_ : nullptr, &after_, commit_ms);
}

Status ChangeEvents::write(char op, const Members* before, const Members* after, std::int64_t time_ms) {
    line_.clear();
    append_all(line_, R"({"op":")", op, R"(","before":)");
    before != nullptr ? append_object(line_, *before) : void(line_ += "null");
    line_ += ",\"after\":";
    after != nullptr ? append_object(line_, *after) : void(line_ += "null");
    std::string unchanged;
    for (std::size_t f = 0; after != nullptr && f < after->size(); f++)
        if ((*after)[f].empty())
            (unchanged += unchanged.empty() ? '[' : ',').append(fields_[f].label, 0, fields_[f].label.size() - 1);
    if (!unchanged.empty()) line_ += ",\"unchanged\":" + unchanged + ']';
    append_all(line_, ",\"ts_ms\":", time_ms, '}');
    if (line_.size() > change_line_bytes_max)
        return make_error(Errc::unsupported, "a row of ", table_.source->name,
                          " has more than 32 MiB as JSON. Read it into a table without its large columns");
    const std::string key = after != nullptr ? key_of(*after) : before != nullptr ? key_of(*before) : "";
    parts_.store.write(table_, line_, encode_change_key(key, key_columns_));
    return {};
}

}  // namespace weir::connect
