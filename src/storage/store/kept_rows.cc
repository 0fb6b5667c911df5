#include "store/detail/kept_rows.h"

#include "base/check.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <span>

namespace weir::store::detail {
namespace {

constexpr std::uint32_t rows_between_looks = 4'096;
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

std::uint64_t KeptRows::hash(const std::vector<Value>& values) const {
    std::string key;
    for (const Value& value : values) {
        if (!append_part(key, value)) return 0;
    }
    return record::fingerprint(key_, key).lo;
}

// Two runs of the index: the rows of a hash, and those that may equal anything.
class KeptRows::Found final : public Scan {
  public:
    Found(const KeptRows& rows, std::span<const Entry> alike, std::span<const Entry> odd)
        : rows_(rows), alike_(alike), odd_(odd), values_(rows.used_.size()) {}

    Result<bool> next() override {
        std::span<const Entry>& from = alike_.empty() ? odd_ : alike_;
        if (from.empty()) return false;
        const char* at = rows_.bytes_.data() + from.front().second;
        from = from.subspan(1);
        row_id_ = take_bytes<std::int64_t>(at);
        for (std::size_t c = 0; c < values_.size(); ++c) {
            if (!rows_.used_[c]) continue;
            Value& value = values_[c];
            value = Value::null();
            value.type = static_cast<ValueType>(*at++);
            if (value.type == ValueType::integer) value.integer = take_bytes<std::int64_t>(at);
            if (value.type == ValueType::real) value.real = take_bytes<double>(at);
            if (value.type != ValueType::text && value.type != ValueType::blob) continue;
            const auto size = take_bytes<std::size_t>(at);
            value.text = std::string_view(at, size);
            at += size;
        }
        return true;
    }
    Value column(int index) override { return values_[static_cast<std::size_t>(index)]; }
    std::int64_t row_id() override { return row_id_; }

  private:
    const KeptRows& rows_;
    std::span<const Entry> alike_, odd_;
    std::vector<Value> values_;
    std::int64_t row_id_ = 0;
};

Result<bool> KeptRows::fill(Scan& rows, std::size_t bytes_max, const std::function<Status()>& go_on) {
    CHECK(index_.empty());
    std::vector<Value> key(by_.size());
    for (std::uint32_t looked = 1; TRY(rows.next()); ++looked) {
        if (looked % rows_between_looks == 0 && go_on) TRY(go_on());
        for (std::size_t i = 0; i < by_.size(); ++i)
            key[i] = rows.column(by_[i]);
        index_.emplace_back(hash(key), bytes_.size());
        put_bytes(bytes_, rows.row_id());
        for (std::size_t c = 0; c < used_.size(); ++c) {
            if (!used_[c]) continue;
            const Value value = rows.column(static_cast<int>(c));
            bytes_ += static_cast<char>(value.type);
            if (value.type == ValueType::integer) put_bytes(bytes_, value.integer);
            if (value.type == ValueType::real) put_bytes(bytes_, value.real);
            if (value.type != ValueType::text && value.type != ValueType::blob) continue;
            put_bytes(bytes_, value.text.size());
            bytes_ += value.text;
        }
        if (bytes() <= bytes_max) continue;
        index_ = {};
        bytes_ = {};
        return false;
    }
    std::ranges::sort(index_);
    return true;
}

std::unique_ptr<Scan> KeptRows::find(const std::vector<Value>& values) const {
    const std::uint64_t wanted = hash(values);
    if (wanted == 0) return nullptr;
    const auto of = [this](std::uint64_t hash) {
        const auto from = std::ranges::lower_bound(index_, hash, {}, &Entry::first);
        const auto to = std::ranges::upper_bound(index_, hash, {}, &Entry::first);
        return std::span<const Entry>(from, to);
    };
    return std::make_unique<Found>(*this, of(wanted), of(0));
}

}  // namespace weir::store::detail
