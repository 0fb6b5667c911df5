#include "query/scan/blocks.h"

#include "base/arrival_order.h"
#include "base/ascii.h"
#include "log/hidden_records.h"
#include "query/cut_watch.h"
#include "query/view_db.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "store/metric_series.h"
#include "store/native_functions.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <numeric>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t streamed_rows_first = 4'000;
constexpr Code skipped_rows_min = 2'048;  // fewer are read sooner than the log is opened again

// Reads members out of the rows of the log.
struct MemberReader {
    std::size_t column = 0;
    std::optional<record::JsonLookUp> look_up;  // none: the column itself
    bool is_truth = false, is_json = false, is_series = false;
    std::optional<record::JsonLookUp> inner = {};  // for the part of the path after an empty step
};

record::JsonLookUp look_up_of(std::span<const std::string> path) {
    std::vector<record::JsonStep> steps;
    steps.reserve(path.size());
    for (const std::string& name : path)
        steps.push_back({record::JsonStep::Kind::member, name, 0});
    return record::JsonLookUp(steps);
}

// Looks into an object, or into text that holds one, as weir_document() does. The result points into `padded`.
record::JsonPiece find_in_document(record::JsonLookUp& look_up, const record::JsonPiece& document,
                                   std::string& padded) {
    using Kind = record::JsonPiece::Kind;
    std::string scratch;
    std::string_view json = document.kind == Kind::object ? document.raw : "null";
    if (document.kind == Kind::text) {
        const std::string_view text = trimmed(store::value_of_piece(document, scratch).text);
        if (text.starts_with('{') && record::is_json(text)) json = text;
    }
    padded.assign(json).append(record::JsonLookUp::padding_bytes, '\0');
    return look_up.find({padded.data(), json.size()});
}

// An empty step in a path follows a member that may be text with JSON in it. Column files do not look into text. So if
// that member may be text in this file, the rows in which the input is NULL must be read from the log.
bool may_be_within_text(const ColumnFile& file, std::span<const store::SourceColumn> columns,
                        std::span<const sql::PushedScan::Member> members, std::size_t input) {
    if (input < columns.size()) return false;
    const sql::PushedScan::Member& member = members[input - columns.size()];
    const auto empty_step = std::ranges::find(member.path, "");
    if (empty_step == member.path.end() || member.lookup != sql::PushedScan::none) return false;
    const InputKey key(columns[member.column].name, {member.path.begin(), empty_step});
    InputKey never_text = key;
    never_text.text += never_text_mark;
    never_text.others.clear();
    if (file.has(never_text)) return false;
    const auto outer = file.bounds(key);
    return !outer || std::ranges::any_of(outer->ranges,
                                         [](const auto& range) { return range.first.type == store::ValueType::text; });
}

store::Value truth_of_piece(const record::JsonPiece& piece) {
    if (piece.kind == record::JsonPiece::Kind::yes) return store::Value::of(std::string_view("true"));
    return piece.kind == record::JsonPiece::Kind::no ? store::Value::of(std::string_view("false"))
                                                     : store::Value::null();
}

Vector slice_of(Vector values, std::int64_t first_row, std::size_t rows) {
    values.codes.erase(values.codes.begin(), values.codes.begin() + first_row);
    values.codes.resize(rows);
    return values;
}

const Selection& every_row() {
    static const Selection all = [] {
        Selection rows(parquet::group_rows_max);
        std::iota(rows.begin(), rows.end(), Code{0});
        return rows;
    }();
    return all;
}

}  // namespace

Status Block::count_text(std::size_t bytes) {
    text_bytes += bytes;
    return text_bytes > text_bytes_max && stretch.rows() > 1 ? Error{Errc::overloaded, ""} : Status();
}

std::size_t Block::memory_bytes() const {
    std::size_t bytes = groups.bytes.capacity();
    for (const PackedBlock& each : packed)
        bytes += each.row_bytes;
    for (const Block& same : above)
        bytes += same.peak_bytes;
    for (const auto* vectors : {&inputs, &terms})
        for (const std::optional<Vector>& each : *vectors)
            bytes += each ? each->memory_bytes() : 0;
    for (const auto& [term, evaluated] : from_sqlite)
        bytes += evaluated.first.memory_bytes();
    return bytes;
}

BlockReader::BlockReader(StreamTableParts parts, std::vector<store::SourceColumn> columns,
                         std::vector<sql::PushedScan::Member> members, std::vector<std::size_t> needed,
                         std::vector<Bound> bounds, Literals literals)
    : parts_(std::move(parts)),
      columns_(std::move(columns)),
      members_(std::move(members)),
      needed_(std::move(needed)),
      bounds_(std::move(bounds)),
      literals_(std::move(literals)),
      index_search_(literals_),
      partition_(static_cast<std::size_t>(column_named(columns_, "_partition"))),
      offset_(static_cast<std::size_t>(column_named(columns_, "_offset"))),
      append_time_(static_cast<std::size_t>(column_named(columns_, "_append_time"))),
      // The inputs behind the columns are members.
      rank_(columns_.back().name == arrival_rank_column ? columns_.size() - 1 : SIZE_MAX) {
    parts_.known_ids = {};
    for (const PartitionBound& of : parts_.partitions) {
        rewritten_.resize(static_cast<std::size_t>(of.partition) + 1);
        if (of.gaps_below <= of.bound.start_offset) continue;
        auto listed = list_rewritten(parts_, of.partition);
        // Without a list, no file there has the right stamp, and reading the log reports the error.
        rewritten_.back() = listed ? std::move(listed).value() : std::vector<log::SegmentName>{{0, of.gaps_below}};
    }
    for (const store::SourceColumn& column : columns_)
        keys_.emplace_back(column.name, std::vector<std::string>());
    for (const sql::PushedScan::Member& member : members_) {
        std::vector<std::string> path = member.path;
        std::erase(path, "");
        keys_.emplace_back(is_looked_up(keys_.size()) ? "" : columns_[member.column].name, path, member.is_truth,
                           member.is_json);
        if (member.is_series) keys_.back().text += series_mark;
    }
    IntegerRange arrivals;
    for (const Bound& bound : bounds_) {
        const bool is_event_time = static_cast<int>(bound.input) == parts_.stream->schema.time_column();
        if ((!is_event_time && bound.input != append_time_) || bound.lets_nulls_pass) continue;
        IntegerRange& range = is_event_time ? times_ : arrivals;
        const bool has_equal = (bound.orders & order_bit(0)) != 0;
        if ((bound.orders & order_bit(-1)) == 0)
            range.narrow(has_equal ? store::Comparison::ge : store::Comparison::gt, bound.constant);
        if ((bound.orders & order_bit(1)) == 0)
            range.narrow(has_equal ? store::Comparison::le : store::Comparison::lt, bound.constant);
    }
    if (parts_.cut_watch) parts_.cut_watch->note_scan(times_, arrivals);
}

BlockReader::BlockReader(std::shared_ptr<const SourceRows> source, std::vector<std::size_t> needed)
    : needed_(std::move(needed)), index_search_(literals_), source_(std::move(source)) {}

BlockReader::BlockReader(std::size_t inputs, std::vector<std::size_t> needed)
    : needed_(std::move(needed)), index_search_(literals_), fed_inputs_(inputs) {}

std::deque<Stretch> BlockReader::stretches() const {
    const bool reads_events = !std::ranges::all_of(needed_, [this](std::size_t input) { return is_position(input); });
    std::deque<Stretch> all;
    for (std::size_t block = 0; source_ && block < source_->blocks(); ++block)
        all.push_back({0, static_cast<std::int64_t>(source_->start_of(block)),
                       static_cast<std::int64_t>(source_->start_of(block + 1))});
    for (const PartitionBound& of : parts_.partitions) {
        const Block whole{{of.partition}};
        if (!std::ranges::all_of(bounds_, [&](const Bound& bound) { return may_pass(whole, bound); })) continue;
        std::int64_t at = of.bound.start_offset;
        const auto add = [&](std::int64_t to, std::optional<ColumnFileName> file) {
            to = std::min(to, of.bound.end_offset);
            if (at < to) all.push_back({of.partition, std::exchange(at, to), to, file});
        };
        const std::vector<log::SegmentName>& rewritten = rewritten_[static_cast<std::size_t>(of.partition)];
        if (reads_events || of.gaps_below > at) {
            const std::string dir = columns_dir(parts_.shard_dir, parts_.stream->id, of.partition);
            for (const ColumnFileName& file : list_column_files(*parts_.disk, dir)) {
                if (file.columns / columns_per_revision != parts_.stream->schema.revision) continue;
                if (of.bound.hidden != nullptr && file.from < of.bound.hidden->below) continue;
                if (file.stamp != stamp_of(rewritten, file.from, file.to) ||
                    (!reads_events && file.stamp == 0 && file.from >= of.gaps_below))
                    continue;
                add(file.from, std::nullopt);
                add(file.to, file);
            }
        }
        add(of.bound.end_offset, std::nullopt);
    }
    return all;
}

bool BlockReader::has_bound(std::size_t input) const {
    return std::ranges::count(bounds_, input, &Bound::input) > 0;
}

Result<ColumnFile> BlockReader::open_file(PartitionNo partition, const ColumnFileName& name) const {
    return ColumnFile::open(*parts_.disk, columns_dir(parts_.shard_dir, parts_.stream->id, partition), name);
}

bool BlockReader::may_read_log(const Stretch& stretch) const {
    if (!stretch.file) return !source_ && !stretch.fed;
    const auto file = open_file(stretch.partition, *stretch.file);
    return !file || !std::ranges::all_of(needed_, [&](std::size_t input) {
        return is_position(input) ||
               (file.value().has(keys_[input]) && !may_be_within_text(file.value(), columns_, members_, input));
    });
}

Status BlockReader::open(Block& block) const {
    const Stretch& stretch = block.stretch;
    block.inputs.resize(stretch.fed ? fed_inputs_ : source_ ? source_->outputs.size() : keys_.size());
    if (stretch.file) {
        auto file = open_file(stretch.partition, *stretch.file);
        if (file)
            block.file = std::move(file).value();
        else
            block.met_damage = file.error().code != Errc::not_found;
    }
    if (!std::ranges::all_of(bounds_, [&](const Bound& bound) { return may_pass(block, bound); })) return {};
    block.rows.assign(every_row().begin(), every_row().begin() + static_cast<std::ptrdiff_t>(stretch.rows()));
    if (source_ || stretch.fed) return {};
    if (block.file && stretch.file) {
        if (!block.file->has_gaps()) return {};
        if (const auto offsets = block.file->read_offsets()) {
            const Code* const codes = offsets.value().codes.data() + (stretch.from - stretch.file->from);
            std::erase_if(block.rows, [codes](Code row) { return codes[row] == 0; });
            return {};
        }
        block.met_damage = true;
        block.file.reset();
    }
    const auto of = std::ranges::find(parts_.partitions, stretch.partition, &PartitionBound::partition);
    const bool is_dense =
        stretch.from >= of->gaps_below &&
        stamp_of(rewritten_[static_cast<std::size_t>(stretch.partition)], stretch.from, stretch.to) == 0;
    return is_dense ? Status() : load_from_log(block);
}

bool BlockReader::may_pass(const Block& block, const Bound& bound) const {
    std::optional<ColumnFile::Bounds> known = block.file ? block.file->bounds(keys_[bound.input]) : std::nullopt;
    if (known && may_be_within_text(*block.file, columns_, members_, bound.input)) known.reset();
    const store::Value partition = store::Value::of(std::int64_t{block.stretch.partition});
    if (bound.input == partition_) known = {{{partition, partition}}, false};
    if (bound.input == append_time_ && !bound.lets_nulls_pass)
        known = {{{store::Value::of(block.stretch.append_ms_min), store::Value::of(block.stretch.append_ms_max)}},
                 false};
    if (!known || (bound.lets_nulls_pass && known->has_nulls)) return true;
    return std::ranges::any_of(known->ranges, [&](const auto& range) {
        const unsigned least = order_bit(store::order_of(range.first, bound.constant));
        const unsigned greatest = order_bit(store::order_of(range.second, bound.constant));
        return (bound.orders & (greatest * 2 - least)) != 0;  // the bits from the one to the other
    });
}

void BlockReader::ask_word_index(Block& block) const {
    if (!can_use_word_index() || block.rows.empty() || !block.file || !block.stretch.file ||
        std::exchange(block.has_asked_index, true) || !block.file->has_word_index())
        return;
    const auto first_row = static_cast<std::size_t>(block.stretch.from - block.stretch.file->from);
    if (!index_search_.narrow(*block.file, first_row, block.rows)) block.met_damage = true;
}

Vector BlockReader::positions(const Block& block, std::size_t input) const {
    Vector out;
    out.codes.resize(block.stretch.rows(), input == partition_ ? 1 : 0);
    if (input == partition_) (void)out.append(store::Value::of(std::int64_t{block.stretch.partition}));
    if (input != offset_) return out;
    for (const Code row : block.rows)
        out.codes[row] = out.append(store::Value::of(block.stretch.from + row));
    return out;
}

Status BlockReader::load_from_source(Block& block, std::size_t input) const {
    const std::size_t number = source_->block_of(static_cast<std::size_t>(block.stretch.from));
    Vector values = TRY(source_->read(number, source_->outputs[input]));
    const std::int64_t first_row = block.stretch.from - static_cast<std::int64_t>(source_->start_of(number));
    block.inputs[input] = slice_of(std::move(values), first_row, block.stretch.rows());
    return {};
}

Result<bool> BlockReader::load_from_file(Block& block, std::size_t input) const {
    if (!block.file || !block.stretch.file || !block.file->has(keys_[input])) return false;
    const std::int64_t first_row = block.stretch.from - block.stretch.file->from;
    auto read = block.file->read(keys_[input], static_cast<std::size_t>(first_row), block.rows);
    const bool has_long_texts = block.file->has_long_texts(keys_[input]);
    const auto marks = has_long_texts ? block.file->read_marked(concat(keys_[input].text, long_mark))
                                      : Result<parquet::Chunk>(parquet::Chunk());
    if (!read || !marks) {
        block.met_damage = true;
        block.file.reset();
        return false;
    }
    // A file can begin before the start of the log, and end after the query's snapshot.
    std::vector<Code>& codes = read.value().codes;
    codes.erase(codes.begin(), codes.begin() + first_row);
    codes.resize(block.stretch.rows());
    if (has_long_texts)
        TRY(add_long_texts(block, input, std::span(marks.value().codes).subspan(static_cast<std::size_t>(first_row)),
                           read.value()));
    if (may_be_within_text(*block.file, columns_, members_, input)) {
        std::vector<Code> is_null(codes.size());
        std::ranges::transform(codes, is_null.begin(), [](Code code) { return code == 0 ? Code{1} : Code{0}; });
        TRY(add_long_texts(block, input, is_null, read.value()));
    }
    block.inputs[input] = std::move(read).value();
    return true;
}

Status BlockReader::add_long_texts(Block& block, std::size_t input, std::span<const Code> marks, Vector& values) const {
    Block marked{.stretch = block.stretch,
                 .text_bytes = block.text_bytes,
                 .go_on = block.go_on,
                 .text_bytes_max = block.text_bytes_max};
    marked.inputs.resize(keys_.size());
    std::ranges::copy_if(block.rows, std::back_inserter(marked.rows), [marks](Code row) { return marks[row] != 0; });
    if (marked.rows.empty()) return {};
    TRY(read_log(marked, {&input, 1}));
    block.text_bytes = marked.text_bytes;
    if (const std::optional<Vector>& texts = marked.inputs[input])
        for (const Code row : marked.rows)
            values.codes[row] = values.append(texts->at(row));
    std::erase_if(block.rows,
                  [&](Code row) { return marks[row] != 0 && !std::ranges::binary_search(marked.rows, row); });
    return {};
}

Status BlockReader::load(Block& block, std::span<const std::size_t> inputs) const {
    const Stretch& stretch = block.stretch;
    for (const std::size_t input : inputs) {
        if (stretch.fed) {
            if (const std::optional<Vector>& values = stretch.fed->inputs[input]; values && !block.inputs[input])
                block.inputs[input] = slice_of(*values, stretch.from - stretch.fed_from, stretch.rows());
            continue;
        }
        if (block.inputs[input] || is_from_journal(input) || is_looked_up(input) || block.rows.empty()) continue;
        if (source_)
            TRY(load_from_source(block, input));
        else if (is_position(input))
            block.inputs[input] = positions(block, input);
        else if (!TRY(load_from_file(block, input)))
            TRY(load_from_log(block));
    }
    return {};
}

// All that will have to come from the log, so that it is read once.
Status BlockReader::load_from_log(Block& block) const {
    std::vector<std::size_t> inputs;
    for (const std::size_t input : needed_)
        if (!block.inputs[input] && !is_position(input) && !(block.file && block.file->has(keys_[input])))
            inputs.push_back(input);
    return read_log(block, inputs);
}

Status BlockReader::read_log(Block& block, std::span<const std::size_t> inputs) const {
    std::vector<bool> used(columns_.size());
    std::vector<std::pair<Vector*, MemberReader>> targets;
    for (const std::size_t input : inputs) {
        MemberReader reader{input, std::nullopt};
        if (input >= columns_.size()) {
            const sql::PushedScan::Member& member = members_[input - columns_.size()];
            const auto empty_step = std::ranges::find(member.path, "");
            reader = {member.column, look_up_of({member.path.begin(), empty_step}), member.is_truth, member.is_json,
                      member.is_series};
            if (empty_step != member.path.end()) reader.inner = look_up_of({empty_step + 1, member.path.end()});
        }
        used[reader.column] = true;
        targets.emplace_back(&block.inputs[input].emplace(), std::move(reader));
        targets.back().first->codes.resize(block.stretch.rows());
    }
    std::string padded, padded_inner, scratch;
    Selection found;
    found.reserve(block.rows.size());
    const auto add_row = [&](store::Scan& scan, Code row) -> Status {
        found.push_back(row);
        for (auto& [vector, reader] : targets) {
            store::Value value = scan.column(static_cast<int>(reader.column));
            if (reader.is_series) {
                const std::optional<std::int64_t> series = store::metric_series_of(value.text);
                if (!series) return Error{Errc::unsupported, "an event is not a point of a metric"};
                value = store::Value::of(*series);
            } else if (reader.look_up && value.type != store::ValueType::null) {
                padded.assign(value.text).append(record::JsonLookUp::padding_bytes, '\0');
                record::JsonPiece piece = reader.look_up->find({padded.data(), value.text.size()});
                if (reader.inner && piece.kind != record::JsonPiece::Kind::malformed)
                    piece = find_in_document(*reader.inner, piece, padded_inner);
                if (piece.kind == record::JsonPiece::Kind::malformed) return Error{Errc::unsupported, "malformed JSON"};
                value = reader.is_truth  ? truth_of_piece(piece)
                        : reader.is_json ? store::json_of_piece(piece, scratch)
                                         : store::value_of_piece(piece, scratch);
            }
            vector->codes[row] = vector->append(value);
            block.text_bytes += value.text.size();
        }
        return block.count_text(0);
    };
    const Selection& rows = block.rows;
    const std::int64_t from = block.stretch.from;
    SearchedText searched;
    std::size_t wanted = 0, walked = 0;
    StreamTableParts sifted = parts_;
    sifted.keeps = [&](const record::Record& record) -> Result<bool> {
        if (++walked % 256 == 0) TRY(block.go_on());
        while (from + rows[wanted] < record.offset)
            ++wanted;
        if (from + rows[wanted] != record.offset) return false;
        if (!searches_text()) return true;
        const std::string_view text = searched.of(record);
        return literals_.are_found_by([text](const std::string& literal) { return has_literal(text, literal); });
    };
    const auto table = make_stream_table(std::move(sifted));
    for (std::size_t next = 0, end = 1; next < rows.size(); next = end++) {
        while (end < rows.size() && rows[end] - rows[end - 1] < skipped_rows_min)
            ++end;
        const LogRange range{block.stretch.partition, from + rows[next], from + rows[end - 1] + 1, times_.least,
                             times_.greatest};
        const auto scan = TRY(scan_log(*table, parts_.stream->schema.time_column(), used, range));
        for (std::size_t read = 0; TRY(scan->next()); ++read) {
            if (read % 256 == 0) TRY(block.go_on());
            const std::int64_t row = scan->column(static_cast<int>(offset_)).integer - from;
            while (rows[next] < row)
                ++next;
            if (rows[next] == row) TRY(add_row(*scan, rows[next]));
        }
    }
    block.rows = std::move(found);
    return {};
}

BlockQueue::BlockQueue(std::shared_ptr<const BlockReader> reader, Options options, std::function<Status()> go_on,
                       std::function<Status(Block&, BlockQueue&)> work)
    : reader_(std::move(reader)),
      threads_(reader_->needed().empty() ? nullptr : options.threads),
      bytes_max_(options.bytes_max),
      go_on_(std::move(go_on)),
      work_(std::move(work)),
      feed_(std::move(options.feed)),
      stretches_(reader_->stretches()),
      rows_max_(options.is_streamed ? streamed_rows_first : parquet::group_rows_max),
      // The journal can only be read forwards. Opening it for each block only pays if that saves searching.
      is_reversed_(options.is_reversed && !feed_ &&
                   (reader_->searches_text() || std::ranges::none_of(reader_->needed(), [this](std::size_t input) {
                        return reader_->is_from_journal(input);
                    }))) {}

// The blocks that were ahead are to come again.
void BlockQueue::cancel() {
    for (const auto& ahead : ahead_)
        ahead->is_cancelled = true;
    for (; !ahead_.empty(); ahead_.pop_back()) {
        if (ahead_.back()->is_taken.exchange(true)) ahead_.back()->when_done.wait();
        stretches_.push_front(ahead_.back()->block.stretch);
    }
}

Stretch BlockQueue::cut() {
    Stretch piece = stretches_.front();
    const auto rows = static_cast<std::int64_t>(rows_max_);
    if (piece.rows() <= rows_max_ || (!cuts_files_ && !reader_->may_read_log(piece)))
        stretches_.pop_front();
    else if (is_reversed_)
        piece.from = stretches_.front().to = piece.to - rows;
    else
        piece.to = stretches_.front().from = piece.from + rows;
    return piece;
}

void BlockQueue::split(const Block& block) {
    cancel();
    stretches_.push_front(block.stretch);
    cuts_files_ = true;
    rows_max_ = std::max<std::size_t>(block.stretch.rows() / 4, 1);
}

void BlockQueue::work_ahead(Ahead& ahead, std::size_t thread, std::function<Status()> go_on) {
    Block& block = ahead.block;
    block.thread = thread;
    block.go_on = std::move(go_on);
    ahead.status = reader_->open(block);
    if (ahead.status) ahead.status = work_(block, *this);
    ahead.done.set_value();
}

Result<bool> BlockQueue::has_stretch() {
    if (!stretches_.empty() || !feed_) return !stretches_.empty();
    const auto fed = std::make_shared<const FedRows>(TRY(feed_()));
    if (fed->rows == 0) {
        feed_ = {};
        return false;
    }
    const std::int64_t from = std::exchange(fed_rows_, fed_rows_ + static_cast<std::int64_t>(fed->rows));
    stretches_.push_back({.from = from, .to = fed_rows_, .fed = fed, .fed_from = from});
    std::size_t bytes = 0;
    for (const std::optional<Vector>& values : fed->inputs)
        bytes += values ? values->memory_bytes() : 0;
    largest_bytes_ = std::max(largest_bytes_, 2 * bytes);  // its block copies them
    return true;
}

// The number of blocks ahead begins low, because their size is unknown and a LIMIT may need none of them. A block is
// taken to need twice the memory that the largest one had.
Status BlockQueue::post_blocks() {
    const std::size_t others = threads_ == nullptr ? 0 : threads_->count();
    const std::size_t fitting = std::max<std::size_t>(bytes_max_ / (2 * largest_bytes_ + limits::mib), 1);
    ahead_max_ = others == 0 ? 1 : std::min({2 * ahead_max_, 2 * (others + 1), fitting});
    while (ahead_.size() < ahead_max_ && TRY(has_stretch())) {
        const auto ahead = ahead_.emplace_back(std::make_shared<Ahead>());
        ahead->block.stretch = cut();
        if (ahead_.size() == 1) continue;
        ahead->block.text_bytes_max = std::min(bytes_max_ / ahead_max_, block_text_bytes_max);
        // cancel() takes each block or waits for it, so a task that takes one still has this queue.
        threads_->post([this, ahead] {
            if (ahead->is_taken.exchange(true)) return;
            work_ahead(*ahead, os::TaskPool::thread_index(), [stop = &ahead->is_cancelled] {
                return *stop ? Status(Error{Errc::cancelled, ""}) : Status();
            });
        });
    }
    return {};
}

// Works on later blocks until then.
Status BlockQueue::wait_for_first() {
    const auto is_done_within = [this](int ms) {
        return ahead_.front()->when_done.wait_for(std::chrono::milliseconds(ms)) == std::future_status::ready;
    };
    for (std::size_t i = 1; i < ahead_.size() && !is_done_within(0); ++i)
        if (!ahead_[i]->is_taken.exchange(true)) work_ahead(*ahead_[i], threads_->count(), go_on_);
    while (!is_done_within(20))
        TRY(go_on_());
    return {};
}

Result<bool> BlockQueue::next(Block& block) {
    TRY(go_on_());
    if (!std::exchange(has_begun_, true)) {
        TRY(bound_append_times());
        if (is_reversed_) std::ranges::reverse(stretches_);
    }
    if (block.text_bytes < block_text_bytes_max / 4)
        rows_max_ = std::min(std::max(rows_max_, block.stretch.rows() * 2), parquet::group_rows_max);
    largest_bytes_ = std::max(largest_bytes_, block.peak_bytes);
    block = {};
    TRY(post_blocks());
    if (ahead_.empty()) return false;
    const std::shared_ptr<Ahead> first = ahead_.front();
    const bool was_ahead = first->is_taken.exchange(true);
    if (was_ahead) TRY(wait_for_first());
    ahead_.pop_front();
    // A block that outgrew its share begins again with the whole limit, so that threads do not decide where blocks end.
    const bool begins = !was_ahead || (!first->status && first->status.error().code == Errc::overloaded);
    block = begins ? Block{first->block.stretch} : std::move(first->block);
    first->block = {};
    block.thread = Block::in_turn;
    block.go_on = go_on_;
    block.text_bytes_max = block_text_bytes_max;
    if (begins)
        TRY(reader_->open(block));
    else if (!first->status && first->status.error().code != Errc::cancelled)
        return first->status.error();
    return true;
}

Status BlockQueue::load(Block& block, std::span<const std::size_t> inputs) {
    const auto needs_journal = [&](std::size_t input) {
        return reader_->is_from_journal(input) && !block.inputs[input];
    };
    if (std::ranges::any_of(inputs, needs_journal)) {
        if (block.thread != Block::in_turn) return Error{Errc::cancelled, ""};  // the journal is read in order
        TRY(load_from_journal(block));
    }
    return reader_->load(block, inputs);
}

Status BlockQueue::seek_append_times(const Stretch& stretch) {
    const StreamTableParts& parts = reader_->parts();
    if (!append_times_ || appended_.partition != stretch.partition || appended_.to > stretch.from)
        append_times_ = TRY(AppendTimes::open(*parts.disk, journal_dir(parts.shard_dir, parts.stream->id),
                                              parts.journal, stretch.partition, stretch.from));
    appended_ = stretch;
    return {};
}

// Lets a search skip blocks by their append times, as statistics do for event times. Append times never fall.
Status BlockQueue::bound_append_times() {
    const std::size_t input = reader_->append_time();
    const bool is_sorted = is_reversed_ && std::ranges::count(reader_->needed(), input) > 0;
    if (!reader_->searches_text() || !(is_sorted || reader_->has_bound(input))) return {};
    for (Stretch& stretch : stretches_) {
        TRY(go_on_());
        TRY(seek_append_times(stretch));
        stretch.append_ms_min = TRY(append_times_->at(stretch.from)).value_or(INT64_MIN);
        stretch.append_ms_max = TRY(append_times_->at(stretch.to - 1)).value_or(INT64_MAX);
    }
    return {};
}

// Loads both inputs at once, because the journal is read only forwards.
Status BlockQueue::load_from_journal(Block& block) {
    const Stretch& stretch = block.stretch;
    TRY(seek_append_times(stretch));
    const bool needs_ranks = std::ranges::count(reader_->needed(), reader_->rank()) > 0;
    Vector times, ranks;
    times.codes.resize(stretch.rows());
    ranks.codes.resize(needs_ranks ? stretch.rows() : 0);
    const auto add = [](Vector& out, Code row, std::int64_t number) {
        if (out.entries.size() == 1 || out.entries.back() != number) (void)out.append(store::Value::of(number));
        out.codes[row] = static_cast<Code>(out.entries.size() - 1);
    };
    for (const Code row : block.rows) {
        const std::optional<std::int64_t> ms = TRY(append_times_->at(stretch.from + row));
        if (!ms) continue;
        add(times, row, *ms);
        if (needs_ranks) add(ranks, row, arrival_rank(append_times_->entry(), stretch.partition));
    }
    block.inputs[reader_->append_time()] = std::move(times);
    if (needs_ranks) block.inputs[reader_->rank()] = std::move(ranks);
    return {};
}

}  // namespace weir::query
