#include "store/detail/kept_rows.h"

#include "base/check.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <deque>
#include <numeric>
#include <utility>

namespace weir::store::detail {
namespace {

constexpr std::uint32_t rows_between_looks = 4'096;
constexpr std::size_t kept_read_bytes = 32 * limits::kib;  // of a spill file at a time
constexpr std::size_t kept_head_bytes = 8;
constexpr std::int64_t digits_alone_from = 1'000'000'000'000'000'000;  // 19 digits: text may have more of them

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

// What a text is when SQLite compares it with a number.
enum class Reading : unsigned char { text, integer, other_number };

Reading read(std::string_view text, bool& is_negative, std::string_view& digits) {
    const auto is_blank = [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); };
    while (!text.empty() && is_blank(text.front()))
        text.remove_prefix(1);
    while (!text.empty() && is_blank(text.back()))
        text.remove_suffix(1);
    is_negative = !text.empty() && text.front() == '-';
    if (!text.empty() && (text.front() == '-' || text.front() == '+')) text.remove_prefix(1);
    std::size_t at = 0;
    const auto skip_digits = [&] {
        const std::size_t begin = at;
        while (at < text.size() && text[at] >= '0' && text[at] <= '9')
            ++at;
        return at - begin;
    };
    std::size_t count = skip_digits();
    if (count > 0 && at == text.size()) {
        digits = text.substr(std::min(text.find_first_not_of('0'), text.size() - 1));
        return Reading::integer;
    }
    if (at < text.size() && text[at] == '.') {
        ++at;
        count += skip_digits();
    }
    if (count == 0) return Reading::text;
    if (at < text.size() && (text[at] == 'e' || text[at] == 'E')) {
        ++at;
        if (at < text.size() && (text[at] == '-' || text[at] == '+')) ++at;
        if (skip_digits() == 0) return Reading::text;
    }
    return at == text.size() ? Reading::other_number : Reading::text;
}

// One value's part of a key. False: it may equal values of other kinds.
bool append_part(std::string& key, const Value& value) {
    const auto put_integer = [&key](std::int64_t v) {
        key += 'i';
        put_bytes(key, v);
    };
    const auto put_digits = [&key](bool is_negative, std::string_view digits) {
        key += is_negative ? '-' : '+';
        put_bytes(key, digits.size());
        key += digits;
    };
    switch (value.type) {
        case ValueType::null:
            key += 'n';  // equals nothing
            return true;
        case ValueType::integer:
            if (value.integer > -digits_alone_from && value.integer < digits_alone_from) {
                put_integer(value.integer);
            } else {
                char digits[24];
                const char* end = std::to_chars(digits, digits + sizeof digits, value.integer).ptr;
                const bool is_negative = value.integer < 0;
                const char* begin = digits + (is_negative ? 1 : 0);
                put_digits(is_negative, std::string_view(begin, static_cast<std::size_t>(end - begin)));
            }
            return true;
        case ValueType::real:
            if (!(std::fabs(value.real) < static_cast<double>(digits_alone_from))) return false;
            if (std::floor(value.real) == value.real) {
                put_integer(static_cast<std::int64_t>(value.real));
            } else {
                key += 'r';
                put_bytes(key, value.real);
            }
            return true;
        case ValueType::text:
        case ValueType::blob: {
            bool is_negative = false;
            std::string_view digits;
            const Reading reading = read(value.text, is_negative, digits);
            if (reading == Reading::other_number) return false;
            if (reading == Reading::text) {
                key += 't';
                put_bytes(key, value.text.size());
                key += value.text;
                return true;
            }
            std::int64_t number = 0;
            const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), number);
            if (parsed.ec == std::errc() && number < digits_alone_from)
                put_integer(is_negative ? -number : number);
            else
                put_digits(is_negative, digits);
            return true;
        }
    }
    return false;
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

KeptRows::KeptRows(std::vector<int> by, const std::vector<bool>& used, record::FingerprintKey key, SpillSpace& space)
    : by_(std::move(by)), columns_(used.size()), key_(key), space_(space), file_(space) {
    for (std::size_t c = 0; c < used.size(); ++c)
        if (used[c]) used_.push_back(static_cast<int>(c));
}

std::uint32_t KeptRows::hash(const std::vector<Value>& values, std::string& scratch) const {
    scratch.clear();
    for (const Value& value : values) {
        if (!append_part(scratch, value)) return 0;
    }
    return static_cast<std::uint32_t>(record::fingerprint(key_, scratch).lo) | 1U;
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
    std::string scratch;
    std::size_t count = 0;
    while (TRY(rows.next())) {
        if (++count % rows_between_looks == 0 && go_on) TRY(go_on());
        for (std::size_t i = 0; i < by_.size(); ++i)
            key[i] = rows.column(by_[i]);
        if (std::ranges::count(key, ValueType::null, &Value::type) > 0) continue;  // equals nothing
        append(rows, hash(key, scratch));
        if (bytes_.size() + run_bytes / 16 >= run_bytes) TRY(end_run());
        if (bytes_.size() < run_bytes / 8 || bytes_.capacity() + run_bytes / 16 >= run_bytes) continue;
        bytes_.reserve(run_bytes);  // doubling would go beyond it
    }
    if (run_ends.empty()) {
        buckets_ = std::clamp<std::size_t>(count, 1, buckets_max);
        arrange();
        return {};
    }
    TRY(end_run());
    std::string().swap(bytes_);
    return merge(runs, run_ends, go_on);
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

void KeptRows::Found::find(const std::vector<Value>& values) {
    hash_ = rows_->hash(values, key_);
    if (hash_ != 0 && (bits_of(hash_) & ~rows_->filter_[rows_->word_of(hash_)]) != 0) return cursor_.seek(0, 0);
    const std::size_t bucket = rows_->bucket_of(hash_);
    cursor_.seek(rows_->starts_[bucket], hash_ == 0 ? rows_->starts_.back() : rows_->starts_[bucket + 1]);
}

// The rows of the hash, and then those that may equal anything.
Result<bool> KeptRows::Found::next() {
    std::string_view row;
    while (row.empty() || (hash_ != 0 && hash_of_kept(row.data()) != hash_)) {
        row = TRY(cursor_.next());
        if (!row.empty()) continue;
        if (hash_ == 0 || rows_->starts_[1] == 0) return false;
        hash_ = 0;
        cursor_.seek(0, rows_->starts_[1]);
    }
    const char* at = row.data() + kept_head_bytes;
    row_id_ = take_bytes<std::int64_t>(at);
    for (const int column : rows_->used_) {
        Value& value = values_[static_cast<std::size_t>(column)];
        value = Value::null();
        value.type = static_cast<ValueType>(*at++);
        if (value.type == ValueType::integer) value.integer = take_bytes<std::int64_t>(at);
        if (value.type == ValueType::real) value.real = take_bytes<double>(at);
        if (value.type != ValueType::text && value.type != ValueType::blob) continue;
        const auto size = take_bytes<std::uint32_t>(at);
        value.text = std::string_view(at, size);
        at += size;
    }
    return true;
}

}  // namespace weir::store::detail
