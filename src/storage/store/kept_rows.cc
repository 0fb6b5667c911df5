#include "store/detail/kept_rows.h"

#include "base/check.h"
#include "store/join_hash.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <deque>
#include <numeric>
#include <utility>

namespace weir::store::detail {
namespace {

constexpr std::uint32_t rows_between_looks = 4'096;
constexpr std::size_t kept_read_bytes = 32 * limits::kib;  // of a spill file at a time
constexpr std::size_t kept_head_bytes = 8;
constexpr std::size_t zone_rows_min = 8;

template <class T>
void put_bytes(std::string& out, T value) {
    char bytes[sizeof value];
    std::memcpy(bytes, &value, sizeof value);
    out.append(bytes, sizeof bytes);
}
template <class T>
T take_bytes(const char*& at) {
    T value;
    std::memcpy(&value, at, sizeof value);
    at += sizeof value;
    return value;
}

std::uint32_t hash_of_kept(const char* row) {
    return take_bytes<std::uint32_t>(row);
}
std::size_t size_of_kept(const char* row) {
    row += sizeof(std::uint32_t);
    return take_bytes<std::uint32_t>(row);
}

}  // namespace

void KeptRows::Cursor::seek(std::uint64_t from, std::uint64_t to) {
    ready_ = file_ == nullptr ? memory_.substr(from, to - from) : std::string_view();
    from_ = file_ == nullptr ? to : from;
    to_ = to;
}

Result<std::string_view> KeptRows::Cursor::next() {
    while (from_ < to_ && (ready_.size() < kept_head_bytes || ready_.size() < size_of_kept(ready_.data()))) {
        const std::size_t wanted = ready_.size() < kept_head_bytes ? 0 : size_of_kept(ready_.data());
        from_ -= ready_.size();
        buffer_.resize(std::min<std::uint64_t>(to_ - from_, std::max(wanted, kept_read_bytes)));
        TRY(file_->read(from_, buffer_));
        from_ += buffer_.size();
        ready_ = buffer_;
    }
    const std::string_view row = ready_.substr(0, ready_.empty() ? 0 : size_of_kept(ready_.data()));
    ready_.remove_prefix(row.size());
    return row;
}

KeptRows::KeptRows(std::vector<int> by, const std::vector<bool>& used, record::FingerprintKey key, SpillSpace& space,
                   std::vector<ValueRanges::Test> tests)
    : by_(std::move(by)), columns_(used.size()), key_(key), space_(space), ranges_(std::move(tests)), file_(space) {
    for (std::size_t c = 0; c < used.size(); ++c)
        if (used[c]) used_.push_back(static_cast<int>(c));
}

std::uint32_t KeptRows::hash(const std::vector<Value>& values) const {
    std::uint32_t all = 1;
    for (std::size_t i = 0; i < values.size() && all != wild_hash; ++i)
        all = join_hash(values[i], key_.seed + all * 0x9e3779b97f4a7c15);
    return all;
}

std::int64_t KeptRows::decode(std::string_view row, std::vector<Value>& values) const {
    const char* at = row.data() + kept_head_bytes;
    const auto row_id = take_bytes<std::int64_t>(at);
    for (const int column : used_) {
        Value& value = values[static_cast<std::size_t>(column)];
        value = Value::null();
        value.type = static_cast<ValueType>(*at++);
        if (value.type == ValueType::integer) value.integer = take_bytes<std::int64_t>(at);
        if (value.type == ValueType::real) value.real = take_bytes<double>(at);
        if (value.type != ValueType::text && value.type != ValueType::blob) continue;
        const auto size = take_bytes<std::uint32_t>(at);
        value.text = std::string_view(at, size);
        at += size;
    }
    return row_id;
}

void KeptRows::append(Scan& row, std::uint32_t hash) {
    const std::size_t start = bytes_.size();
    put_bytes(bytes_, std::array<std::int64_t, 2>{0, row.row_id()});
    for (const int column : used_) {
        const Value value = row.column(column);
        bytes_ += static_cast<char>(value.type);
        if (value.type == ValueType::integer) put_bytes(bytes_, value.integer);
        if (value.type == ValueType::real) put_bytes(bytes_, value.real);
        if (value.type != ValueType::text && value.type != ValueType::blob) continue;
        put_bytes(bytes_, static_cast<std::uint32_t>(value.text.size()));
        bytes_ += value.text;
    }
    const std::array<std::uint32_t, 2> head{hash, static_cast<std::uint32_t>(bytes_.size() - start)};
    std::memcpy(bytes_.data() + start, head.data(), kept_head_bytes);
}

// A counting sort of bytes_ by bucket.
void KeptRows::arrange() {
    starts_.assign(buckets_ + 3, 0);
    const char* const end = bytes_.data() + bytes_.size();
    filter_.resize(buckets_ / 4 + 1);
    for (const char* row = bytes_.data(); row < end; row += size_of_kept(row)) {
        const std::uint32_t hash = hash_of_kept(row);
        starts_[bucket_of(hash) + 2] += size_of_kept(row);
        filter_[word_of(hash)] |= bits_of(hash);
    }
    std::partial_sum(starts_.begin(), starts_.end(), starts_.begin());
    std::string arranged(bytes_.size(), '\0');
    for (const char* row = bytes_.data(); row < end; row += size_of_kept(row)) {
        std::uint64_t& place = starts_[bucket_of(hash_of_kept(row)) + 1];
        std::memcpy(arranged.data() + place, row, size_of_kept(row));
        place += size_of_kept(row);
    }
    starts_.pop_back();
    bytes_.swap(arranged);
}

Status KeptRows::fill(Scan& rows, std::size_t bytes_max, const std::function<Status()>& go_on) {
    CHECK(starts_.empty());
    // A run, its arranged copy and the buckets are in memory together.
    const std::size_t run_bytes = bytes_max / 8 * 3;
    const std::size_t buckets_max = std::max<std::size_t>(bytes_max / 8 / sizeof(std::uint64_t), 1);
    SpillFile runs(space_);
    std::vector<std::uint64_t> run_ends;
    const auto end_run = [&]() -> Status {
        buckets_ = buckets_max;
        arrange();
        TRY(runs.write(runs.size(), bytes_));
        run_ends.push_back(runs.size());
        bytes_.clear();
        return {};
    };
    std::vector<Value> key(by_.size());
    std::size_t count = 0;
    while (TRY(rows.next())) {
        if (++count % rows_between_looks == 0 && go_on) TRY(go_on());
        for (std::size_t i = 0; i < by_.size(); ++i)
            key[i] = rows.column(by_[i]);
        if (std::ranges::count(key, ValueType::null, &Value::type) > 0) continue;  // equals nothing
        append(rows, hash(key));
        if (bytes_.size() + run_bytes / 16 >= run_bytes) TRY(end_run());
        if (bytes_.size() < run_bytes / 8 || bytes_.capacity() + run_bytes / 16 >= run_bytes) continue;
        bytes_.reserve(run_bytes);  // doubling would go beyond it
    }
    if (run_ends.empty()) {
        buckets_ = std::clamp<std::size_t>(count, 1, buckets_max);
        arrange();
    } else {
        TRY(end_run());
        std::string().swap(bytes_);
        TRY(merge(runs, run_ends, go_on));
    }
    if (!ranges_.has_tests()) return {};
    return find_ranges(std::max(zone_rows_min, count / (bytes_max / 8 / ranges_.zone_bytes() + 1)), go_on);
}

Status KeptRows::find_ranges(std::size_t zone_rows, const std::function<Status()>& go_on) {
    Cursor cursor(file_.size() > 0 ? &file_ : nullptr, bytes_);
    cursor.seek(0, starts_.back());
    std::vector<Value> values(columns_);
    for (std::uint64_t at = 0, count = 0; at < starts_.back(); ++count) {
        if (count % rows_between_looks == 0 && go_on) TRY(go_on());
        if (count % zone_rows == 0) ranges_.begin_zone(at);
        const std::string_view row = TRY(cursor.next());
        (void)decode(row, values);
        ranges_.add(values);
        at += row.size();
    }
    ranges_.finish(starts_.back());
    return {};
}

Status KeptRows::merge(const SpillFile& runs, const std::vector<std::uint64_t>& ends,
                       const std::function<Status()>& go_on) {
    struct Run {
        Cursor cursor;
        std::string_view row = {};
    };
    std::deque<Run> all;
    std::vector<std::size_t> next_buckets;  // by run
    const auto advance = [&](std::size_t run) -> Status {
        const std::string_view row = all[run].row = TRY(all[run].cursor.next());
        next_buckets[run] = row.empty() ? SIZE_MAX : bucket_of(hash_of_kept(row.data()));
        return {};
    };
    next_buckets.resize(ends.size());
    for (std::size_t run = 0; run < ends.size(); ++run) {
        all.push_back({Cursor(&runs, {})});
        all.back().cursor.seek(run == 0 ? 0 : ends[run - 1], ends[run]);
        TRY(advance(run));
    }
    std::string out;
    for (std::size_t bucket = 0; bucket <= buckets_; ++bucket) {
        starts_[bucket] = file_.size() + out.size();
        for (std::size_t run = 0; run < ends.size(); ++run) {
            while (next_buckets[run] == bucket) {
                out += all[run].row;
                TRY(advance(run));
                if (out.size() < SpillSpace::extent_bytes) continue;
                if (go_on) TRY(go_on());
                TRY(file_.write(file_.size(), out));
                out.clear();
            }
        }
    }
    starts_.back() = file_.size() + out.size();
    return file_.write(file_.size(), out);
}

KeptRows::Found::Found(std::shared_ptr<const KeptRows> rows)
    : rows_(std::move(rows)),
      cursor_(rows_->file_.size() > 0 ? &rows_->file_ : nullptr, rows_->bytes_),
      values_(rows_->columns_) {}

void KeptRows::Found::find(const std::vector<Value>& values, const std::vector<Value>& compared) {
    hash_ = rows_->hash(values);
    // SQLite may use the memory of its values again before the last row is read.
    compared_ = compared;
    compared_texts_.resize(compared.size());
    for (std::size_t i = 0; i < compared.size(); ++i)
        compared_[i].text = compared_texts_[i].assign(compared[i].text);
    ValueRanges::prepare(compared_);
    if (hash_ != wild_hash && (bits_of(hash_) & ~rows_->filter_[rows_->word_of(hash_)]) != 0) return seek(0, 0);
    const std::size_t bucket = rows_->bucket_of(hash_);
    seek(rows_->starts_[bucket], hash_ == wild_hash ? rows_->starts_.back() : rows_->starts_[bucket + 1]);
}

void KeptRows::Found::seek(std::uint64_t from, std::uint64_t to) {
    if (!rows_->ranges_.has_tests()) return cursor_.seek(from, to);
    cursor_.seek(0, 0);
    rows_->ranges_.find({from, to}, compared_, later_);
}

// The rows of the hash, and then those that may equal anything.
Result<bool> KeptRows::Found::next() {
    while (true) {
        const std::string_view row = TRY(cursor_.next());
        if (!row.empty()) {
            if (hash_ != wild_hash && hash_of_kept(row.data()) != hash_) continue;
            row_id_ = rows_->decode(row, values_);
            if (compared_.empty() || rows_->ranges_.may_pass(values_, compared_)) return true;
        } else if (!later_.empty()) {
            cursor_.seek(later_.back().first, later_.back().second);
            later_.pop_back();
        } else if (hash_ == wild_hash || rows_->starts_[1] == 0) {
            return false;
        } else {
            hash_ = wild_hash;
            seek(0, rows_->starts_[1]);
        }
    }
}

}  // namespace weir::store::detail
