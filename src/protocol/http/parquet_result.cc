#include "http/detail/parquet_result.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "http/detail/result_writer.h"
#include "query/row_source.h"
#include "record/exact_number.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t first_rows_bytes_max = 8 * limits::mib;

bool fits_parquet_type(parquet::Type type, const store::Value& value) {
    using parquet::Type;
    constexpr std::int64_t exact_max = std::int64_t{1} << 53;
    const bool is_integer = value.type == store::ValueType::integer;
    if (value.type == store::ValueType::null || type == Type::text) return true;
    if (type == Type::boolean) return is_integer && (value.integer == 0 || value.integer == 1);
    if (type == Type::real)
        return value.type == store::ValueType::real ||
               (is_integer && value.integer >= -exact_max && value.integer <= exact_max);
    if (type == Type::json) return value.type == store::ValueType::text && record::is_json(value.text);
    return type == Type::blob ? value.type == store::ValueType::blob : is_integer;
}

}  // namespace

parquet::Type ParquetResult::type_of(std::size_t column) const {
    using parquet::Type;
    static constexpr std::pair<std::string_view, Type> declared[] = {
        {"TEXT", Type::text}, {"INTEGER", Type::int64},          {"REAL", Type::real}, {"BOOLEAN", Type::boolean},
        {"JSON", Type::json}, {"TIMESTAMP", Type::timestamp_ms}, {"BLOB", Type::blob}};
    if (columns_[column].type == record::microseconds_type) return Type::timestamp_us;
    std::vector<Type> candidates;
    for (const auto& [name, type] : declared)
        if (name == columns_[column].type) candidates.push_back(type);
    const auto is_null = [column](const Row& row) { return row[column].type == store::ValueType::null; };
    if (!std::ranges::all_of(first_rows_, is_null))
        candidates.insert(candidates.end(), {Type::int64, Type::real, Type::blob});
    for (const Type type : candidates)
        if (std::ranges::all_of(first_rows_,
                                [&](const Row& row) { return fits_parquet_type(type, query::borrow(row[column])); }))
            return type;
    return Type::text;
}

Status ParquetResult::write_first_rows() {
    std::set<std::string> taken;  // readers refuse equal names
    for (std::size_t c = 0; c < columns_.size(); ++c) {
        std::string name;
        append_utf8(name, columns_[c].name);
        while (!taken.insert(lower_ascii(name)).second)
            name += concat("_", c + 1);
        const auto digits = record::DecimalType::named(columns_[c].type);
        parquet::Field& field =
            fields_.emplace_back(parquet::Field{name, digits ? parquet::Type::decimal : type_of(c)});
        if (!digits) continue;
        field.precision = digits->in_files().precision;
        field.scale = digits->in_files().scale;
    }
    writer_ = std::make_unique<parquet::Writer>(fields_);
    for (const Row& row : std::exchange(first_rows_, {})) {
        for (std::size_t c = 0; c < row.size(); ++c)
            TRY(write(c, query::borrow(row[c])));
        writer_->end_row();
    }
    return {};
}

Status ParquetResult::write(std::size_t column, const store::Value& value) {
    const parquet::Field& field = fields_[column];
    const parquet::Type type = field.type;
    if (value.type == store::ValueType::null) return {};
    if (type == parquet::Type::decimal) {
        const std::optional<std::string> bytes = parquet::decimal_bytes(field, value.text);
        if (!bytes)
            return make_error(Errc::invalid_argument, "column ", columns_[column].name, " has more digits in row ",
                              writer_->rows() + 1, " than Parquet's ",
                              record::DecimalType{field.precision, field.scale}.name(),
                              " holds; CAST it to a wider DECIMAL or to TEXT");
        writer_->add_bytes(column, *bytes);
        return {};
    }
    if (type == parquet::Type::timestamp_us) {
        const std::optional<std::int64_t> us = record::parse_microseconds(value.text);
        if (!us)
            return make_error(Errc::invalid_argument, "column ", columns_[column].name,
                              " is outside of the years 0000 ", "to 9999 in row ", writer_->rows() + 1,
                              "; CAST it to TIMESTAMP or TEXT");
        writer_->add_integer(column, *us);
        return {};
    }
    if (!fits_parquet_type(type, value))
        return make_error(Errc::invalid_argument, "column ", columns_[column].name, " changes its type in row ",
                          writer_->rows() + 1, ", which Parquet cannot store; CAST it to REAL or TEXT");
    if (type == parquet::Type::blob) {
        writer_->add_bytes(column, value.text);
    } else if (type == parquet::Type::text || type == parquet::Type::json) {
        std::string text;
        if (value.type == store::ValueType::text)
            append_utf8(text, value.text);
        else if (value.type == store::ValueType::blob)
            append_base64(text, value.text);
        else
            append_json_value(text, "", value);
        writer_->add_bytes(column, text);
    } else if (type == parquet::Type::real) {
        writer_->add_real(column,
                          value.type == store::ValueType::real ? value.real : static_cast<double>(value.integer));
    } else {
        writer_->add_integer(column, value.integer);
    }
    return {};
}

Status ParquetResult::row(const std::vector<store::Value>& values, std::string& out) {
    if (!writer_) {
        Row& kept = first_rows_.emplace_back();
        for (const store::Value& value : values) {
            kept.push_back(query::own(value));
            first_bytes_ += sizeof(query::OwnedValue) + value.text.size();
        }
        return first_bytes_ >= first_rows_bytes_max ? write_first_rows() : Status();
    }
    for (std::size_t c = 0; c < values.size(); ++c)
        TRY(write(c, values[c]));
    writer_->end_row();
    out += writer_->take();
    return {};
}

Status ParquetResult::part(const query::RowPart& part, std::string& out) {
    if (part.begins)
        parts_.push_back(query::own(part.value));
    else
        parts_.back().text += part.value.text;
    if (!part.ends || parts_.size() < columns_.size()) return {};
    const Row whole = std::exchange(parts_, {});
    std::vector<store::Value> values;
    values.reserve(whole.size());
    for (const query::OwnedValue& value : whole)
        values.push_back(query::borrow(value));
    return row(values, out);
}

Status ParquetResult::end(std::string& out) {
    if (columns_.empty()) return {};  // the statement was no query
    if (!writer_) TRY(write_first_rows());
    writer_->finish();
    out += writer_->take();
    return {};
}

Warnings ParquetResult::warnings() const {
    Warnings all;
    for (const query::QueryColumn& column : columns_)
        if (const auto digits = record::DecimalType::named(column.type);
            digits && digits->in_files().scale != digits->scale)
            all.emplace_back(
                WarningCode::may_round,
                concat("column ", column.name, " is rounded to ", digits->in_files().scale,
                       " places, because Parquet needs a scale; CAST(x AS DECIMAL(38, 18)) chooses another"));
    return all;
}

}  // namespace weir::http
