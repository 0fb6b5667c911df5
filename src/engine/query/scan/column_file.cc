#include "query/scan/column_file.h"

#include "base/crc32c.h"
#include "base/reason.h"
#include "base/wire.h"
#include "binder/tokens.h"

#include <algorithm>
#include <charconv>
#include <tuple>

namespace weir::query {
namespace {

// The number at the front of `text`, which loses it and the character after it.
template <class Number>
Number take_leading(std::string_view& text) {
    Number number = 0;
    const char* const end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
    text.remove_prefix(std::min(text.size(), static_cast<std::size_t>(end - text.data()) + 1));
    return number;
}

store::ValueType value_type_of(parquet::Physical type) {
    return type == parquet::Physical::bytes  ? store::ValueType::text
           : type == parquet::Physical::real ? store::ValueType::real
                                             : store::ValueType::integer;
}

store::Value bound_of(parquet::Physical type, const std::string& plain) {
    if (type == parquet::Physical::bytes) return store::Value::of(plain);
    const std::int64_t bits = WireReader(plain).i64();
    return type == parquet::Physical::real ? store::Value::of(std::bit_cast<double>(bits)) : store::Value::of(bits);
}

}  // namespace

std::string ColumnFileName::text() const {
    return concat(from, "-", to, "-", columns, stamp == 0 ? "" : concat("-", stamp),
                  is_tail ? ".tail.parquet" : ".parquet");
}

Result<std::vector<log::SegmentName>> list_rewritten(const StreamTableParts& parts, PartitionNo partition) {
    const std::string dir = apply::partition_dir(parts.shard_dir, parts.stream->id, partition);
    std::vector<log::SegmentName> names = TRY(log::list_segments(*parts.disk, dir));
    std::erase_if(names, [](const log::SegmentName& name) { return name.generation == 0; });
    return names;
}

std::uint32_t stamp_of(const std::vector<log::SegmentName>& rewritten, std::int64_t from, std::int64_t to) {
    std::string names;
    for (auto at = std::ranges::upper_bound(rewritten, from, {}, &log::SegmentName::end_offset);
         at != rewritten.end() && at->base_offset < to; ++at)
        names += log::segment_path("", *at);
    return names.empty() ? 0 : std::max(crc32c(0, names), 1U);
}

std::vector<ColumnFileName> list_column_files(os::Disk& disk, const std::string& dir) {
    std::vector<ColumnFileName> files;
    const auto names = disk.list(dir);
    if (!names) return files;
    for (const std::string& name : names.value()) {
        std::string_view rest = name;
        const ColumnFileName file{take_leading<std::int64_t>(rest), take_leading<std::int64_t>(rest),
                                  take_leading<std::size_t>(rest), name.ends_with(".tail.parquet"),
                                  take_leading<std::uint32_t>(rest)};
        if (file.from >= 0 && file.from < file.to && file.text() == name) files.push_back(file);
    }
    std::ranges::sort(files, [](const ColumnFileName& a, const ColumnFileName& b) {
        return std::tie(a.from, b.to, b.columns) < std::tie(b.from, a.to, a.columns);
    });
    return files;
}

InputKey::InputKey(std::string_view column, const std::vector<std::string>& path, bool of_truth, bool of_json)
    : text(sql::quoted_name(column)), is_truth(of_truth), is_json(of_json) {
    if (!path.empty()) others = text + ".*";
    for (const std::string& name : path)
        text += "." + sql::quoted_name(name);
}

// It also says whether a time may have been refused, because that changes the column and not the schema's revision.
InputKey record_times_key(const record::Schema& schema) {
    InputKey key("", {});
    key.text = concat("times:", schema.time_column(), schema.lenient || schema.keeps_all() ? ":1" : ":0");
    return key;
}

InputKey record_sizes_key() {
    InputKey key("", {});
    key.text = "sizes";
    return key;
}

Result<ColumnFile> ColumnFile::open(os::Disk& disk, const std::string& dir, const ColumnFileName& name) {
    const std::shared_ptr<os::File> file = TRY(disk.open(dir + "/" + name.text(), os::OpenMode::read));
    ColumnFile out;
    out.source_.size = TRY(file->size());
    out.source_.read_at = [file](std::uint64_t offset, std::span<char> bytes) { return file->read_at(offset, bytes); };
    out.source_.layout = parquet::Layout::checked;
    out.footer_ = TRY(parquet::read_footer(out.source_));
    const parquet::Footer& footer = out.footer_;
    if (footer.row_groups.size() != 1 || static_cast<std::int64_t>(footer.row_groups[0].rows) != name.to - name.from ||
        footer.columns.empty() || footer.metadata.empty() || footer.metadata[0].first != column_file_kind ||
        (footer.metadata[0].second != column_file_version && footer.metadata[0].second != deriving_file_version) ||
        !out.read_derivations())
        return with_reason(Reason::bad_file,
                           make_error(Errc::corrupt, dir, "/", name.text(), " is not a column file of this version"),
                           concat(dir, "/", name.text()));
    return out;
}

bool ColumnFile::read_derivations() {
    const auto has_type = [this](std::size_t column, parquet::Physical type) {
        return column < footer_.columns.size() && footer_.columns[column].type == type;
    };
    for (const auto& [key, value] : footer_.metadata) {
        if (!key.ends_with(derived_mark)) continue;
        std::string_view number = key, rest = value;
        const auto column = take_leading<std::size_t>(number);
        Derivation how{{Prediction::Form{take_leading<std::uint8_t>(rest)}, take_leading<int>(rest)},
                       take_leading<std::size_t>(rest)};
        if (!rest.empty()) how.residuals = take_leading<std::size_t>(rest);
        using enum parquet::Physical;
        const bool is_text = how.prediction.gives_text();
        if (!how.prediction.is_valid() || !has_type(how.base, int64) || has_type(column, bytes) != is_text ||
            (how.residuals && !has_type(*how.residuals, is_text ? bytes : int64)))
            return false;
        derived_[column] = how;
    }
    return true;
}

std::optional<std::vector<std::size_t>> ColumnFile::columns_of(const InputKey& key) const {
    using Entry = std::pair<std::string, std::string>;
    const auto find = [this](std::string_view name) {
        return std::ranges::find(footer_.metadata, name, &Entry::first);
    };
    const auto truths = key.is_truth ? find(concat(key.text, truth_mark)) : footer_.metadata.end();
    auto entry = truths != footer_.metadata.end() ? truths : find(key.text);
    if (key.is_json && entry != footer_.metadata.end() && find(concat(key.text, json_mark)) == footer_.metadata.end())
        return std::nullopt;
    if (entry == footer_.metadata.end()) entry = find(key.others);
    if (entry != footer_.metadata.end() && entry->second == input_in_log) entry = find(concat(key.text, short_mark));
    if (entry == footer_.metadata.end()) return std::nullopt;
    std::vector<std::size_t> columns;
    for (std::string_view rest = entry->second; !rest.empty();) {
        columns.push_back(take_leading<std::size_t>(rest));
        if (columns.back() >= footer_.columns.size()) return std::nullopt;
    }
    if (!key.is_truth || entry == truths) return columns;
    // In an older file, only the log tells what a 0 or a 1 was.
    const auto may_be_truth = [this](std::size_t column) {
        const parquet::Physical type = footer_.columns[column].type;
        const parquet::ColumnStatistics& known = footer_.row_groups[0].chunks[column].statistics;
        return value_type_of(type) == store::ValueType::integer &&
               (!known.min || !known.max ||
                (bound_of(type, *known.min).integer <= 1 && bound_of(type, *known.max).integer >= 0));
    };
    if (find(truth_mark) == footer_.metadata.end() && std::ranges::any_of(columns, may_be_truth)) return std::nullopt;
    return std::vector<std::size_t>();
}

Result<Vector> ColumnFile::read_column(std::size_t column, std::size_t first_row, const Selection& rows) const {
    const auto derived = derived_.find(column);
    const store::ValueType type = value_type_of(footer_.columns[column].type);
    if (derived == derived_.end()) return Vector{TRY(parquet::read_chunk(source_, footer_, 0, column)), type, {}};
    const Derivation& how = derived->second;
    parquet::Chunk base = TRY(parquet::read_chunk(source_, footer_, 0, how.base));
    std::optional<parquet::Chunk> residuals;
    if (how.residuals) residuals = TRY(parquet::read_chunk(source_, footer_, 0, *how.residuals));
    if (how.prediction.form == Prediction::Form::held_decimal && !residuals && type == store::ValueType::text)
        return decimals_of(derive_values({}, std::move(base), residuals, first_row, rows), how.prediction.exponent);
    return Vector{derive_values(how.prediction, std::move(base), residuals, first_row, rows), type, {}};
}

Result<Vector> ColumnFile::read(const InputKey& key, std::size_t first_row, const Selection& rows) const {
    Vector all;
    for (const std::size_t column : columns_of(key).value_or(std::vector<std::size_t>())) {
        Vector part = TRY(read_column(column, first_row, rows));
        if (all.codes.empty()) {
            all = std::move(part);
            continue;
        }
        const std::size_t before = all.entries.size() - 1;
        for (std::size_t code = 1; code < part.entries.size(); ++code)
            (void)all.append(part.entry(code));
        for (std::size_t row = 0; row < part.codes.size(); ++row)
            if (part.codes[row] != 0) all.codes[row] = static_cast<Code>(part.codes[row] + before);
    }
    all.codes.resize(footer_.row_groups[0].rows);
    return all;
}

std::optional<std::size_t> ColumnFile::marked(std::string_view mark) const {
    const auto entry = std::ranges::find(footer_.metadata, mark, &std::pair<std::string, std::string>::first);
    if (entry == footer_.metadata.end()) return std::nullopt;
    std::string_view number = entry->second;
    return take_leading<std::size_t>(number);
}

Result<parquet::Chunk> ColumnFile::read_marked(std::string_view mark) const {
    const std::size_t column = marked(mark).value_or(SIZE_MAX);
    if (column >= footer_.columns.size() || footer_.columns[column].type != parquet::Physical::bytes)
        return make_error(Errc::corrupt, "a column file lacks its column ", mark);
    return parquet::read_chunk(source_, footer_, 0, column);
}

Status ColumnFile::verify() const {
    for (std::size_t column = 0; column < footer_.columns.size(); ++column)
        TRY(parquet::read_chunk(source_, footer_, 0, column));
    return {};
}

std::optional<ColumnFile::Bounds> ColumnFile::bounds(const InputKey& key) const {
    const auto columns = columns_of(key);
    if (!columns || has_long_texts(key)) return std::nullopt;
    Bounds out;
    std::int64_t values = 0;
    for (const std::size_t column : *columns) {
        const parquet::ColumnStatistics& known = footer_.row_groups[0].chunks[column].statistics;
        if (!known.min || !known.max) return std::nullopt;
        const parquet::Physical type = footer_.columns[column].type;
        out.ranges.emplace_back(bound_of(type, *known.min), bound_of(type, *known.max));
        const auto derived = derived_.find(column);
        const std::size_t counted =
            derived == derived_.end() ? column : derived->second.residuals.value_or(derived->second.base);
        values += known.values - footer_.row_groups[0].chunks[counted].statistics.nulls;
    }
    out.has_nulls = values < static_cast<std::int64_t>(footer_.row_groups[0].rows);
    return out;
}

int column_named(const std::vector<store::SourceColumn>& columns, std::string_view name) {
    return static_cast<int>(std::ranges::find(columns, name, &store::SourceColumn::name) - columns.begin());
}

Result<std::unique_ptr<store::Scan>> scan_log(store::TableSource& table, int event_time, const std::vector<bool>& used,
                                              const LogRange& range) {
    using store::Comparison;
    const int offset = column_named(table.columns(), "_offset");
    std::vector<store::Constraint> constraints = {
        {column_named(table.columns(), "_partition"), Comparison::eq, store::Value::of(std::int64_t{range.partition})},
        {offset, Comparison::ge, store::Value::of(range.from)},
        {offset, Comparison::lt, store::Value::of(range.to)}};
    if (event_time >= 0) {
        constraints.push_back({event_time, Comparison::ge, store::Value::of(range.least_ms)});
        constraints.push_back({event_time, Comparison::le, store::Value::of(range.greatest_ms)});
    }
    return table.open_scan(used, constraints);
}

}  // namespace weir::query
