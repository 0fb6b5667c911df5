#include "query/column_batches.h"

#include "base/check.h"
#include "base/limits.h"
#include "query/scan/column_file.h"
#include "record/member_values.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <span>

namespace weir::query {
namespace {

constexpr std::size_t held_column_bytes_max = 32 * limits::mib;
constexpr std::size_t batch_part_rows_max = 2048, batch_part_kib_max = 4096;
// Expressions allow their functions longer texts for such an event, but only if they read its JSON.
constexpr std::int64_t large_event_kib = 63;
constexpr std::size_t small_event_bytes = 256;  // as a guess

std::uint32_t stamp_in(const log::PartitionState& state, const ColumnFileName& name) {
    if (name.from >= state.rewrites.sealed_below) return 0;
    std::vector<log::SegmentName> rewritten;
    for (const log::SegmentState& segment : state.segments)
        if (segment.generation > 0 && segment.end_offset > name.from && segment.base_offset < name.to)
            rewritten.push_back(segment.name());
    return stamp_of(rewritten, name.from, name.to);
}

// In a replay, a file may also be newer than the definition or the segments.
bool is_current(const ColumnFileName& name, const record::Schema& schema, const log::PartitionState& state) {
    return name.columns / columns_per_revision == schema.revision && name.stamp == stamp_in(state, name);
}

}  // namespace

// A column or a member, in all rows of a file.
struct ColumnBatches::Input {
    bool is_stored = false;
    Vector values;
    std::vector<Code> long_texts;  // not 0 where the value is only in the log; empty: nowhere
    record::MemberValues part;     // of a member
};

struct ColumnBatches::File {
    File(ColumnFileName of, ColumnFile opened, std::size_t& all_bytes)
        : name(of), file(std::move(opened)), held_bytes(all_bytes) {}
    File(const File&) = delete;
    File& operator=(const File&) = delete;
    ~File() { held_bytes -= bytes; }

    void hold(std::size_t more) {
        bytes += more;
        held_bytes += more;
    }

    Input& input(const InputKey& key) {
        const auto [at, is_new] = inputs.try_emplace(key.text);
        Input& made = at->second;
        if (!is_new || !file.has(key)) return made;
        Selection rows(static_cast<std::size_t>(name.to - name.from));
        std::iota(rows.begin(), rows.end(), Code{0});
        auto values = file.read(key, 0, rows);
        auto marks = file.has_long_texts(key) ? file.read_marked(concat(key.text, long_mark))
                                              : Result<parquet::Chunk>(parquet::Chunk());
        if (!values || !marks) return made;
        made = {true, std::move(values).value(), std::move(marks.value().codes), {}};
        made.values.units = std::vector<std::int64_t>();
        hold(made.values.memory_bytes() + made.values.types.size() + made.long_texts.size() * sizeof(Code));
        return made;
    }

    // Returns the codes of a part's rows. Empty: the file lacks some of their values.
    std::span<const Code> codes_in(const Input& of, const Part& part) const {
        const auto first = static_cast<std::size_t>(part.from - name.from);
        const auto is_long = [](Code mark) { return mark != 0; };
        if (!of.is_stored || (!of.long_texts.empty() &&
                              std::ranges::any_of(std::span(of.long_texts).subspan(first, part.columns.rows), is_long)))
            return {};
        return std::span(of.values.codes).subspan(first, part.columns.rows);
    }

    bool read_records(const record::Schema& schema) {
        times = &input(record_times_key(schema));
        sizes = &input(record_sizes_key());
        if (const int c = schema.time_column(); c >= 0 && times->is_stored)
            time_column = &input(InputKey(schema.columns[static_cast<std::size_t>(c)].name, {}));
        if (times->is_stored && file.has_gaps()) {
            auto read = file.read_offsets();
            if (!read) return false;
            offsets = std::move(read.value().codes);
            hold(offsets.size() * sizeof(Code));
        }
        return times->is_stored && sizes->is_stored && (time_column == nullptr || time_column->is_stored);
    }

    bool is_gap(std::int64_t offset) const {
        return !offsets.empty() && offsets[static_cast<std::size_t>(offset - name.from)] == 0;
    }

    const ColumnFileName name;
    const ColumnFile file;
    std::size_t& held_bytes;
    std::size_t bytes = 0;
    std::map<std::string, Input> inputs;
    const Input *times = nullptr, *sizes = nullptr, *time_column = nullptr;
    std::vector<Code> offsets;  // 0 in a gap; empty: there is none
    std::size_t given_events = 0, log_events = 0;
};

ColumnBatches::ColumnBatches(os::Disk& disk, std::string shard_dir, std::shared_ptr<std::size_t> held_bytes)
    : disk_(disk), shard_dir_(std::move(shard_dir)), held_bytes_(std::move(held_bytes)) {}

ColumnBatches::~ColumnBatches() = default;

ColumnBatches::File* ColumnBatches::file_at(const record::Stream& stream, PartitionNo partition,
                                            const log::PartitionState& state, std::int64_t offset) {
    Partition& of = partitions_[{stream.id, partition}];
    const auto serves = [&](const ColumnFileName& name) {
        return name.from <= offset && offset < name.to && is_current(name, stream.schema, state);
    };
    if (of.file && serves(of.file->name)) {
        if (3 * of.file->log_events <= of.file->given_events) return of.file.get();
        of = {nullptr, of.file->name.from, of.file->name.to};
    }
    of.file.reset();
    if ((of.lacks_from <= offset && offset < of.lacks_to) || *held_bytes_ >= held_column_bytes_max) return nullptr;
    constexpr auto file_events = static_cast<std::int64_t>(parquet::group_rows_max);
    of = {nullptr, offset, (offset / file_events + 1) * file_events};
    const std::string dir = columns_dir(shard_dir_, stream.id, partition);
    for (const ColumnFileName& name : list_column_files(disk_, dir)) {
        if (name.from > offset) of.lacks_to = std::min(of.lacks_to, name.from);
        if (!serves(name)) continue;
        auto opened = ColumnFile::open(disk_, dir, name);
        if (!opened) continue;
        auto file = std::make_unique<File>(name, std::move(opened).value(), *held_bytes_);
        if (!file->read_records(stream.schema)) continue;
        of = {std::move(file)};
        break;
    }
    return of.file.get();
}

ColumnBatches::Part* ColumnBatches::read(const record::Stream& stream, PartitionNo partition,
                                         const log::PartitionState& state, const std::vector<bool>& wanted,
                                         std::int64_t from, std::int64_t to) {
    const record::Schema& schema = stream.schema;
    CHECK(from < to);
    CHECK(wanted.size() == schema.columns.size());
    last_ = file_at(stream, partition, state, from);
    if (last_ == nullptr) return nullptr;
    const File& file = *last_;
    to = std::min(to, file.name.to);
    while (from < to && file.is_gap(from))
        ++from;
    record::ColumnBatch& batch = part_.columns;
    batch.reset(schema);
    const record::Column* const time =
        file.time_column == nullptr ? nullptr : &schema.columns[static_cast<std::size_t>(schema.time_column())];
    const auto first = static_cast<std::size_t>(from - file.name.from);
    const std::size_t rows_max = std::min(static_cast<std::size_t>(to - from), batch_part_rows_max);
    const Vector &times = file.times->values, &sizes = file.sizes->values;
    batch.event_time_ms.resize(rows_max);
    std::size_t rows = 0, kib = 0;
    for (; rows < rows_max && kib < batch_part_kib_max; ++rows) {
        const std::size_t row = first + rows;
        const std::int64_t own_kib = sizes.entries[sizes.codes[row]];
        if (own_kib >= large_event_kib || (!file.offsets.empty() && file.offsets[row] == 0)) break;
        kib += static_cast<std::size_t>(own_kib);
        if (times.codes[row] != 0 || time == nullptr) {
            batch.event_time_ms[rows] = times.entries[times.codes[row]];
        } else {
            const Vector& own = file.time_column->values;
            batch.event_time_ms[rows] = milliseconds_in(*time, own.entries[own.codes[row]]);
        }
    }
    if (rows == 0 && from < to) return nullptr;
    batch.event_time_ms.resize(rows);
    batch.rows = rows;
    part_.from = from;
    part_.to = from + static_cast<std::int64_t>(rows);
    part_.event_bytes = kib * limits::kib + rows * small_event_bytes;
    last_->given_events += rows;
    for (std::size_t c = 0; c < wanted.size(); ++c) {
        batch.columns[c].is_skipped = true;
        if (wanted[c] && schema.columns[c].type != record::ColumnType::json) add_column(schema.columns[c], c);
    }
    batch.columns.member = [this, &schema](std::size_t c, const std::vector<std::string>& path) {
        return member(schema.columns[c], path);
    };
    return &part_;
}

void ColumnBatches::add_column(const record::Column& column, std::size_t c) {
    const Input& input = last_->input(InputKey(column.name, {}));
    const std::span<const Code> codes = last_->codes_in(input, part_);
    const Vector& values = input.values;
    const bool is_text = record::is_sliced(column.type);
    const store::ValueType type = is_text                                   ? store::ValueType::text
                                  : column.type == record::ColumnType::real ? store::ValueType::real
                                                                            : store::ValueType::integer;
    if (codes.empty() || !values.holds_only(type)) return;
    record::ColumnData& out = part_.columns.columns[c];
    out.is_skipped = false;
    out.present.resize(codes.size());
    std::ranges::transform(codes, out.present.begin(), [](Code code) { return code != 0; });
    if (!is_text) {
        out.number.resize(codes.size());
        std::ranges::transform(codes, out.number.begin(), [&values](Code code) { return values.entries[code]; });
        return;
    }
    std::string& bytes = part_.columns.bytes;
    const bool copies_all = values.bytes.size() <= 32 * codes.size();  // that is faster than a copy for each row
    const std::size_t begin = bytes.size();
    if (copies_all) bytes += values.bytes;
    out.slice.resize(codes.size());
    std::ranges::transform(codes, out.slice.begin(), [&](Code code) {
        const std::string_view text = values.text(code);
        if (!copies_all) return record::append_slice(bytes, text);
        const auto place = static_cast<std::size_t>(text.data() - values.bytes.data());
        return record::Slice{static_cast<std::uint32_t>(begin + place), static_cast<std::uint32_t>(text.size())};
    });
}

const record::MemberValues* ColumnBatches::member(const record::Column& column, const std::vector<std::string>& path) {
    Input& input = last_->input(InputKey(column.name, path));
    const std::span<const Code> codes = last_->codes_in(input, part_);
    if (codes.empty()) return nullptr;
    using Cell = record::MemberValues::Cell;
    using Kind = record::MemberValues::Kind;
    if (input.part.rows.empty()) last_->hold(batch_part_rows_max * sizeof(Cell));
    input.part.rows.resize(codes.size());
    std::ranges::transform(codes, input.part.rows.begin(), [&values = input.values](Code code) {
        if (code == 0) return Cell();
        const store::ValueType type = values.types.empty() ? values.type : values.types[code];
        if (type == store::ValueType::text) return Cell{Kind::text, code, 0, values.text(code)};
        return Cell{type == store::ValueType::real ? Kind::real : Kind::integer, code, values.entries[code], {}};
    });
    return &input.part;
}

void ColumnBatches::note_log_read(std::size_t events) {
    last_->log_events += events;
}

}  // namespace weir::query
