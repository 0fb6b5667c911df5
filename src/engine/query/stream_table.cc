#include "query/stream_table.h"

#include "base/arrival_order.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "definitions/tables.h"
#include "query/append_times.h"
#include "query/column_value.h"
#include "query/cut_watch.h"
#include "query/id_look_up.h"
#include "query/scan_range.h"
#include "query/view_db.h"
#include "record/batch.h"
#include "record/event_fields.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

using store::Value;

enum Hidden : std::size_t {
    hidden_partition,
    hidden_offset,
    hidden_append_time,
    hidden_key,
    hidden_headers,
    hidden_value,
    hidden_arrival_rank,  // only with several partitions
};
constexpr std::array<std::pair<const char*, const char*>, hidden_arrival_rank> hidden_columns = {{
    {"_partition", "INTEGER"},
    {"_offset", "INTEGER"},
    {"_append_time", "TIMESTAMP"},
    {"_key", "TEXT"},
    {"_headers", "JSON"},
    {"_value", "TEXT"},
}};

// Rows are decoded in blocks: small at first, so that LIMIT 10 does not pay for 256.
constexpr std::size_t block_rows_first = 16;
constexpr std::size_t block_rows_max = 256;
constexpr std::int64_t block_numbers_max = 65'536;        // of rows that are only counted
constexpr std::size_t block_bytes_max = 4 * limits::mib;  // closes a block of large events early
constexpr std::int64_t gaps_per_event_max = 32;

// Which parts of the log, and the times beyond which batches are skipped.
struct ScanPlan {
    std::vector<Piece> pieces;  // ascending; some may be empty
    IntegerRange offsets;       // that the pieces were cut to
    IntegerRange times;
    bool aside = false;  // leaves the page cache as it is
};

struct Uses {
    bool decode = false;
    bool append_time = false, key = false, headers = false, value = false;
    std::vector<bool> columns;  // of the schema
    bool records() const { return decode || key || headers || value; }
};

// One pass over the planned pieces. Rows come in blocks of one piece; all columns of a block are decoded at
// once.
class StreamScan final : public store::Scan {
  public:
    StreamScan(std::shared_ptr<const StreamTableParts> parts, ScanPlan plan, Uses uses)
        : parts_(std::move(parts)), plan_(std::move(plan)), uses_(std::move(uses)) {
        if (uses_.decode) decoder_ = std::make_unique<record::JsonDecoder>();
    }

    Result<bool> next() override {
        const std::optional<CustomerFilter>& customers = parts_->customers;
        do {
            if (++row_ >= rows_ && !TRY(fill())) return false;
        } while (customers && !customers->keeps(schema_column(customers->column)));
        return true;
    }

    Value column(int index) override {
        const auto c = static_cast<std::size_t>(index);
        const std::size_t schema_columns = parts_->stream->schema.columns.size();
        return c < schema_columns ? schema_column(c) : hidden(static_cast<Hidden>(c - schema_columns));
    }

    std::int64_t row_id() override { return std::int64_t{partition_} << 48 | offset(row_); }

  private:
    Value schema_column(std::size_t c) const {
        if (!uses_.decode || !uses_.columns[c]) return Value::null();
        return column_value(parts_->stream->schema.columns[c], columns_, c, row_,
                            [this, c]() -> std::string& { return unescaped_[c]; });
    }

    Value hidden(Hidden column) const {
        switch (column) {
            case hidden_partition:
                return Value::of(std::int64_t{partition_});
            case hidden_offset:
                return Value::of(offset(row_));
            case hidden_append_time:
                if (!uses_.append_time || !append_times_[row_]) return Value::null();
                return Value::of(*append_times_[row_]);
            case hidden_key:
                return uses_.key ? extra(keys_[row_]) : Value::null();
            case hidden_headers:
                return uses_.headers ? extra(headers_[row_]) : Value::null();
            case hidden_value:
                return uses_.value ? extra(values_[row_]) : Value::null();
            case hidden_arrival_rank:
                if (!uses_.append_time || !append_times_[row_]) return Value::null();
                return Value::of(arrival_rank(entries_[row_], partition_));
        }
        return Value::null();
    }

    std::int64_t offset(std::size_t row) const {
        return reads_log_ ? offsets_[row] : first_offset_ + static_cast<std::int64_t>(row);
    }

    // Bytes that outlive their batch, which the next one of the block may replace.
    struct Extra {
        std::size_t begin = 0, size = 0;
        bool null = true;
    };
    Value extra(Extra e) const {
        return e.null ? Value::null() : text_or_blob(std::string_view(bytes_).substr(e.begin, e.size));
    }
    Extra keep(std::string_view text) {
        const Extra e{bytes_.size(), text.size(), false};
        bytes_ += text;
        return e;
    }

    Result<bool> fill() {
        rows_ = row_ = 0;
        while (true) {
            if (reads_log_ ? TRY(fill_records()) : fill_numbers()) break;
            if (!TRY(next_piece())) return false;
        }
        if (uses_.append_time) TRY(read_append_times());
        return true;
    }

    Result<bool> next_piece() {
        reader_.reset();
        iterator_.reset();
        while (next_piece_ < plan_.pieces.size() && plan_.pieces[next_piece_].from >= plan_.pieces[next_piece_].to)
            ++next_piece_;
        if (next_piece_ == plan_.pieces.size()) return false;
        Piece& next = plan_.pieces[next_piece_];
        const bool same_partition = append_cursor_ && next.partition.partition == partition_;
        from_ = next.from;
        reads_log_ = uses_.records() || from_ < next.partition.gaps_below;
        to_ = next.from = reads_log_ && !uses_.records() ? std::min(next.to, next.partition.gaps_below) : next.to;
        partition_ = next.partition.partition;
        const ObjectId id = parts_->stream->id;
        if (reads_log_) {
            const log::ReadRange range{from_, to_, plan_.times.least, plan_.times.greatest, plan_.aside};
            reader_ =
                TRY(log::PartitionReader::open(*parts_->disk, apply::partition_dir(parts_->shard_dir, id, partition_),
                                               next.partition.bound, range, true));
        }
        if (uses_.append_time && !same_partition) {
            const std::int64_t from = from_ > next.partition.bound.start_offset ? from_ : 0;
            append_cursor_ = TRY(AppendTimes::open(*parts_->disk, journal_dir(parts_->shard_dir, id), parts_->journal,
                                                   partition_, from));
        }
        return true;
    }

    // The next batch that has something of the range; false at the partition's end.
    Result<bool> next_batch() {
        while (reader_) {
            const auto bytes = TRY(reader_->next());
            if (!bytes) return false;
            batch_ = TRY(record::read_batch(*bytes));
            if (batch_.header.base_offset >= to_) return false;
            if (batch_.next_offset() <= from_) continue;
            if (parts_->counters) ++parts_->counters->batches;
            return true;
        }
        return false;
    }

    // Rows that nobody looks into: where offsets are dense, they need no file.
    bool fill_numbers() {
        first_offset_ = from_;
        rows_ = static_cast<std::size_t>(std::min<std::int64_t>(to_ - from_, block_numbers_max));
        from_ += static_cast<std::int64_t>(rows_);
        return rows_ > 0;
    }

    Result<bool> fill_records() {
        offsets_.clear();
        keys_.clear();
        headers_.clear();
        values_.clear();
        bytes_.clear();
        block_bytes_ = 0;
        if (uses_.decode) columns_.reset(parts_->stream->schema);
        while (rows_ < block_rows_ && block_bytes_ < block_bytes_max) {
            if (!iterator_) {
                if (!TRY(next_batch())) break;
                iterator_ = TRY(record::RecordIterator::open(batch_, limits::batch_bytes_max));
            }
            record::Record record;
            if (!TRY(iterator_->next(record))) {
                iterator_.reset();
                continue;
            }
            if (record.offset < from_) continue;
            if (record.offset >= to_) {
                iterator_.reset();
                reader_.reset();
                break;
            }
            if (!parts_->keeps || TRY(parts_->keeps(record))) add(record);
        }
        block_rows_ = std::min(block_rows_ * 2, block_rows_max);
        return rows_ > 0;
    }

    void add(const record::Record& record) {
        offsets_.push_back(record.offset);
        if (uses_.decode) {
            decoder_->decode_wanted(parts_->stream->schema, record::stored_event(record, partition_), uses_.columns,
                                    columns_);
            if (parts_->counters) ++parts_->counters->decoded;
        }
        if (uses_.key) keys_.push_back(record.has_key ? keep(record.key) : Extra{});
        if (uses_.headers) headers_.push_back(keep(record::headers_json(record.headers)));
        if (uses_.value) values_.push_back(record.has_value ? keep(record.value) : Extra{});
        block_bytes_ += record.value.size() + record.key.size() + record.headers.size();
        // Avro and Protobuf can be much larger as JSON.
        if (parts_->stream->schema.registered) block_bytes_ = std::max(block_bytes_, columns_.bytes.size());
        if (parts_->counters) ++parts_->counters->records;
        ++rows_;
    }

    Status read_append_times() {
        append_times_.resize(rows_);
        entries_.resize(rows_);
        for (std::size_t row = 0; row < rows_; ++row) {
            append_times_[row] = TRY(append_cursor_->at(offset(row)));
            entries_[row] = append_cursor_->entry();
        }
        return {};
    }

    std::shared_ptr<const StreamTableParts> parts_;
    ScanPlan plan_;
    Uses uses_;
    std::unique_ptr<record::JsonDecoder> decoder_;

    std::size_t next_piece_ = 0;
    PartitionNo partition_ = 0;
    std::int64_t from_ = 0, to_ = 0;  // offsets wanted of the present piece
    bool reads_log_ = false;
    std::unique_ptr<log::PartitionReader> reader_;
    std::optional<AppendTimes> append_cursor_;
    record::BatchView batch_;
    std::optional<record::RecordIterator> iterator_;  // into batch_

    // The present block.
    std::size_t rows_ = 0, row_ = 0;
    std::size_t block_rows_ = block_rows_first;
    std::size_t block_bytes_ = 0;
    std::int64_t first_offset_ = 0;
    std::vector<std::int64_t> offsets_;
    record::ColumnBatch columns_;
    std::vector<std::optional<std::int64_t>> append_times_;
    std::vector<LogIndex> entries_;
    std::vector<Extra> keys_, headers_, values_;
    mutable std::map<std::size_t, std::string> unescaped_;  // by untyped column: its text in this row
    std::string bytes_;
};

class StreamTable final : public store::TableSource {
  public:
    explicit StreamTable(StreamTableParts parts)
        : parts_(std::make_shared<const StreamTableParts>(std::move(parts))), look_up_(*parts_) {
        const record::Schema& schema = parts_->stream->schema;
        for (const record::Column& column : schema.columns)
            columns_.push_back({column.name, column.is_untyped ? "" : std::string(record::type_name(column.type))});
        for (const auto& [name, type] : hidden_columns)
            columns_.push_back({name, type, true});
        if (schema.partitions > 1) columns_.push_back({std::string(arrival_rank_column), "INTEGER", true});
    }

    const std::vector<store::SourceColumn>& columns() const override { return columns_; }

    bool can_prune(int column, store::Comparison) const override {
        return column == index_of(hidden_partition) || column == index_of(hidden_offset) ||
               column == parts_->stream->schema.time_column() ||
               (parts_->cut_watch && column == index_of(hidden_append_time));  // only to learn the query's bounds
    }

    std::vector<int> key() const override { return look_up_.key(); }

    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>& used,
                                                   const std::vector<store::Constraint>& constraints) override {
        ScanPlan plan = plan_of(constraints);
        if (const auto ids = ids_of(plan, constraints); ids && TRY(look_up_.cut(plan.pieces, *ids)))
            plan.aside = false;  // few pages, wanted again
        return std::unique_ptr<store::Scan>(std::make_unique<StreamScan>(parts_, std::move(plan), uses_of(used)));
    }

    std::string describe(const std::vector<bool>& used,
                         const std::vector<store::Constraint>& constraints) const override {
        const ScanPlan plan = plan_of(constraints);
        const Uses uses = uses_of(used);
        if (plan.pieces.empty()) return "reads nothing: no partition, offset or time satisfies the conditions";
        std::int64_t events = 0;
        std::string numbers;
        for (const Piece& piece : plan.pieces) {
            events += std::max<std::int64_t>(piece.to - piece.from, 0);
            numbers += concat(numbers.empty() ? "" : ", ", piece.partition.partition);
        }
        const std::string of = concat(" of ", parts_->partitions.size());
        const bool all = plan.pieces.size() == parts_->partitions.size();
        std::string out = all ? concat("all ", parts_->partitions.size(), " partitions") : "partitions " + numbers + of;
        const auto range = [](const IntegerRange& r, const auto& text) {
            if (r.least == INT64_MIN) return " up to " + text(r.greatest);
            if (r.greatest == INT64_MAX) return " from " + text(r.least);
            return r.least == r.greatest ? " " + text(r.least) : concat(" ", text(r.least), " to ", text(r.greatest));
        };
        const auto is_open = [](const IntegerRange& r) { return r.least == INT64_MIN && r.greatest == INT64_MAX; };
        if (!is_open(plan.offsets))
            out += ", offset" + range(plan.offsets, [](std::int64_t v) { return std::to_string(v); });
        if (!is_open(plan.times)) out += ", batches with event times" + range(plan.times, record::format_rfc3339);
        const auto ids = ids_of(plan, constraints);
        const std::string by_id = ids ? look_up_.describe(ids->size(), plan.pieces) : "";
        out += ": " + (by_id.empty() ? concat("at most ", events, " events") : by_id);
        const auto has_gaps = [](const Piece& piece) { return piece.from < piece.partition.gaps_below; };
        if (!uses.records() && std::ranges::none_of(plan.pieces, has_gaps))
            return out + ", counted by their offsets without reading the log";
        if (!uses.decode) return out + ", whose JSON is not decoded";
        out += "; decodes";
        for (std::size_t c = 0, told = 0; c < uses.columns.size(); ++c)
            if (uses.columns[c]) append_all(out, told++ > 0 ? ", " : " ", columns_[c].name);
        return out + (parts_->aside && by_id.empty() ? "; past the page cache" : "");
    }

    std::int64_t estimated_rows() const override { return parts_->events(); }

  private:
    ScanPlan plan_of(const std::vector<store::Constraint>& constraints) const {
        ScanPlan plan;
        plan.aside = parts_->aside;
        IntegerRange partitions, append_times;
        for (const store::Constraint& constraint : constraints) {
            if (constraint.column == index_of(hidden_partition)) partitions.narrow(constraint.op, constraint.value);
            if (constraint.column == index_of(hidden_offset)) plan.offsets.narrow(constraint.op, constraint.value);
            if (constraint.column == parts_->stream->schema.time_column())
                plan.times.narrow(constraint.op, constraint.value);
            if (constraint.column == index_of(hidden_append_time)) append_times.narrow(constraint.op, constraint.value);
        }
        if (parts_->cut_watch) parts_->cut_watch->note_scan(plan.times, append_times);
        const bool none = partitions.empty() || plan.offsets.empty() || plan.times.empty();
        if (const record::Schema& schema = parts_->stream->schema;
            schema.event_time >= 0 && schema.columns[static_cast<std::size_t>(schema.event_time)].has_microseconds()) {
            for (std::int64_t* end : {&plan.times.least, &plan.times.greatest})
                if (*end != INT64_MIN && *end != INT64_MAX) *end = record::floor_milliseconds(*end);
        }
        for (const PartitionBound& partition : parts_->partitions) {
            if (none || !partitions.holds(partition.partition)) continue;
            const std::int64_t last = std::min(partition.bound.end_offset - 1, plan.offsets.greatest);
            plan.pieces.push_back({partition, std::max(partition.bound.start_offset, plan.offsets.least), last + 1});
        }
        return plan;
    }

    // Between two offsets events are sooner read than looked up: so asks `where`, page by page (where.h).
    std::optional<std::vector<record::Fingerprint>> ids_of(const ScanPlan& plan,
                                                           const std::vector<store::Constraint>& constraints) const {
        if (plan.offsets.least != INT64_MIN && plan.offsets.greatest != INT64_MAX) return std::nullopt;
        return look_up_.ids_of(constraints);
    }

    Uses uses_of(const std::vector<bool>& used) const {
        CHECK(used.size() == columns_.size());
        const std::size_t schema_columns = parts_->stream->schema.columns.size();
        Uses uses;
        uses.columns.assign(used.begin(), used.begin() + static_cast<std::ptrdiff_t>(schema_columns));
        if (parts_->customers) uses.columns[parts_->customers->column] = true;  // also for count(*)
        uses.decode = std::ranges::find(uses.columns, true) != uses.columns.end();
        uses.append_time = used[schema_columns + hidden_append_time] ||
                           (parts_->stream->schema.partitions > 1 && used[schema_columns + hidden_arrival_rank]);
        uses.key = used[schema_columns + hidden_key];
        uses.headers = used[schema_columns + hidden_headers];
        uses.value = used[schema_columns + hidden_value];
        return uses;
    }

    int index_of(Hidden hidden) const { return static_cast<int>(parts_->stream->schema.columns.size() + hidden); }

    std::shared_ptr<const StreamTableParts> parts_;
    IdLookUp look_up_;  // refers to parts_
    std::vector<store::SourceColumn> columns_;
};

}  // namespace

std::int64_t StreamTableParts::events() const {
    std::int64_t all = 0;
    for (const PartitionBound& of : partitions)
        all += of.bound.end_offset - of.bound.start_offset - of.gaps;
    return all;
}

bool StreamTableParts::is_mostly_gaps() const {
    std::int64_t gaps = 0;
    for (const PartitionBound& of : partitions)
        gaps += of.gaps;
    return gaps / gaps_per_event_max > events();
}

std::shared_ptr<store::TableSource> make_stream_table(StreamTableParts parts) {
    return std::make_shared<StreamTable>(std::move(parts));
}

bool is_text(std::string_view bytes) {
    return bytes.find('\0') == std::string_view::npos && record::is_utf8(bytes);
}

store::Value text_or_blob(std::string_view bytes) {
    return is_text(bytes) ? store::Value::of(bytes) : store::Value::of_blob(bytes);
}

}  // namespace weir::query
