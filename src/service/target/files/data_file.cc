#include "target/files/data_file.h"

#include "base/ascii.h"
#include "base/wire.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "target/values.h"

#include <algorithm>
#include <array>
#include <bit>
#include <set>
#include <string_view>

namespace weir::target {
namespace {

constexpr std::int64_t ms_a_day = 86'400'000;
constexpr std::size_t data_bytes_max = 128'000'000;
constexpr std::size_t open_days_max = 64, main_days_max = 2, main_day_rows_min = 2'000;
constexpr std::int64_t time_ms_max = 253'402'300'800'000;          // the year 10000
constexpr std::int64_t exact_integer_max = std::int64_t{1} << 53;  // in a double

// Iceberg's metadata columns, which Spark refuses in a table, and the name of our partition field.
constexpr auto iceberg_names = std::to_array<std::string_view>(
    {"_file", "_pos", "_deleted", "_spec_id", "_partition", "_change_type", "_change_ordinal", "_commit_snapshot_id",
     "_row_id", "_last_updated_sequence_number", "_day"});

// Readers take a folder's key for a column. It never changes, because a range that is repeated needs the same path.
std::string day_key(const Sink& sink) {
    std::string key = "day";
    while (sink.created_in >= Format::v4 && std::ranges::count(sink.first_columns, key, lower_ascii) > 0)
        key.insert(0, "event_");
    return key;
}

// The columns of a view can hold any value.
bool fits_column(Type type, const store::Value& value) {
    if (value.type == store::ValueType::null || type == Type::text || type == Type::json || type == Type::blob)
        return true;
    if (value.type != store::ValueType::integer)
        return value.type == store::ValueType::real && (type == Type::real || type == Type::number);
    if (type == Type::number) return value.integer >= -exact_integer_max && value.integer <= exact_integer_max;
    return type != Type::timestamp || (value.integer > -time_ms_max && value.integer < time_ms_max);
}

void take_subtype(parquet::Field& field, const Column& column) {
    if (column.subtype == record::Subtype::date) field.type = parquet::Type::date;
    if (column.subtype == record::Subtype::microseconds) field.type = parquet::Type::timestamp_us;
    if (column.subtype == record::Subtype::decimal) field.type = parquet::Type::decimal;
    field.precision = column.precision;
    field.scale = column.scale;
}

// The field holds no text, but the value comes as text.
bool is_read_from_text(const parquet::Field& field, const store::Value& value) {
    return field.type == parquet::Type::decimal || field.type == parquet::Type::date ||
           (field.type == parquet::Type::timestamp_us && value.type == store::ValueType::text);
}

bool fits_field(const parquet::Field& field, Type type, const store::Value& value) {
    if (value.type == store::ValueType::null || !is_read_from_text(field, value)) return fits_column(type, value);
    if (value.type != store::ValueType::text) return false;
    return field.type == parquet::Type::decimal ? parquet::decimal_bytes(field, value.text).has_value()
                                                : record::parse_time_literal(value.text).has_value();
}

Error value_misfit(const std::string& column, const parquet::Field& field) {
    const std::string limit =
        field.type == parquet::Type::decimal
            ? concat(", which has ", field.precision - field.scale, " digits before the point in these files")
            : "";
    return make_error(Errc::invalid_argument, "the value of ", column, " does not fit the column's type", limit,
                      ". To keep such values, make the column TEXT");
}

std::int64_t time_of_cell(const store::Value& value) {
    return value.type == store::ValueType::text ? record::parse_time_literal(value.text).value_or(0) : value.integer;
}

std::int32_t day_number(std::int64_t time_ms) {
    return static_cast<std::int32_t>(time_ms / ms_a_day - (time_ms % ms_a_day < 0 ? 1 : 0));
}

}  // namespace

std::vector<parquet::Field> fields_of(const Sink& sink, const std::function<bool(const std::string&)>& is_in_table) {
    using enum parquet::Type;
    const Relation& relation = sink.relation;
    const bool is_iceberg = sink.format == FileFormat::iceberg;
    const parquet::Type time = is_iceberg ? timestamp_us : timestamp_ms;
    const std::array by_type{text, int64, real, real, boolean, time, is_iceberg ? text : json, blob};
    // What is written already keeps its name, until somebody renames it in the table.
    const auto choose = [&](const std::string& plain, const std::string& safe) {
        if (is_in_table && is_in_table(safe)) return safe;
        return sink.created_in < Format::v4 || (is_in_table && is_in_table(plain)) ? plain : safe;
    };
    std::vector<parquet::Field> added;
    if (relation.kind == Relation::Kind::events) {
        added = {{is_iceberg ? choose("_partition", "_stream_partition") : "_partition", int32}, {"_offset", int64}};
        if (!relation.time_column) added.push_back({"_time", time});
    }
    std::set<std::string> taken;
    for (const Column& column : relation.columns)
        taken.insert(lower_ascii(column.name));
    std::vector<parquet::Field> fields;
    fields.reserve(relation.columns.size() + added.size());
    for (const Column& column : relation.columns) {
        const std::string lower = lower_ascii(column.name);
        const bool is_added = std::ranges::count(added, lower, &parquet::Field::name) > 0;
        const bool is_reserved = is_iceberg ? std::ranges::count(iceberg_names, lower) > 0 : lower == day_key(sink);
        std::string name = column.name;
        if (is_added || is_reserved) {
            std::string own = (name.starts_with('_') ? "_own" : "_own_") + name;
            while (!taken.insert(lower_ascii(own)).second)
                own.insert(0, "_own");
            name = is_added ? own : choose(name, own);
        }
        fields.push_back({std::move(name), by_type.at(static_cast<std::size_t>(column.type))});
        take_subtype(fields.back(), column);
    }
    fields.insert(fields.end(), added.begin(), added.end());
    return fields;
}

std::size_t time_field_of(const Sink& sink, const std::vector<parquet::Field>& fields) {
    return sink.relation.time_column.value_or(fields.size() - 1);
}

std::int64_t plain_integer(std::string_view value) {
    WireReader in(value);
    return value.size() == 8 ? in.i64() : value.size() == 4 ? in.i32() : in.u8();
}

std::int64_t plain_time_ms(const parquet::Field& field, std::string_view value) {
    const std::int64_t number = plain_integer(value);
    return field.type == parquet::Type::date ? number * ms_a_day : number / 1000 - (number % 1000 < 0 ? 1 : 0);
}

Status DataFiles::add(std::span<const Row> rows) {
    const Relation& relation = sink_.relation;
    const bool is_parquet = sink_.format != FileFormat::ndjson;
    for (const Row& row : rows) {
        for (std::size_t c = 0; is_parquet && c < relation.columns.size(); c++) {
            if (!fits_field(fields_[c], relation.columns[c].type, row.values[c]))
                return value_misfit(relation.columns[c].name, fields_[c]);
        }
    }
    if (mixes_ && !rows.empty()) open_main_day(rows);
    for (const Row& row : rows) {
        const Day day = day_of(row);
        if (is_parquet) {
            add_parquet_row(next_row_of(!mixes_ || days_.contains(day) ? day : Day(mixed_days)), row);
            continue;
        }
        DataFile& file = days_[day].file;
        file.rows++;
        file.bytes.append(row.json).push_back('\n');
    }
    return {};
}

DataFiles::Day DataFiles::day_of(const Row& row) const {
    if (sink_.relation.kind == Relation::Kind::keyed) return mixed_days;
    if (sink_.format != FileFormat::iceberg || !sink_.relation.time_column) return day_number(row.time_ms);
    const store::Value& time = row.values[*sink_.relation.time_column];  // readers rely on the column's own day
    return time.type == store::ValueType::null ? Day() : day_number(time_of_cell(time));
}

// The day with most of these rows gets a file, if there are few files or it has many rows.
void DataFiles::open_main_day(std::span<const Row> rows) {
    std::map<Day, std::size_t> counts;
    for (const Row& row : rows)
        counts[day_of(row)]++;
    const auto main = std::ranges::max_element(counts, {}, [](const auto& day) { return day.second; });
    if (days_.size() < main_days_max || main->second >= main_day_rows_min) days_.try_emplace(main->first);
    // In order, the rows of two days meet at midnight.
    if (counts.size() == 2 && days_.size() < main_days_max)
        for (const auto& [day, count] : counts)
            days_.try_emplace(day);
}

parquet::Writer& DataFiles::next_row_of(Day day) {
    Open& open = days_[day];
    open.file.rows++;
    if (!open.parquet) open.parquet = std::make_unique<parquet::Writer>(fields_);
    return *open.parquet;
}

void DataFiles::add_plain(std::span<const parquet::PlainValue> values) {
    const std::size_t time = time_field_of(sink_, fields_);
    const parquet::PlainValue when = values[time];
    parquet::Writer& writer = next_row_of(when ? day_number(plain_time_ms(fields_[time], *when)) : Day());
    for (std::size_t c = 0; c < fields_.size(); c++) {
        const parquet::PlainValue& value = values[c];
        if (!value) continue;
        if (parquet::physical_of(fields_[c].type) >= parquet::Physical::bytes)
            writer.add_bytes(c, *value);
        else if (fields_[c].type == parquet::Type::real)
            writer.add_real(c, std::bit_cast<double>(plain_integer(*value)));
        else
            writer.add_integer(c, plain_integer(*value));
    }
    writer.end_row();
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
        if (fields_[c].type == parquet::Type::decimal) {
            writer.add_bytes(c, parquet::decimal_bytes(fields_[c], value.text).value_or(""));
        } else if (fields_[c].type == parquet::Type::date) {
            writer.add_integer(c, day_number(time_of_cell(value)));
        } else if (is_read_from_text(fields_[c], value)) {
            writer.add_integer(c, record::microseconds_of(value.text, time_of_cell(value)));
        } else if (value.type == store::ValueType::text || value.type == store::ValueType::blob) {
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

std::size_t DataFiles::held_bytes() const {
    std::size_t bytes = 0;
    for (const auto& [day, open] : days_)
        bytes += open.parquet ? open.parquet->bytes() : open.file.bytes.size();
    return bytes;
}

bool DataFiles::is_full() const {
    return held_bytes() >= data_bytes_max || days_.size() >= open_days_max;
}

std::vector<DataFile> DataFiles::take() {
    std::vector<DataFile> files;
    files.reserve(days_.size());
    for (auto& [day, open] : days_) {
        open.file.is_mixed = day == mixed_days;
        open.file.day = open.file.is_mixed ? Day() : day;
        open.file.folder =
            open.file.is_mixed
                ? "mixed"
                : day_key(sink_) + '=' + (day ? record::format_rfc3339(*day * ms_a_day).substr(0, 10) : "null");
        if (open.parquet) {
            open.parquet->finish();
            open.file.bytes = open.parquet->take();
            open.file.statistics = open.parquet->statistics();
        }
        open.file.size = std::ssize(open.file.bytes);
        files.push_back(std::move(open.file));
    }
    days_.clear();
    return files;
}

}  // namespace weir::target
