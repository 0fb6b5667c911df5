#include "statement/defining/type_changes.h"

#include "base/json_text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "sql/alter_columns.h"
#include "sql/definition_text.h"
#include "statement/defining/path_changes.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t shown_misfit_bytes_max = 40;

bool has_fewer_bits(const record::Column& from, const record::Column& to) {
    return to.integer_bits != 0 && (from.integer_bits == 0 || from.integer_bits > to.integer_bits);
}

bool has_tighter_limit(const record::Column& from, const record::Column& to) {
    return has_fewer_bits(from, to) ||
           (to.length_max != 0 && (from.length_max == 0 || from.length_max > to.length_max)) ||
           (to.limits_digits && (!from.limits_digits || from.precision - from.scale > to.precision - to.scale));
}

bool surely_reads_all(record::Column from, record::Column to) {
    from.integer_bits = to.integer_bits = 0;
    from.length_max = to.length_max = 0;
    if (to.declared_type() == "TEXT" && from.type != record::ColumnType::json && from.type != record::ColumnType::blob)
        return true;
    return sql::written_type(from) == sql::written_type(to) ||
           (from.number_format == to.number_format && (sql::is_wider(from, to) || sql::has_more_places(from, to)));
}

// `value` is as a query gives it for that column.
bool is_within_limits(const record::Column& column, const store::Value& value) {
    if (column.integer_bits != 0) {
        const std::int64_t half = std::int64_t{1} << (column.integer_bits - 1);
        return value.integer >= -half && value.integer < half;
    }
    if (!column.limits_digits) return !column.is_too_long(value.text);
    const auto number = record::ExactNumber::parse(value.text);
    return number && number->whole_digits() <= column.precision - column.scale;
}

std::string shown_misfit(const store::Value& value) {
    if (value.type == store::ValueType::blob) return "a BLOB";
    if (value.type == store::ValueType::text) return sql::quote_string(cut_utf8(value.text, shown_misfit_bytes_max));
    if (value.type != store::ValueType::real) return concat(value.integer);
    std::string number;
    append_json_real(number, value.real);
    return number;
}

// Reads an event's value as both types do, without their DEFAULTs.
class BothTypes {
  public:
    BothTypes(const record::Schema& stored, const record::Column& from, const record::Column& to) {
        schema_.on_error = stored.on_error;
        schema_.registered = stored.registered;
        schema_.columns = {from, to};
        for (record::Column& column : schema_.columns) {
            column.default_sql.clear();
            column.earlier_defaults.clear();
            column.not_null = false;
            column.path = from.path;
            column.further_paths = from.further_paths;
            column.earlier_paths = from.earlier_paths;
            column.match = from.match;
            // The query gives a header's value, which is read as a key is.
            const bool is_header = from.source == record::ColumnSource::header;
            column.source = is_header ? record::ColumnSource::key : from.source;
            column.header = is_header ? "" : from.header;
        }
    }

    static std::string selected(const record::Column& column) {
        const bool is_header = column.source == record::ColumnSource::header;
        return concat("_value, ", is_header ? "_headers ->> " + sql::quote_string(column.header) : "_key",
                      ", _partition, _offset");
    }

    // `row` has what selected() lists. Returns its old value and its new one.
    std::pair<query::OwnedValue, query::OwnedValue> read(const std::vector<store::Value>& row) {
        padded_.assign(row.at(0).text).append(record::JsonDecoder::padding_bytes, '\0');
        batch_.reset(schema_);
        decoder_.decode_stored(schema_,
                               {.bytes = std::string_view(padded_).substr(0, row[0].text.size()),
                                .is_null = row[0].type == store::ValueType::null,
                                .key = row.at(1).text,
                                .partition = static_cast<std::int32_t>(row.at(2).integer),
                                .offset = row.at(3).integer},
                               batch_);
        return {result_value(schema_, batch_, 0, 0), result_value(schema_, batch_, 1, 0)};
    }

  private:
    record::Schema schema_;
    record::JsonDecoder decoder_;
    record::ColumnBatch batch_;
    std::string padded_;
};

// Returns the first value that does not fit, as text. A table only gets types that read all of its values.
Result<std::string> first_misfit(const Run& run, const record::Stream& stream, const record::Column& from,
                                 const record::Column& to, bool may_become_null) {
    const std::string name = sql::quoted_name(from.name);
    BothTypes both(stream.schema, from, to);
    std::string misfit;
    const auto take = [&](const std::vector<store::Value>& row) {
        if (stream.is_table()) {
            if (!is_within_limits(to, row.at(0))) misfit = shown_misfit(row[0]);
        } else {
            const auto [old, now] = both.read(row);
            // For a number or a time, an empty text has always meant NULL.
            const bool had_value =
                old.type != store::ValueType::null && (old.type != store::ValueType::text || !old.text.empty());
            if (now.type == store::ValueType::null ? had_value && !may_become_null
                                                   : !is_within_limits(to, query::borrow(now)))
                misfit = shown_misfit(query::borrow(old.type == store::ValueType::null ? now : old));
        }
        return misfit.empty() ? Status() : Error{Errc::cancelled, "a value does not fit"};
    };
    RowTaker rows(take, [&run] { return !run.context.stopping && run.sink.wanted(); });
    const std::string text =
        concat("SELECT ",
               !stream.is_table()     ? BothTypes::selected(from)
               : to.integer_bits != 0 ? name
                                      : concat("CAST(", name, " AS TEXT)"),
               " FROM ", sql::quoted_name(stream.name), stream.is_table() ? " WHERE " + name + " IS NOT NULL" : "");
    const Request request{.text = text,
                          .timeout_ms = run.request.timeout_ms,
                          .rows_max = INT32_MAX,
                          .arrived_us = run.context.clock.monotonic_us(),
                          .committed = run.context.catalog.home().committed(),
                          .worst_health = std::nullopt};
    const auto read = read_rows({run.context, run.caller, request, rows}, run.context.queries, text, rows);
    if (misfit.empty() && !read) return read.error();
    if (misfit.empty() && read.value().truncated) return Error{Errc::too_large, "there are too many"};
    return misfit;
}

}  // namespace

std::string misfit_of_new_types(const Run& run, const record::Stream& definition, const sql::AlterStream& alter) {
    using Change = sql::AlterStream::ColumnChange;
    if (std::ranges::count(alter.changes, Change::Kind::type, &Change::kind) == 0) return {};
    const record::StreamPtr stream = run.context.catalog.snapshot()->stream(definition.name);
    const std::optional<record::Schema> next = schema_after(definition, alter);
    if (stream == nullptr || !next) return {};
    for (const record::Column& to : next->columns) {
        const int planned = definition.schema.numbered(to.number), stored = stream->schema.numbered(to.number);
        if (planned < 0 || stored < 0) continue;
        const record::Column& before = definition.schema.columns[static_cast<std::size_t>(planned)];
        const record::Column& from = stream->schema.columns[static_cast<std::size_t>(stored)];
        if (!has_tighter_limit(before, to) && (stream->is_table() || surely_reads_all(before, to))) continue;
        // Clients are told the width of an integer, so no stored value may exceed it.
        if (from.source == record::ColumnSource::timestamp || (alter.accepts_loss && !has_fewer_bits(before, to)))
            continue;
        const Result<std::string> misfit = first_misfit(run, *stream, from, to, alter.accepts_loss);
        if (!misfit)
            return concat("the stored values of column ", from.name, " could not be checked against ",
                          sql::written_type(to), " (", misfit.error().detail, ")");
        if (!misfit.value().empty())
            return concat("column ", from.name, " has stored values that do not fit ", sql::written_type(to),
                          ", such as ", misfit.value());
    }
    return {};
}

Status check_new_types(const Run& run, const sql::AlterStream& alter) {
    const record::StreamPtr stream = run.context.catalog.snapshot()->stream(alter.name);
    const std::string misfit = stream == nullptr ? "" : misfit_of_new_types(run, *stream, alter);
    if (misfit.empty()) return {};
    return make_error(Errc::conflict, misfit, ", so nothing was changed. ",
                      alter.accepts_loss
                          ? "ACCEPT LOSS does not cover the width of an integer: use BIGINT"
                          : "Choose another type, or end the statement with ACCEPT LOSS. A value that the "
                            "type cannot read is then NULL, and one that is too long stays as it is");
}

}  // namespace weir::statement
