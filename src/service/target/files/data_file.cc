#include "target/files/data_file.h"

#include "record/time.h"
#include "target/values.h"

#include <array>

namespace weir::target {
namespace {

constexpr std::int64_t ms_a_day = 86'400'000;
constexpr std::uint64_t data_bytes_max = 128'000'000;
constexpr std::size_t open_days_max = 64;
constexpr std::int64_t time_ms_max = 253'402'300'800'000;          // the year 10000
constexpr std::int64_t exact_integer_max = std::int64_t{1} << 53;  // in a double

// The columns of a view can hold any value.
bool fits_column(Type type, const store::Value& value) {
    if (value.type == store::ValueType::null || type == Type::text || type == Type::json || type == Type::blob)
        return true;
    if (value.type != store::ValueType::integer)
        return value.type == store::ValueType::real && (type == Type::real || type == Type::number);
    if (type == Type::number) return value.integer >= -exact_integer_max && value.integer <= exact_integer_max;
    return type != Type::timestamp || (value.integer > -time_ms_max && value.integer < time_ms_max);
}

std::int32_t day_number(std::int64_t time_ms) {
    return static_cast<std::int32_t>(time_ms / ms_a_day - (time_ms % ms_a_day < 0 ? 1 : 0));
}

}  // namespace

std::string DataFile::folder() const {
    return "day=" + (day ? record::format_rfc3339(*day * ms_a_day).substr(0, 10) : "null");
}

std::vector<parquet::Field> fields_of(const Relation& relation, FileFormat format) {
    using enum parquet::Type;
    const bool is_iceberg = format == FileFormat::iceberg;
    const parquet::Type time = is_iceberg ? timestamp_us : timestamp_ms;
    const std::array by_type{text, int64, real, real, boolean, time, is_iceberg ? text : json, blob};
    std::vector<parquet::Field> fields;
    fields.reserve(relation.columns.size() + 3);
    for (const Column& column : relation.columns)
        fields.push_back({column.name, by_type.at(static_cast<std::size_t>(column.type))});
    if (relation.kind != Relation::Kind::events) return fields;
    fields.insert(fields.end(), {{"_partition", int32}, {"_offset", int64}});
    if (!relation.time_column) fields.push_back({"_time", time});
    return fields;
}

Status DataFiles::add(std::span<const Row> rows) {
    const Relation& relation = sink_.relation;
    const bool is_parquet = sink_.format != FileFormat::ndjson;
    for (const Row& row : rows) {
        for (std::size_t c = 0; is_parquet && c < relation.columns.size(); c++) {
            if (!fits_column(relation.columns[c].type, row.values[c]))
                return Error{Errc::invalid_argument,
                             "the value of " + relation.columns[c].name + " does not fit the column's type"};
        }
    }
    for (const Row& row : rows) {
        std::optional<std::int32_t> day = day_number(row.time_ms);
        if (sink_.format == FileFormat::iceberg && relation.time_column) {  // readers rely on the column's own day
            const store::Value& time = row.values[*relation.time_column];
            day = time.type == store::ValueType::null ? std::nullopt : std::optional(day_number(time.integer));
        }
        Open& open = days_[day];
        open.file.rows++;
        if (!is_parquet) {
            open.file.bytes.append(row.json).push_back('\n');
            continue;
        }
        if (!open.parquet) open.parquet = std::make_unique<parquet::Writer>(fields_);
        add_parquet_row(*open.parquet, row);
    }
    return {};
}

void DataFiles::add_parquet_row(parquet::Writer& writer, const Row& row) const {
    const std::vector<Column>& columns = sink_.relation.columns;
    const auto add_integer = [&](std::size_t c, std::int64_t value) {
        if (fields_[c].type == parquet::Type::real) return writer.add_real(c, static_cast<double>(value));
        writer.add_integer(c, fields_[c].type == parquet::Type::timestamp_us ? value * 1000 : value);
    };
    for (std::size_t c = 0; c < columns.size(); c++) {
        const store::Value& value = row.values[c];
        const Type type = columns[c].type;
        if (value.type == store::ValueType::null) continue;
        if (value.type == store::ValueType::text || value.type == store::ValueType::blob) {
            writer.add_bytes(c, value.text);
        } else if (type == Type::text || type == Type::json || type == Type::blob) {
            std::string digits;
            append_plain(digits, type, value);
            writer.add_bytes(c, digits);
        } else if (value.type == store::ValueType::real) {
            writer.add_real(c, value.real);
        } else {
            add_integer(c, value.integer);
        }
    }
    const std::array<std::int64_t, 3> added{row.partition, row.offset, row.time_ms};
    for (std::size_t c = columns.size(); c < fields_.size(); c++)
        add_integer(c, added.at(c - columns.size()));
    writer.end_row();
}

bool DataFiles::is_full() const {
    std::uint64_t bytes = 0;
    for (const auto& [day, open] : days_)
        bytes += open.parquet ? open.parquet->bytes() : open.file.bytes.size();
    return bytes >= data_bytes_max || days_.size() >= open_days_max;
}

std::vector<DataFile> DataFiles::take() {
    std::vector<DataFile> files;
    files.reserve(days_.size());
    for (auto& [day, open] : days_) {
        open.file.day = day;
        if (open.parquet) {
            open.parquet->finish();
            open.file.bytes = open.parquet->take();
            open.file.statistics = open.parquet->statistics();
        }
        files.push_back(std::move(open.file));
    }
    days_.clear();
    return files;
}

}  // namespace weir::target
