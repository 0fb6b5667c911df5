#include "stream/detail/group_key.h"

#include "base/check.h"
#include "store/native_functions.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/key_plan.h"
#include "stream/row_key.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace weir::stream::detail {

namespace {

using beu16 = WireInt<std::uint16_t, std::endian::big>;

constexpr int residual_bias = 32768;  // an integer differs from the nearest double by at most 512

std::uint64_t load(std::string_view bytes) {
    beu64 wire;
    std::memcpy(&wire, bytes.data(), sizeof wire);
    return wire;
}

// Returns the size of the part that a sound key begins with.
std::size_t first_part_bytes(std::string_view key) {
    const auto tag = static_cast<KeyTag>(key.front());
    if (tag == KeyTag::text || tag == KeyTag::blob) return key.find(std::string_view("\0\0", 2)) + 2;
    return tag == KeyTag::null ? 1 : tag == KeyTag::number ? 12 : 9;
}

// Returns a number as its shortest text, and such a text as its number. Empty: the value has no other spelling.
std::string other_spelling(const store::Value& member) {
    std::string part;
    std::array<char, 32> digits{};
    store::Value text = member;
    if (member.is_number()) {
        char *const begin = digits.data(), *const end = begin + digits.size();
        const std::to_chars_result written = member.type == store::ValueType::integer
                                                 ? std::to_chars(begin, end, member.integer)
                                                 : std::to_chars(begin, end, member.real, std::chars_format::fixed);
        if (written.ec != std::errc()) return part;
        text = store::Value::of(std::string_view(begin, written.ptr));
    }
    if (const store::Value number = store::group_key_of(text); number.is_number())
        append_key_value(part, member.is_number() ? text : number);
    return part;
}

}  // namespace

void KeyWriter::add_value(const store::Value& value) {
    if (value.type == store::ValueType::null) return add_null();
    if (value.type == store::ValueType::text) return add_escaped(KeyTag::text, value.text);
    if (value.type == store::ValueType::blob) return add_escaped(KeyTag::blob, value.text);
    const bool is_real = value.type == store::ValueType::real;
    const double nearest = is_real ? value.real : static_cast<double>(value.integer);
    const auto residual = is_real ? 0 : static_cast<int>(int128{value.integer} - static_cast<int128>(nearest));
    tag(KeyTag::number, 12);
    store(size_ - 11, ordered_bits(nearest));
    const beu16 wire(static_cast<std::uint16_t>(residual + residual_bias));
    std::memcpy(bytes_.data() + size_ - 3, &wire, sizeof wire);
    bytes_[size_ - 1] = is_real ? 1 : 0;
}

void KeyWriter::add_escaped(KeyTag kind, std::string_view text) {
    tag(kind, 1);
    if (text.size() > long_text_bytes) {
        const auto zeros = static_cast<std::size_t>(std::ranges::count(text, '\0'));
        bytes_.resize(std::max(bytes_.size(), size_ + text.size() + zeros + 2));
    } else if (size_ + 2 * text.size() + 2 > bytes_.size()) {
        bytes_.resize(2 * (size_ + 2 * text.size() + 2));
    }
    char* out = bytes_.data() + size_;
    const char* const begin = out;
    while (true) {
        // Zeros are rare: copy up to the next.
        const std::size_t zero = text.find('\0');
        const std::size_t run = zero == std::string_view::npos ? text.size() : zero;
        if (run > 0) std::memcpy(out, text.data(), run);
        out += run;
        if (zero == std::string_view::npos) break;
        *out++ = '\0';
        *out++ = '\xff';
        text.remove_prefix(run + 1);
    }
    *out++ = '\0';
    *out++ = '\0';
    size_ += static_cast<std::size_t>(out - begin);
}

std::int64_t key_window_start(std::string_view key) {
    CHECK(key.size() >= window_bytes);
    return static_cast<std::int64_t>(load(key) ^ (std::uint64_t{1} << 63));
}

void KeyPlan::read(std::string_view key, std::vector<store::Value>& row) {
    CHECK(row_key_values(key, values_, texts_));
    CHECK(values_.size() == parts_.size());
    const std::int64_t start = key_window_start(key);
    std::size_t next = 0;
    for (const GroupTerm::Kind kind : kinds_) {
        if (kind == GroupTerm::Kind::input)
            row.push_back(values_[next++]);
        else
            row.push_back(store::Value::of(kind == GroupTerm::Kind::window_start ? start : windows_.end_ms(start)));
    }
}

}  // namespace weir::stream::detail

namespace weir::stream {

std::optional<std::int64_t> row_window_start(std::string_view encoded_key) {
    if (encoded_key.size() < detail::window_bytes) return std::nullopt;
    return detail::key_window_start(encoded_key);
}

bool row_key_values(std::string_view key, std::vector<store::Value>& values, std::vector<std::string>& scratch) {
    using namespace detail;
    values.clear();
    scratch.clear();
    if (key.size() < window_bytes) return false;
    scratch.reserve(key.size() - window_bytes);  // at most one value a byte: nothing below moves
    key.remove_prefix(window_bytes);
    while (!key.empty()) {
        const auto tag = static_cast<KeyTag>(key.front());
        key.remove_prefix(1);
        switch (tag) {
            case KeyTag::null:
                values.push_back(store::Value::null());
                break;
            case KeyTag::whole:
            case KeyTag::real: {
                if (key.size() < 8) return false;
                const std::uint64_t bits = load(key);
                values.push_back(tag == KeyTag::real
                                     ? store::Value::of(from_ordered_bits(bits))
                                     : store::Value::of(static_cast<std::int64_t>(bits ^ (std::uint64_t{1} << 63))));
                key.remove_prefix(8);
                break;
            }
            case KeyTag::number: {
                if (key.size() < 11) return false;
                const double nearest = from_ordered_bits(load(key));
                beu16 wire;
                std::memcpy(&wire, key.data() + 8, sizeof wire);
                if (key[10] != 0) {
                    values.push_back(store::Value::of(nearest));
                } else {
                    if (!(nearest >= -9.3e18 && nearest <= 9.3e18)) return false;
                    const int residual = static_cast<int>(static_cast<std::uint16_t>(wire)) - residual_bias;
                    values.push_back(
                        store::Value::of(static_cast<std::int64_t>(static_cast<int128>(nearest) + residual)));
                }
                key.remove_prefix(11);
                break;
            }
            case KeyTag::text:
            case KeyTag::blob: {
                // Up to 00 00; 00 FF in between stands for 00.
                std::size_t end = 0;
                bool escaped = false;
                while (true) {
                    end = key.find('\0', end);
                    if (end == std::string_view::npos || end + 1 >= key.size()) return false;
                    if (key[end + 1] == '\0') break;
                    if (key[end + 1] != '\xff') return false;
                    escaped = true;
                    end += 2;
                }
                std::string_view text = key.substr(0, end);
                if (escaped) {
                    std::string& plain = scratch.emplace_back();
                    for (std::size_t i = 0; i < text.size(); ++i) {
                        plain.push_back(text[i]);
                        if (text[i] == '\0') ++i;  // the FF behind it
                    }
                    text = plain;
                }
                values.push_back(tag == KeyTag::text ? store::Value::of(text) : store::Value::of_blob(text));
                key.remove_prefix(end + 2);
                break;
            }
            default:
                return false;
        }
    }
    return true;
}

void append_key_value(std::string& key, const store::Value& value) {
    thread_local detail::KeyWriter writer;  // a new one would allocate for each value
    writer.begin(0);
    writer.add_value(value);
    key += writer.key().substr(detail::window_bytes);
}

std::vector<std::string> key_spellings(std::string_view key, const std::vector<std::size_t>& members) {
    constexpr std::size_t spellings_max = 64;
    const std::string whole = row_key_from(0).append(key);
    thread_local std::vector<store::Value> values;
    thread_local std::vector<std::string> scratch;
    CHECK(row_key_values(whole, values, scratch));
    std::vector<std::string> all(1);
    for (std::size_t part = 0; part < values.size(); ++part) {
        std::string_view own = key.substr(0, detail::first_part_bytes(key));
        key.remove_prefix(own.size());
        const std::string other = std::ranges::binary_search(members, part) ? detail::other_spelling(values[part]) : "";
        const std::size_t count = all.size();
        if (!other.empty() && count == spellings_max && !values[part].is_number()) own = other;
        for (std::size_t i = 0; i < count; ++i) {
            if (!other.empty() && count < spellings_max) all.push_back(all[i] + other);
            all[i] += own;
        }
    }
    return all;
}

Result<std::string> known_spelling(std::string key, const std::vector<std::size_t>& members,
                                   const std::function<Result<bool>(const std::string& key)>& has_group) {
    if (members.empty()) return key;
    std::vector<std::string> all = key_spellings(key, members);
    for (std::size_t i = 0; all.size() > 1 && i < all.size(); ++i)
        if (TRY(has_group(all[i]))) return std::move(all[i]);
    return std::move(all[0]);
}

std::string row_key_from(std::int64_t window_start_ms) {
    detail::KeyWriter key;
    key.begin(window_start_ms);
    return std::string(key.key());
}

}  // namespace weir::stream
