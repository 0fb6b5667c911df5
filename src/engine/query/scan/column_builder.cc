// Builds a column file with the values that a query would read from the log.
//
// An event is decoded as for a query, and its JSON is walked for the members. That also shows which value each column
// and member has in all events of the same shape (record/event_shapes.h), so those are neither decoded nor walked.
#include "base/check.h"
#include "base/limits.h"
#include "definitions/tables.h"
#include "parquet/writer.h"
#include "query/column_value.h"
#include "query/partition_reads.h"
#include "query/scan/column_file.h"
#include "query/scan/word_index.h"
#include "record/event_shapes.h"
#include "record/member_scanner.h"
#include "store/metric_series.h"
#include "store/native_functions.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <new>
#include <optional>
#include <span>

namespace weir::query {
namespace {

constexpr std::size_t column_file_bytes_max = 24 * limits::mib;  // in memory
constexpr std::size_t stored_text_bytes_max = 4 * limits::kib;   // a longer value is read from the log
constexpr std::size_t repeated_array_bytes_max = 256;            // of a member that a JSON column has too
constexpr std::size_t watched_members_max = 256, stored_members_max = 100;

// A column, or a member of a JSON column or of another member.
struct BuiltInput {
    std::size_t column = 0;
    std::vector<std::string> path;
    std::array<parquet::ChunkBuilder, 4> by_type;  // integers, reals, texts, and marks for long texts
    parquet::ChunkBuilder truths;                  // of a member: where it is true or false
    bool is_stored = true, has_only_arrays = true, has_objects = false, has_texts = false;
    bool is_json_column = false;  // of a member: a declared column has it, so one long array leaves it in the log
    std::size_t last_row = SIZE_MAX;
    // Most members are also declared columns. While one has had its column's value in every row, it builds nothing.
    BuiltInput* twin = nullptr;  // of each, the other
    store::Value present;        // of a column, in the present row
    std::string unescaped;       // its text, if the column is untyped
    // Once the file is being finished:
    std::size_t stored_values = 0;  // of a member
    std::string place;              // of a column: its value in the metadata

    std::size_t values() const { return by_type[0].values() + by_type[1].values() + by_type[2].values(); }
    std::size_t long_texts() const { return by_type[3].values(); }
    // Of a member, before the column has the present row.
    void leave_twin() {
        if (twin == nullptr) return;
        by_type = twin->by_type;
        is_stored = twin->is_stored;
        std::exchange(twin, nullptr)->twin = nullptr;
    }
    void leave_in_log() {
        if (!std::exchange(is_stored, false)) return;
        by_type = {};
        truths = {};
    }
    void add(std::size_t row, const store::Value& value) {
        if (value.type == store::ValueType::blob) leave_in_log();
        if (!is_stored) return;
        if (value.text.size() > stored_text_bytes_max) return by_type[3].add_text(row, long_mark);
        if (value.type == store::ValueType::integer) by_type[0].add_number(row, value.integer);
        if (value.type == store::ValueType::real) by_type[1].add_number(row, std::bit_cast<std::int64_t>(value.real));
        if (value.type == store::ValueType::text) by_type[2].add_text(row, value.text);
    }
};

// A JSON column, whose members are stored in its place.
struct JsonRoot {
    std::size_t column = 0;
    bool is_json = true;  // in all rows so far
    record::MemberScanner scanner;
    std::vector<BuiltInput*> members;  // by the scanner's numbers
    BuiltInput arrays;                 // the column itself, while it has only arrays
};

// What the events of one shape have in a JSON column.
struct ShapedRoot {
    bool is_object = false;  // otherwise each event's value of the column is walked
    // The members of that object, each with its place among the event's values. Objects are not among them: they are
    // left in the log at the first event.
    std::vector<std::pair<BuiltInput*, std::size_t>> members;
};

// The integers of a TIMESTAMP or a DECIMAL, which predict the members that it was read from.
struct StoredBase {
    const record::Column* column = nullptr;
    std::size_t chunk = 0;
    int exponent = 0;  // of their unit: of a DECIMAL's 1, or of a second

    std::vector<Prediction> predictions_of(parquet::Type type) const {
        using enum Prediction::Form;
        const Prediction::Form number = type == parquet::Type::real ? real : integer;
        if (column->is_exact()) return {{type == parquet::Type::text ? digits : number, exponent}};
        if (type == parquet::Type::text) return {{time, exponent + 6}};
        return {{number, exponent}, {number, exponent + 3}, {number, exponent + 6}, {number, exponent + 9}};
    }
};

bool is_same_value(const store::Value& a, const store::Value& b) {
    if (a.type != b.type) return false;
    if (a.type == store::ValueType::integer) return a.integer == b.integer;
    if (a.type == store::ValueType::real)
        return std::bit_cast<std::int64_t>(a.real) == std::bit_cast<std::int64_t>(b.real);
    if (a.type == store::ValueType::null) return true;
    return a.text.size() == b.text.size() && (a.text.data() == b.text.data() || a.text == b.text);
}

class ColumnFileBuilder {
  public:
    ColumnFileBuilder(const record::Schema& schema, const std::vector<store::SourceColumn>& columns, bool uses_shapes,
                      bool indexes_words)
        : schema_(schema),
          columns_(columns),
          value_(static_cast<std::size_t>(column_named(columns, "_value"))),
          used_(schema.columns.size()),
          unshaped_(schema.columns.size()) {
        if (uses_shapes) shapes_.emplace(schema);
        if (indexes_words) words_.emplace();
        for (std::size_t c = 0; c < schema.columns.size(); ++c) {
            const bool is_json = columns[c].sql_type == "JSON";
            if (columns[c].sql_type == "BLOB") continue;
            (is_json ? roots_.emplace_back().column : plain_.emplace_back().column) = c;
            used_[c] = true;
            if (static_cast<int>(c) == schema.time_column()) time_ = &plain_.back();
            unshaped_[c] = !shapes_ || !shapes_->reads(c);
            has_unshaped_ = has_unshaped_ || unshaped_[c];
            if (is_json && schema.columns[c].path.empty()) whole_event_ = c;
        }
        if (whole_event_ == SIZE_MAX) roots_.emplace_back().column = value_;
    }

    std::size_t rows() const { return rows_; }
    std::size_t shaped_events() const { return shaped_events_; }
    void skip_to(std::size_t row) { rows_ = row; }  // over a gap

    // False: the file is full.
    bool add_row(const record::Record& stored, PartitionNo partition) {
        const record::StoredEvent event = record::stored_event(stored, partition);
        if (words_) words_->add(rows_, stored);
        if (const auto shape = shapes_ ? shapes_->match(event) : std::nullopt)
            read_by_shape(event, *shape);
        else
            read_by_walk(event);
        for (BuiltInput& input : plain_) {
            if (input.twin != nullptr && input.twin->last_row != rows_ && input.present.type != store::ValueType::null)
                input.twin->leave_twin();
            input.add(rows_, input.present);
        }
        add_series(event.bytes);
        add_time_and_size(stored);
        unmeasured_bytes_ += event.bytes.size() + stored.key.size() + stored.headers.size() + 64;
        events_.push_back(static_cast<Code>(rows_++));
        if (unmeasured_bytes_ < 64 * limits::kib) return true;
        unmeasured_bytes_ = 0;
        std::size_t bytes = words_ ? words_->memory_bytes() : 0;
        for (const auto* inputs : {&plain_, &members_})
            for (const BuiltInput& input : *inputs)
                for (const parquet::ChunkBuilder& chunk :
                     (input.twin && inputs == &members_ ? *input.twin : input).by_type)
                    bytes += chunk.values() > 0 ? chunk.memory_bytes() : 0;
        for (const BuiltInput& member : members_)
            bytes += member.truths.values() > 0 ? member.truths.memory_bytes() : 0;
        for (const JsonRoot& root : roots_)
            bytes += root.arrays.values() > 0 ? root.arrays.by_type[2].memory_bytes() : 0;
        return bytes < column_file_bytes_max;
    }

    std::string finish(std::int64_t from) {
        for (BuiltInput& member : members_) {
            if (member.twin != nullptr && member.twin->long_texts() > 0) member.leave_twin();
            if (member.twin != nullptr) member.is_stored = member.twin->is_stored;
            member.stored_values = (member.twin != nullptr ? *member.twin : member).values();
        }
        parquet::Chunk offsets;
        offsets.entries.reserve(events_.size() + 1);
        offsets.codes.resize(rows_);
        for (const Code row : events_)
            offsets.codes[row] = offsets.append_number(from + row);
        fields_.push_back({"_offset", parquet::Type::int64});
        chunks_.push_back(std::move(offsets));
        for (BuiltInput& input : plain_)
            store_input(input, {columns_[input.column].name});
        store_members();
        metadata_.emplace_back(truth_mark, "");
        store_numbers(record_times_key(schema_), times_);
        store_numbers(record_sizes_key(), sizes_);
        if (series_ && series_->values() > 0)
            metadata_.emplace_back(concat(InputKey(columns_[value_].name, {}).text, series_mark),
                                   store_chunk("series", parquet::Type::int64, series_->take(rows_)));
        if (words_) {
            auto [words, ids] = words_->finish(rows_);
            metadata_.emplace_back(words_mark, store_chunk(words_mark, parquet::Type::blob, std::move(words)));
            metadata_.emplace_back(ids_mark, store_chunk(ids_mark, parquet::Type::blob, std::move(ids)));
        }
        // Derived chunks shrink to their bounds last, because store_values() compares whole chunks to find duplicates.
        for (const auto& [number, prediction] : derived_) {
            chunks_[number] = extremes_of(prediction, chunks_[number]);
            fields_[number].name += ":bounds";
        }
        parquet::Writer writer(std::move(fields_), parquet::Layout::checked);
        writer.set_metadata(std::string(column_file_kind),
                            std::string(derived_.empty() ? column_file_version : deriving_file_version));
        for (auto& [key, value] : metadata_)
            writer.set_metadata(std::move(key), std::move(value));
        writer.add_row_group(chunks_);
        writer.finish();
        return writer.take();
    }

  private:
    store::Value decoded(std::size_t c, std::string& unescaped) const {
        return column_value(schema_.columns[c], decoded_, c, 0, [&unescaped]() -> std::string& { return unescaped; });
    }

    void add_series(std::string_view event) {
        if (const std::optional<std::int64_t> series = series_ ? store::metric_series_of(event) : std::nullopt)
            series_->add_number(rows_, *series);
        else
            series_.reset();
    }

    void add_time_and_size(const record::Record& stored) {
        if (time_ == nullptr || time_->present.type != store::ValueType::integer ||
            milliseconds_in(schema_.columns[time_->column], time_->present.integer) != stored.timestamp_ms)
            times_.add_number(rows_, stored.timestamp_ms);
        if (const std::size_t kib = (stored.value.size() + stored.key.size() + stored.headers.size()) / limits::kib)
            sizes_.add_number(rows_, static_cast<std::int64_t>(kib));
    }

    void store_numbers(const InputKey& key, parquet::ChunkBuilder& numbers) {
        metadata_.emplace_back(
            key.text, numbers.values() == 0 ? "" : store_chunk(key.text, parquet::Type::int64, numbers.take(rows_)));
    }

    void read_by_walk(const record::StoredEvent& event) {
        decoded_.reset(schema_);
        decoder_.decode_wanted(schema_, event, used_, decoded_);
        for (BuiltInput& input : plain_)
            input.present = decoded(input.column, input.unescaped);
        const store::Value whole = event.is_null ? store::Value::null() : text_or_blob(event.bytes);
        const auto shape = shapes_ ? shapes_->learn(event) : std::nullopt;
        if (shape) shaped_roots_.resize(*shape + 1);
        for (JsonRoot& root : roots_) {
            const store::Value json = root.column == value_ ? whole : decoded(root.column, scratch_);
            walk_members(root, json);
            if (root.column == whole_event_ && json.text != whole.text) whole_event_ = SIZE_MAX;
            if (shape) shaped_roots_.back().push_back(shaped_root_of(root, event.bytes));
        }
    }

    // After the event was learnt, and walked for this root.
    ShapedRoot shaped_root_of(const JsonRoot& root, std::string_view event) const {
        if (root.column != value_ && unshaped_[root.column]) return {};
        const std::string_view object = root.column == value_ ? event : shapes_->object_of(root.column);
        ShapedRoot shaped{!object.empty(), {}};
        if (!shaped.is_object || !root.is_json) return shaped;
        const auto values = shapes_->values();
        for (const auto& [number, found] : root.scanner.found()) {
            if (found.kind == record::JsonPiece::Kind::object) continue;
            const char* const begin = object.data() + (found.raw.data() - padded_.data());
            const auto value =
                std::ranges::lower_bound(values, begin, {}, [](const auto& v) { return v.piece.raw.data(); });
            CHECK(value != values.end() && value->piece.raw.data() == begin);
            shaped.members.emplace_back(root.members[number], static_cast<std::size_t>(value - values.begin()));
        }
        return shaped;
    }

    void read_by_shape(const record::StoredEvent& event, std::size_t shape) {
        ++shaped_events_;
        if (has_unshaped_) {
            decoded_.reset(schema_);
            unshaped_decoder_.decode_wanted(schema_, event, unshaped_, decoded_);
        }
        const auto cells = shapes_->read_columns(shape, event);
        const auto cell = [&](std::size_t c, std::string& unescaped) {
            if (has_unshaped_ && unshaped_[c]) return decoded(c, unescaped);
            if (!cells[c].is_present) return store::Value::null();
            return typed_column_value(schema_.columns[c].type, cells[c].number, cells[c].text);
        };
        // In place, because copying a value that was just written stalls the processor.
        for (BuiltInput& input : plain_)
            new (&input.present) store::Value(cell(input.column, input.unescaped));
        const auto values = shapes_->values();
        auto shaped = shaped_roots_[shape].begin();
        for (JsonRoot& root : roots_) {
            if (!shaped->is_object) {
                const store::Value json = cell(root.column, scratch_);
                walk_members(root, json);
                if (root.column == whole_event_ && json.text != event.bytes) whole_event_ = SIZE_MAX;
            } else if (root.is_json) {
                for (const auto& [member, place] : shaped->members)
                    add_member(*member, values[place]);
            }
            ++shaped;
        }
    }

    void walk_members(JsonRoot& root, const store::Value& json) {
        if (json.type == store::ValueType::null || !root.is_json) return;
        if (!json.text.starts_with('[')) root.arrays.leave_in_log();
        root.arrays.add(rows_, json);
        padded_.assign(json.text).append(record::JsonLookUp::padding_bytes, '\0');
        root.is_json = json.type == store::ValueType::text &&
                       root.scanner.walk({padded_.data(), json.text.size()}, watched_members_max - members_.size());
        if (!root.is_json) return;
        while (root.members.size() < root.scanner.members()) {
            BuiltInput& added = members_.emplace_back();
            added.column = root.column;
            added.path = root.scanner.path(root.members.size());
            added.is_json_column =
                std::ranges::any_of(roots_, [this, path = event_path_of(added)](const JsonRoot& other) {
                    return other.column != value_ && schema_.columns[other.column].has_path(path);
                });
            root.members.push_back(&added);
        }
        for (const auto& [number, value] : root.scanner.found())
            add_member(*root.members[number], {value});
    }

    void add_member(BuiltInput& member, const record::EventShapes::Value& found) {
        using Kind = record::JsonPiece::Kind;
        const record::JsonPiece& value = found.piece;
        member.last_row = rows_;
        member.has_only_arrays = member.has_only_arrays && value.kind == Kind::array;
        member.has_objects = member.has_objects || value.kind == Kind::object;
        member.has_texts = member.has_texts || value.kind == Kind::text;
        if (found.is_plain) {
            add_to_member(member, value.kind == Kind::text ? store::Value::of(found.plain_text())
                                                           : store::Value::of(found.integer));
        } else if (value.kind == Kind::object ||
                   (value.kind == Kind::array &&
                    (!member.is_stored || (member.is_json_column && value.raw.size() > repeated_array_bytes_max)))) {
            member.leave_twin();
            member.leave_in_log();
        } else if (value.kind == Kind::array && value.raw.size() > stored_text_bytes_max) {
            member.leave_twin();
            member.add(rows_, store::Value::of(value.raw));  // only marks the row
        } else {
            add_to_member(member, store::value_of_piece(value, scratch_));
            if (member.is_stored && (value.kind == Kind::yes || value.kind == Kind::no))
                member.truths.add_text(rows_, value.raw);
        }
    }

    void add_to_member(BuiltInput& member, const store::Value& value) {
        const auto is_empty = [](const BuiltInput& input) {
            return !input.twin && input.is_stored && input.values() + input.long_texts() == 0;
        };
        if (value.type != store::ValueType::null && is_empty(member)) {
            const auto column = std::ranges::find_if(plain_, [&](const BuiltInput& input) {
                return is_empty(input) && is_same_value(input.present, value);
            });
            if (column != plain_.end()) (member.twin = &*column)->twin = &member;
        }
        if (member.twin != nullptr && is_same_value(member.twin->present, value)) return;
        member.leave_twin();
        member.add(rows_, value);
    }

    void store_members() {
        std::vector<BuiltInput*> by_frequency;
        by_frequency.reserve(members_.size());
        for (BuiltInput& member : members_)
            by_frequency.push_back(&member);
        std::ranges::stable_sort(by_frequency, std::greater(), &BuiltInput::stored_values);
        for (std::size_t i = stored_members_max; i < by_frequency.size(); ++i)
            by_frequency[i]->leave_in_log();
        for (JsonRoot& root : roots_) {
            if (!root.is_json) continue;
            root.arrays.column = root.column;
            if (root.arrays.is_stored) store_input(root.arrays, {columns_[root.column].name});
            std::vector<std::string> names = {columns_[root.column].name};
            if (root.column == whole_event_) names.push_back(columns_[value_].name);
            for (BuiltInput& member : members_) {
                if (member.column != root.column) continue;
                store_input(member, names);
                const std::string truths = store_truths(member);
                for (const std::string& name : names) {
                    const InputKey key(name, member.path);
                    if (!truths.empty()) metadata_.emplace_back(concat(key.text, truth_mark), truths);
                    if (member.is_stored && member.has_only_arrays)
                        metadata_.emplace_back(concat(key.text, json_mark), "");
                    if (member.has_objects && !member.has_texts)
                        metadata_.emplace_back(concat(key.text, never_text_mark), "");
                }
            }
            for (const std::string& name : names)
                if (!root.scanner.has_left_out()) metadata_.emplace_back(InputKey(name, {""}).others, "");
        }
    }

    // Returns the number of the column. Empty: the member is never true or false, or it is not stored.
    std::string store_truths(BuiltInput& member) {
        if (!member.is_stored || member.truths.values() == 0) return {};
        return store_chunk("truths", parquet::Type::text, member.truths.take(rows_));
    }

    // Returns the number of the column.
    std::string store_chunk(std::string_view kind, parquet::Type type, parquet::Chunk chunk) {
        fields_.push_back({concat(kind, ":", chunks_.size()), type});
        chunks_.push_back(std::move(chunk));
        return std::to_string(chunks_.size() - 1);
    }

    // Stores the input once, and lists it in the metadata under each column in `names`.
    void store_input(BuiltInput& input, const std::vector<std::string>& names) {
        // A scan reads the log once for each input with long texts, but only once for all inputs that are not stored.
        if (input.long_texts() > rows_ / 2) input.leave_in_log();
        const std::string& place = input.place = store_values(input);
        const std::string marks =
            input.long_texts() == 0 ? "" : store_chunk("long", parquet::Type::text, input.by_type[3].take(rows_));
        for (const std::string& name : names) {
            const std::string key = InputKey(name, input.path).text;
            metadata_.emplace_back(key, marks.empty() ? std::string_view(place) : input_in_log);
            if (marks.empty()) continue;
            metadata_.emplace_back(concat(key, short_mark), place);
            metadata_.emplace_back(concat(key, long_mark), marks);
        }
    }

    // Returns the input's value in the metadata.
    std::string store_values(BuiltInput& input) {
        if (!input.is_stored) return std::string(input_in_log);
        if (input.twin != nullptr && !input.path.empty()) return input.twin->place;  // columns are stored first
        const bool is_time = input.path.empty() && columns_[input.column].sql_type == "TIMESTAMP";
        const std::array types = {is_time ? parquet::Type::timestamp_ms : parquet::Type::int64, parquet::Type::real,
                                  parquet::Type::text};
        std::string name = columns_[input.column].name, place;
        for (const std::string& step : input.path)
            name += "." + step;
        for (std::size_t t = 0; t < types.size(); ++t) {
            if (input.by_type[t].values() == 0) continue;
            parquet::Chunk chunk = input.by_type[t].take(rows_);
            std::size_t same = 0;
            while (same < chunks_.size() &&
                   (physical_of(fields_[same].type) != physical_of(types[t]) || chunks_[same] != chunk))
                ++same;
            if (same == chunks_.size()) {
                fields_.push_back({place.empty() ? name : concat(name, ":", t), types[t]});
                chunks_.push_back(std::move(chunk));
                if (!input.path.empty()) derive_member(input, same);
            }
            if (input.path.empty() && input.column != value_) add_base(schema_.columns[input.column], same);
            place += concat(place.empty() ? "" : ",", same);
        }
        return place;
    }

    // A DECIMAL stays text in a file where its units need more than 64 bits.
    void add_base(const record::Column& column, std::size_t chunk) {
        if (column.written_type() == record::ColumnType::timestamp)
            bases_.push_back({&column, chunk, column.has_microseconds() ? -6 : -3});
        if (!column.is_exact()) return;
        std::optional<ScaledDecimals> scaled = scale_decimals({chunks_[chunk], store::ValueType::text, {}}, events_);
        if (!scaled || scaled->exponent < -Prediction::exponent_max) return;
        parquet::Chunk& units = scaled->units;
        const auto base = static_cast<std::size_t>(std::ranges::find(chunks_, units) - chunks_.begin());
        const bool is_stored = base < chunks_.size() && fields_[base].type == parquet::Type::int64;
        bases_.push_back({&column, is_stored ? base : chunks_.size(), scaled->exponent});
        if (!is_stored) (void)store_chunk("units", parquet::Type::int64, std::move(units));
        derive(chunk, {Prediction::Form::held_decimal, scaled->exponent}, std::to_string(bases_.back().chunk));
    }

    std::vector<record::PathStep> event_path_of(const BuiltInput& member) const {
        std::vector<record::PathStep> path;
        if (member.column != value_) path = schema_.columns[member.column].path;
        for (const std::string& name : member.path)
            path.push_back({name});
        return path;
    }

    void derive_member(const BuiltInput& member, std::size_t chunk) {
        const std::vector<record::PathStep> path = event_path_of(member);
        for (const StoredBase& base : bases_) {
            if (!base.column->has_path(path)) continue;
            for (const Prediction prediction : base.predictions_of(fields_[chunk].type)) {
                if (!predicts(prediction, chunks_[base.chunk], chunks_[chunk])) continue;
                const std::string residuals =
                    store_chunk("residuals", prediction.gives_text() ? parquet::Type::blob : parquet::Type::int64,
                                residuals_of(prediction, chunks_[base.chunk], chunks_[chunk]));
                return derive(chunk, prediction, concat(base.chunk, ",", residuals));
            }
        }
    }

    void derive(std::size_t chunk, Prediction prediction, const std::string& from) {
        if (derived_.emplace(chunk, prediction).second)
            metadata_.emplace_back(concat(chunk, derived_mark),
                                   concat(static_cast<int>(prediction.form), ",", prediction.exponent, ",", from));
    }

    const record::Schema& schema_;
    const std::vector<store::SourceColumn>& columns_;
    const std::size_t value_;
    std::vector<bool> used_, unshaped_;  // by column; the second ones are decoded even where the shape is known
    bool has_unshaped_ = false;
    record::JsonDecoder decoder_, unshaped_decoder_;  // each has the plan for its columns
    record::ColumnBatch decoded_;                     // the present row
    std::optional<record::EventShapes> shapes_;
    std::vector<std::vector<ShapedRoot>> shaped_roots_;  // by shape, then as roots_
    std::size_t whole_event_ = SIZE_MAX;                 // a JSON column that has been equal to _value so far
    std::deque<BuiltInput> plain_, members_;
    std::deque<JsonRoot> roots_;
    std::optional<WordIndexBuilder> words_;
    std::optional<parquet::ChunkBuilder> series_{std::in_place};  // while all events are points of metrics
    const BuiltInput* time_ = nullptr;                            // the EVENT TIME column
    parquet::ChunkBuilder times_, sizes_;
    std::size_t rows_ = 0, unmeasured_bytes_ = 0, shaped_events_ = 0;
    Selection events_;  // the rows that are no gaps
    std::string padded_, scratch_;

    std::vector<parquet::Field> fields_;
    std::vector<parquet::Chunk> chunks_;
    std::vector<StoredBase> bases_;
    std::map<std::size_t, Prediction> derived_;  // by chunk
    std::vector<std::pair<std::string, std::string>> metadata_;
};

}  // namespace

Result<BuiltColumnFile> build_column_file(const StreamTableParts& parts, const LogRange& range,
                                          const std::function<Status()>& go_on, bool uses_shapes, bool indexes_words) {
    const auto partition = std::ranges::find(parts.partitions, range.partition, &PartitionBound::partition);
    CHECK(partition != parts.partitions.end());
    const auto table = make_stream_table(parts);
    ColumnFileBuilder builder(parts.stream->schema, table->columns(), uses_shapes, indexes_words);
    const std::string dir = apply::partition_dir(parts.shard_dir, parts.stream->id, range.partition);
    auto records = TRY(PartitionRecords::open(
        *parts.disk, dir, partition->bound, {.from_offset = range.from, .to_offset = range.to, .aside = parts.aside}));
    bool has_room = true;
    for (std::int64_t read = 0, next = std::max(range.from, partition->bound.start_offset); has_room; ++read) {
        if (read % 256 == 0) TRY(go_on());
        const record::Record* const one = TRY(records.first_in(next, range.to));
        if (one == nullptr) break;
        next = one->offset + 1;
        builder.skip_to(static_cast<std::size_t>(one->offset - range.from));
        has_room = builder.add_row(*one, range.partition);
    }
    if (has_room) builder.skip_to(static_cast<std::size_t>(range.to - range.from));
    return BuiltColumnFile{builder.finish(range.from), range.from + static_cast<std::int64_t>(builder.rows()),
                           builder.shaped_events()};
}

}  // namespace weir::query
