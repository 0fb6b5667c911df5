#include "adapters/files/data_file.h"

#include "adapters/files/field_values.h"
#include "adapters/record_lines.h"
#include "adapters/values.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/wire.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <bit>
#include <set>
#include <string_view>

namespace weir::adapters {
namespace {

constexpr std::int64_t ms_an_hour = 3'600'000, ms_a_day = 24 * ms_an_hour;
constexpr std::size_t data_bytes_max = 128'000'000;
constexpr std::size_t open_days_max = 64, open_partitions_max = 1'024, main_days_max = 2, main_day_rows_min = 2'000;

// Iceberg's metadata columns, which Spark refuses in a table, and the name of our partition field.
constexpr auto iceberg_names = std::to_array<std::string_view>(
    {"_file", "_pos", "_deleted", "_spec_id", "_partition", "_change_type", "_change_ordinal", "_commit_snapshot_id",
     "_row_id", "_last_updated_sequence_number", "_day"});

std::vector<FolderKey> folder_keys_of(const Sink& sink) {
    return folder_keys(sink.folders, sink.first_columns, sink.created_in);
}

void take_subtype(parquet::Field& field, const Column& column) {
    if (column.subtype == record::Subtype::date) field.type = parquet::Type::date;
    if (column.subtype == record::Subtype::microseconds) field.type = parquet::Type::timestamp_us;
    if (column.subtype == record::Subtype::decimal) field.type = parquet::Type::decimal;
    if (column.is_local) field.type = parquet::Type::local_timestamp_us;
    field.precision = column.precision;
    field.scale = column.scale;
}

Error value_misfit(const std::string& column, const parquet::Field& field, const store::Value& value) {
    if (value.type == store::ValueType::null)
        return make_error(Errc::invalid_argument, column,
                          " is NULL, but the table requires a value. To keep such rows, make its column optional");
    const std::string limit =
        field.type == parquet::Type::decimal
            ? concat(", which has ", field.precision - field.scale, " digits before the point in these files")
            : "";
    return make_error(Errc::invalid_argument, "the value of ", column, " does not fit the column's type", limit,
                      ". To keep such values, make the column TEXT, or wider in a table of your own");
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
        return sink.created_in < since::sinks_avoid_reserved_names || (is_in_table && is_in_table(plain)) ? plain
                                                                                                          : safe;
    };
    std::vector<parquet::Field> added;
    if (relation.kind == Relation::Kind::events) {
        added = {{is_iceberg ? choose("_partition", "_stream_partition") : "_partition", int32}, {"_offset", int64}};
        if (!relation.time_column) added.push_back({"_time", time});
    }
    std::set<std::string> taken, keys;
    for (const FolderKey& key : folder_keys_of(sink))
        keys.insert(lower_ascii(key.name));
    for (const Column& column : relation.columns)
        taken.insert(lower_ascii(column.name));
    std::vector<parquet::Field> fields;
    fields.reserve(relation.columns.size() + added.size());
    for (const Column& column : relation.columns) {
        const std::string lower = lower_ascii(column.name);
        const bool is_added = std::ranges::count(added, lower, &parquet::Field::name) > 0;
        const bool is_reserved = is_iceberg ? std::ranges::count(iceberg_names, lower) > 0 : keys.contains(lower);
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

DataFiles::DataFiles(const Sink& sink, std::vector<parquet::Field> fields, std::optional<PartitionSpec> spec)
    : sink_(sink), fields_(std::move(fields)), spec_(std::move(spec)), columns_(sink.relation.columns) {
    for (const Type type : {Type::integer, Type::integer, Type::timestamp})
        if (columns_.size() < fields_.size()) columns_.push_back({fields_[columns_.size()].name, type});
    for (std::size_t c = 0; c < fields_.size(); c++)
        if (fields_[c].id != left_out_id) written_.push_back(c);
    for (const FolderKey& key : folder_keys_of(sink)) {
        const auto column = std::ranges::find(sink.relation.columns, key.name, &Column::name);
        folders_.push_back({key.kind, escaped_in_folder(key.name) + '=',
                            static_cast<std::size_t>(column - sink.relation.columns.begin())});
    }
}

Status DataFiles::check_folder_columns() const {
    using enum parquet::Type;
    for (const Folder& folder : folders_) {
        if (folder.kind != record::FolderKind::column) continue;
        const std::string key = percent_decoded(folder.start.substr(0, folder.start.size() - 1));
        if (folder.field == sink_.relation.columns.size())
            return make_error(Errc::unsupported, sink_.relation_name, " no longer has the column ", key,
                              " of the sink's PARTITION BY. Add it again and use RESUME SINK, or create another sink");
        const parquet::Type type = fields_[folder.field].type;
        if (type != text && type != int64 && type != boolean && type != date)
            return make_error(Errc::unsupported, "the type of ", key, " does not fit the sink's PARTITION BY. ",
                              folder_types_advice);
    }
    return {};
}

std::optional<std::string> DataFiles::folder_value(const Row& row, std::size_t field) {
    const store::Value value = stored(row, field).value_or(store::Value());
    if (value.type == store::ValueType::integer) {
        const parquet::Type type = fields_[field].type;
        if (type == parquet::Type::boolean) return value.integer != 0 ? "true" : "false";
        return type == parquet::Type::date ? time_in_folder(record::FolderKind::day, value.integer * ms_a_day)
                                           : std::to_string(value.integer);
    }
    if (value.text.size() > folder_value_bytes_max) return std::nullopt;
    std::string escaped = escaped_in_folder(value.text);
    return escaped.size() <= folder_value_bytes_max ? std::optional(std::move(escaped)) : std::nullopt;
}

// Files are kept by the text of their folder, so two of them never get one path.
void DataFiles::find_folder(const Row& row) {
    if (partition_.empty()) partition_.emplace_back(std::string());
    std::string& path = std::get<std::string>(partition_.front());
    path.clear();
    const std::int64_t hour = floor_divided(row.time_ms, ms_an_hour);
    for (Folder& folder : folders_) {
        if (folder.kind == record::FolderKind::column)
            folder.value = folder_value(row, folder.field).value_or(std::string(null_folder_value));
        else if (hour != last_hour_)
            folder.value = time_in_folder(folder.kind, row.time_ms);
        if (!path.empty()) path += '/';
        path.append(folder.start).append(folder.value);
    }
    last_hour_ = hour;
}

store::Value DataFiles::value_of(const Row& row, std::size_t field) const {
    const std::size_t own = sink_.relation.columns.size();
    if (field < own) return row.values[field];
    return store::Value::of(field == own ? row.partition : field == own + 1 ? row.offset : row.time_ms);
}

std::optional<store::Value> DataFiles::stored(const Row& row, std::size_t field) {
    // Plain files take any timestamp that a Kafka client has sent.
    if (!spec_ && field >= sink_.relation.columns.size()) return value_of(row, field);
    return stored_value(columns_[field], value_of(row, field), fields_[field], scratch_);
}

Status DataFiles::add(std::span<const Row> rows) {
    const bool is_parquet = sink_.format != FileFormat::ndjson;
    const std::size_t dispensable = sink_.is_lossless ? sink_.relation.columns.size() - record_column_names.size() : 0;
    CountsByColumn misfits;
    for (const Row& row : is_parquet ? rows : std::span<const Row>()) {
        for (const std::size_t c : written_) {
            if (stored(row, c)) continue;
            if (c >= dispensable || fields_[c].is_required)
                return value_misfit(columns_[c].name, fields_[c], value_of(row, c));
            misfits[columns_[c].name]++;
        }
        for (const Folder& folder : folders_) {
            if (folder.kind != record::FolderKind::column || folder_value(row, folder.field)) continue;
            if (!sink_.is_lossless)
                return make_error(Errc::invalid_argument, "the value of ", columns_[folder.field].name,
                                  " is too long for the name of a folder, which takes ", folder_value_bytes_max,
                                  " bytes. To keep such rows, use PARTITION BY a shorter column");
            misfits[columns_[folder.field].name]++;
        }
    }
    for (const auto& [column, count] : misfits)
        misfits_[column] += count;
    if (mixes_ && !rows.empty()) open_main_day(rows);
    for (const Row& row : rows) {
        const Partition& partition = partition_of(row);
        if (is_parquet) {
            add_parquet_row(!mixes_ || open_.contains(partition) ? next_row_of(partition) : next_row_of({}), row);
            continue;
        }
        DataFile& file = open_[partition].file;
        file.rows++;
        file.bytes.append(row.json).push_back('\n');
    }
    return {};
}

const Partition& DataFiles::partition_of(const Row& row) {
    if (!spec_) {
        find_folder(row);
        return partition_;
    }
    partition_.clear();
    for (const PartitionField& field : spec_->fields)
        partition_.push_back(field.source ? field.apply(stored(row, *field.source).value_or(store::Value()))
                                          : PartitionValue());
    return partition_;
}

// The day with most of these rows gets a file, if there are few files or it has many rows.
void DataFiles::open_main_day(std::span<const Row> rows) {
    std::map<Partition, std::size_t> counts;
    for (const Row& row : rows)
        counts[partition_of(row)]++;
    const auto main = std::ranges::max_element(counts, {}, [](const auto& day) { return day.second; });
    if (open_.size() < main_days_max || main->second >= main_day_rows_min) open_.try_emplace(main->first);
    // In order, the rows of two days meet at midnight.
    if (counts.size() == 2 && open_.size() < main_days_max)
        for (const auto& [day, count] : counts)
            open_.try_emplace(day);
}

parquet::Writer& DataFiles::next_row_of(const Partition& partition) {
    Open& open = open_[partition];
    open.file.rows++;
    if (open.parquet) return *open.parquet;
    std::vector<parquet::Field> fields = fields_;
    std::erase_if(fields, [](const parquet::Field& field) { return field.id == left_out_id; });
    open.parquet = std::make_unique<parquet::Writer>(std::move(fields));
    return *open.parquet;
}

void DataFiles::add_plain(std::span<const parquet::PlainValue> values) {
    const std::size_t time = time_field_of(sink_, fields_);
    const parquet::PlainValue when = values[time];
    parquet::Writer& writer =
        next_row_of({when ? floor_divided(plain_time_ms(fields_[time], *when), ms_a_day) : PartitionValue()});
    for (std::size_t c = 0; c < written_.size(); c++) {
        const parquet::PlainValue& value = values[written_[c]];
        const parquet::Type type = fields_[written_[c]].type;
        if (!value) continue;
        if (parquet::physical_of(type) >= parquet::Physical::bytes)
            writer.add_bytes(c, *value);
        else if (type == parquet::Type::real)
            writer.add_real(c, std::bit_cast<double>(plain_integer(*value)));
        else if (type == parquet::Type::real32)
            writer.add_real(c, double{std::bit_cast<float>(WireReader(*value).u32())});
        else
            writer.add_integer(c, plain_integer(*value));
    }
    writer.end_row();
}

void DataFiles::add_parquet_row(parquet::Writer& writer, const Row& row) {
    for (std::size_t c = 0; c < written_.size(); c++) {
        const store::Value value = stored(row, written_[c]).value_or(store::Value());
        if (value.type == store::ValueType::integer)
            writer.add_integer(c, value.integer);
        else if (value.type == store::ValueType::real)
            writer.add_real(c, value.real);
        else if (value.type != store::ValueType::null)
            writer.add_bytes(c, value.text);
    }
    writer.end_row();
}

std::size_t DataFiles::held_bytes() const {
    std::size_t bytes = 0;
    for (const auto& [partition, open] : open_)
        bytes += open.parquet ? open.parquet->bytes() : open.file.bytes.size();
    return bytes;
}

bool DataFiles::is_full() const {
    const std::size_t open_max = !sink_.folders.empty() ? open_folders_max
                                 : is_daily()           ? open_days_max
                                                        : open_partitions_max;
    return held_bytes() >= data_bytes_max || open_.size() >= open_max;
}

std::vector<DataFile> DataFiles::take() {
    std::vector<DataFile> files;
    files.reserve(open_.size());
    for (auto& [partition, open] : open_) {
        open.file.partition = partition;
        open.file.is_mixed = mixes_ && partition.empty();
        if (open.file.is_mixed) {
            open.file.folder = "mixed";
        } else if (!spec_) {
            open.file.folder = std::get<std::string>(partition.front());
        } else if (is_daily()) {
            const std::int64_t* const day = std::get_if<std::int64_t>(&partition.front());
            open.file.folder = folders_.front().start +
                               (day != nullptr ? record::format_rfc3339(*day * ms_a_day).substr(0, 10) : "null");
        }
        if (open.parquet) {
            open.parquet->finish();
            open.file.bytes = open.parquet->take();
            const std::vector<parquet::ColumnStatistics>& statistics = open.parquet->statistics();
            open.file.statistics.resize(fields_.size());
            for (std::size_t c = 0; c < written_.size(); c++)
                open.file.statistics[written_[c]] = statistics.at(c);
        }
        open.file.size = std::ssize(open.file.bytes);
        files.push_back(std::move(open.file));
    }
    open_.clear();
    return files;
}

}  // namespace weir::adapters
