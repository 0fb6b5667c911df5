#include "connect/worker/mirrors/mirror_rows.h"

#include "adapters/values.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/mirror_columns.h"
#include "connect/worker/sinks/readers.h"
#include "definitions/table_key.h"
#include "intake/lines.h"
#include "record/json_string.h"
#include "record/time.h"
#include "store/expression.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

namespace weir::connect {
namespace {

constexpr std::size_t scanned_rows_max = 10'000;

// Returns the first or last value of a column of times as JSON, or "" for a column of another type.
std::string end_of_time(const record::Column& column, bool is_first) {
    const std::string type = column.declared_type();
    const char* const fraction = column.has_microseconds() ? ".999999" : ".999";
    if (type == "DATE") return is_first ? R"("0001-01-01")" : R"("9999-12-31")";
    if (!type.starts_with("TIMESTAMP")) return "";
    return is_first ? R"("0001-01-01T00:00:00Z")" : concat(R"("9999-12-31T23:59:59)", fraction, "Z\"");
}

// A column that was declared otherwise, such as TEXT, gets the database's text.
bool takes_cell_number(const record::Column& column, const adapters::MirrorForm& form) {
    if (!form.to_number) return false;
    if (form.number_type == "INTERVAL") return column.declared_type() == "INTERVAL";
    return column.written_type() == record::ColumnType::real;
}

}  // namespace

void append_object(std::string& out, const Members& members) {
    out += '{';
    for (const std::string& member : members)
        if (!member.empty()) (out += member) += ',';
    if (out.back() == ',') out.pop_back();
    out += '}';
}

Status MirrorRows::open_mirror() {
    mirror_ = table_.stream;
    shape_ = TRY(stored_.shape(mirror_->name));
    if (shape_.columns.size() != row_columns(*mirror_).size()) return Error{Errc::recovering, "the mirror was altered"};
    shown_ = query::ShownValues(shape_.columns);
    checks_ = TRY(store::compile_checks(mirror_->schema, SIZE_MAX / 16));
    fields_.clear();
    source_columns_.clear();
    replaces_columns_ = has_skipped_rows_ = false;
    return {};
}

Status MirrorRows::bind_key() {
    TRY(open_mirror());
    for (const int key : mirror_->primary_key)
        add_field(mirror_->schema.columns[static_cast<std::size_t>(key)], {});
    return {};
}

Status MirrorRows::bind() {
    TRY(open_mirror());
    copied_cells_.assign(table_.source->columns.size(), -1);
    for (std::size_t c = 0; c < table_.state.columns.size(); c++) {
        const MirroredColumn& column = table_.state.columns[c];
        const auto staged = std::ranges::find(table_.staged, c, &StagedColumn::column);
        const record::Column* const own =
            column_at(*mirror_, staged == table_.staged.end() ? column.path : staged->path);
        if (own == nullptr) continue;
        add_field(*own, column.is_dropped ? adapters::MirrorForm() : table_.source->columns[c].mirrored);
        if (column.is_dropped) continue;
        copied_cells_[c] = static_cast<int>(source_columns_.size());
        source_columns_.push_back(c);
        fields_.back().trims = table_.source->columns[c].mirrored.is_padded &&
                               table_.job.definition.created_in >= since::mirrors_trim_padding;
    }
    for (const StagedColumn& staged : table_.staged) {
        const record::Column* const replaced = column_at(*mirror_, table_.state.columns[staged.column].path);
        if (replaced != nullptr) add_field(*replaced, {});
        replaces_columns_ |= replaced != nullptr;
    }
    return {};
}

void MirrorRows::add_field(const record::Column& column, const adapters::MirrorForm& form) {
    const auto index = &column - mirror_->schema.columns.data();
    const bool is_nested = form.is_array || form.is_json;
    Field field{static_cast<std::size_t>(index), "",
                is_nested && column.type == record::ColumnType::text ? adapters::MirrorForm() : form,
                std::ranges::count(mirror_->primary_key, index) > 0};
    field.is_time = form.is_time && !end_of_time(column, true).empty();
    field.is_number = takes_cell_number(column, form);
    record::append_json_string(column.path[0].name, field.label);
    field.label += ':';
    fields_.push_back(std::move(field));
}

void MirrorRows::read(const adapters::DatabaseRow& row, const Cells& cells, Members& members, bool skips_nulls) const {
    using State = adapters::DatabaseCell::State;
    members.resize(fields_.size());
    for (std::size_t f = 0; f < fields_.size(); f++) {
        members[f].clear();
        if (row.empty() || f >= source_columns_.size()) continue;
        const int at = cells[source_columns_[f]];
        adapters::DatabaseCell cell = at < 0 ? adapters::DatabaseCell() : row[static_cast<std::size_t>(at)];
        // The change is older than the column.
        if (const auto& missing = table_.source->columns[source_columns_[f]].missing; at < 0 && missing)
            cell = {State::text, *missing};
        if (fields_[f].trims) cell.text = cell.text.substr(0, cell.text.find_last_not_of(' ') + 1);
        if (cell.text == "null" && fields_[f].form.is_json)
            table_.json_nulls.insert(table_.state.columns[source_columns_[f]].path);
        if (fields_[f].is_time && fields_[f].form.has_zero_dates && cell.state == State::text &&
            !record::parse_time_literal(cell.text.substr(0, 10))) {
            table_.zero_dates.insert(table_.state.columns[source_columns_[f]].path);
            cell = {};
        }
        // One that is not exact goes on as text, so that the column rejects it and fit() reports it.
        if (fields_[f].is_number && cell.state == State::text) {
            const adapters::CellNumber number = fields_[f].form.to_number(cell.text);
            if (number.is_exact && !number.json.empty()) {
                members[f] = fields_[f].label + number.json;
                continue;
            }
        }
        if (fields_[f].is_time && cell.text.ends_with(" BC"))  // the decoder would take that for a zone
            members[f] = fields_[f].label + R"("-infinity")";
        else if (cell.state == State::text)
            fields_[f].form.append_json(members[f] = fields_[f].label, cell.text);
        else if (cell.state == State::null && !skips_nulls)
            (members[f] = fields_[f].label) += "null";
    }
}

Members MirrorRows::members_of(const Values& values) const {
    Members members;
    for (const Field& field : fields_) {
        const record::Column& column = mirror_->schema.columns[field.column];
        adapters::append_json(members.emplace_back(field.label),
                              column_of(table_.job, column.name, record::type_name(column.written_type())).type,
                              values[field.column]);
    }
    return members;
}

bool MirrorRows::has_cells_of(std::size_t column) const {
    if (copied_cells_[column] < 0) return false;
    const record::Column& own =
        mirror_->schema.columns[fields_[static_cast<std::size_t>(copied_cells_[column])].column];
    return own.declared_type() == table_.source->columns[column].mirrored.type && own.declared_type() != "REAL" &&
           own.type != record::ColumnType::json && !own.loses_digits() && !is_masked_column(*mirror_, own);
}

std::optional<std::string> MirrorRows::cell_of(const Values& values, std::size_t column) const {
    const Field& field = fields_[static_cast<std::size_t>(copied_cells_[column])];
    const store::Value& value = values[field.column];
    if (value.type == store::ValueType::null) return std::nullopt;
    if (value.type == store::ValueType::blob) return "\\x" + to_hex(value.text);
    const bool is_instant = field.is_time && value.type == store::ValueType::integer;
    std::string cell;
    adapters::append_plain(cell, is_instant ? adapters::Type::timestamp : adapters::Type::text, value);
    if (field.is_time && cell.ends_with('Z')) {
        cell.pop_back();
        std::ranges::replace(cell, 'T', ' ');
        if (field.form.type == "DATE") cell.resize(cell.find(' '));
    }
    return cell;
}

std::string MirrorRows::key_of(const Members& members) const {
    std::string key = "{";
    for (std::size_t f = 0; f < fields_.size(); f++)
        if (fields_[f].is_key && !members[f].empty()) (key += key.size() == 1 ? "" : ",") += members[f];
    return key + '}';
}

std::string MirrorRows::shown_key(const std::string& key) const {
    const Result<std::string> masked = intake::masked_event(mirror_->schema, table_.job.mask_secret, key);
    return masked ? masked.value() : "{}";
}

// Returns null if the mirror takes the line, whose row is then in decoded_.
Result<const record::Rejection*> MirrorRows::decode(const std::string& line) {
    if (line.size() > limits::event_bytes_max) {
        record::JsonDecoder::refuse(mirror_->schema, "", record::Reject::too_large,
                                    concat("it has more than ", limits::event_bytes_max, " bytes as JSON"), decoded_);
        return decoded_.rejected.data();
    }
    if (mirror_->schema.masks.empty())
        padded_ = line;
    else
        padded_ = TRY(intake::masked_event(mirror_->schema, table_.job.mask_secret, line));
    padded_.reserve(padded_.size() + record::JsonDecoder::padding_bytes);
    decoder_.decode(mirror_->schema, record::BodyShape::ndjson, padded_, table_.job.clock.wall_ms(), {}, checks_.get(),
                    decoded_);
    if (!decoded_.rejected.empty()) return decoded_.rejected.data();
    if (decoded_.raw.size() != 1) return Error{Errc::unsupported, "the CHECKs of " + mirror_->name + " take too long"};
    fitted_.stored_key = apply::table_row_key(*mirror_, decoded_.columns);
    return static_cast<const record::Rejection*>(nullptr);
}

// Returns false if the row has to be left out. A rejection of the whole row is put down to its largest value.
bool MirrorRows::replace_value(Members& members, const record::Rejection& rejection) {
    const auto value_of = [&](std::size_t f) {
        return std::string_view(members[f]).substr(std::min(members[f].size(), fields_[f].label.size()));
    };
    const auto has_value = [&](std::size_t f) { return !value_of(f).empty() && value_of(f) != "null"; };
    std::size_t at = fields_.size();
    for (std::size_t f = 0; f < fields_.size(); f++) {
        if (fields_[f].is_key || !has_value(f)) continue;
        const bool is_suspect =
            rejection.reason != record::Reject::too_deep || !record::is_shallow_json(concat('[', value_of(f), ']'));
        if (rejection.column >= 0 ? fields_[f].column == static_cast<std::size_t>(rejection.column)
                                  : is_suspect && (at == fields_.size() || members[f].size() > members[at].size()))
            at = f;
    }
    if (at == fields_.size()) return false;
    const record::Column& column = mirror_->schema.columns[fields_[at].column];
    const bool is_time = rejection.reason == record::Reject::wrong_type && fields_[at].is_time;
    std::string value = is_time ? end_of_time(column, value_of(at) == R"("-infinity")") : "";
    std::string why = rejection.message;
    if (fields_[at].is_number && column.subtype == record::Subtype::interval && value_of(at).starts_with('"')) {
        value = fields_[at].form.to_number(value_of(at).substr(1, value_of(at).size() - 2)).json;
        why = concat("the INTERVAL ", column.name, " holds whole milliseconds and no months, so ", value_of(at),
                     " does not fit. To keep such values, drop the column here and add it as TEXT");
        if (fitted_.faults.empty()) fitted_.first_rejection = why;
    }
    if (value.empty() || value == value_of(at)) value = "null";
    members[at] = fields_[at].label + value;
    fitted_.faults.push_back({column.number, concat("column ", column.name, " became ", value, ": ", why)});
    return true;
}

Result<const MirrorRows::Fitted*> MirrorRows::fit(Members& members) {
    fitted_.faults.clear();
    // Ends: each turn brings a member nearer to NULL.
    while (true) {
        fitted_.line.clear();
        append_object(fitted_.line, members);
        const record::Rejection* const rejection = TRY(decode(fitted_.line));
        if (rejection == nullptr) return &fitted_;
        if (fitted_.faults.empty()) fitted_.first_rejection = rejection->message;
        if (replace_value(members, *rejection)) continue;
        fitted_.faults = {{0, "the row was left out: " + fitted_.first_rejection}};
        fitted_.line.clear();
        fitted_.stored_key.clear();
        return &fitted_;
    }
}

Result<const MirrorRows::Fitted*> MirrorRows::fit_deletion(const std::string& key) {
    fitted_.faults.clear();
    fitted_.line = key.substr(0, key.size() - 1) + R"(,"_deleted":true})";
    if (TRY(decode(fitted_.line)) == nullptr) return &fitted_;
    fitted_.line.clear();  // no row has such a key
    fitted_.stored_key.clear();
    return &fitted_;
}

Status MirrorRows::report(const std::string& key, const Fitted& row) {
    Job& job = table_.job;
    if (job.definition.stops_at_bad_row())
        return make_error(Errc::unsupported, "table ", mirror_->name, " rejects a row: ", row.first_rejection,
                          ". Its key is ", shown_key(key), ". Correct the row or the table, then RESUME SOURCE ",
                          sql::quoted_if_needed(job.definition.said.name), ", or add ON ERROR CONTINUE to that");
    for (const Fitted::Fault& fault : row.faults) {
        job.progress.position.refused++;
        table_.state.refused++;
        table_.state.refused_ms[fault.column] = job.clock.wall_ms();
        TRY(job.refuse({0, -1, 0, concat(table_.state.target, ' ', shown_key(key)), fault.text}));
    }
    return {};
}

MirrorRows::Values MirrorRows::fitted_values() const {
    const record::ColumnBatch& batch = decoded_.columns;
    Values values(shape_.columns.size());
    for (const Field& field : fields_) {
        const std::size_t c = field.column;
        const record::ColumnType type = mirror_->schema.columns[c].type;
        if (batch.columns[c].present[0] == 0) continue;
        values[c] = record::is_sliced(type)            ? store::Value::of(batch.text(c, 0))
                    : type == record::ColumnType::real ? store::Value::of(batch.real(c, 0))
                                                       : store::Value::of(batch.columns[c].number[0]);
    }
    return values;
}

std::size_t MirrorRows::fitted_checksum() {
    Values values = fitted_values();
    return checksum_of(shown_.of(values));
}

std::vector<std::size_t> MirrorRows::fitted_column_checksums() {
    Values values = fitted_values();
    const Values& shown = shown_.of(values);
    std::vector<std::size_t> checksums;
    for (std::size_t f = 0; f < source_columns_.size(); f++)
        checksums.push_back(checksum_of(shown, f, f + 1));
    return checksums;
}

void MirrorRows::note_changed_columns(const Values& stored, const std::vector<std::size_t>& checksums) {
    for (std::size_t f = 0; f < checksums.size(); f++)
        if (std::ranges::count(table_.staged, source_columns_[f], &StagedColumn::column) == 0 &&
            checksum_of(stored, f, f + 1) != checksums[f])
            table_.note_mixed(mirror_->schema.columns[fields_[f].column].number);
}

std::size_t MirrorRows::checksum_of(const Values& values, std::size_t first_field, std::size_t end_field) const {
    std::string bytes;
    WireWriter out(bytes);
    for (std::size_t f = first_field; f < end_field; f++) {
        const store::Value& value = values[fields_[f].column];
        out.u8(value.type == store::ValueType::null ? 0 : value.is_number() ? 1 : 2);
        if (!value.is_number())
            out.bytes(value.text);
        else if (mirror_->schema.columns[fields_[f].column].type == record::ColumnType::real)
            out.i64(value.as_double() == 0 ? 0 : std::bit_cast<std::int64_t>(value.as_double()));  // also -0
        else
            out.i64(value.integer);
    }
    return std::hash<std::string>()(bytes);
}

Status MirrorRows::look_up(const std::vector<std::string_view>& stored_keys, const OnRow& on_row) const {
    TRY(stored_.rows(shape_, stored_keys, on_row));
    return {};
}

Result<bool> MirrorRows::scan_some(std::string& after, const OnRow& on_row) const {
    std::size_t count = 0;
    bool goes_on = true;
    TRY(stored_.page(shape_, after.empty(), std::string(after), [&](std::string_view key, const Values* values) {
        after = key;
        goes_on = on_row(key, values) && ++count < scanned_rows_max;
        return goes_on;
    }));
    return !goes_on;
}

}  // namespace weir::connect
