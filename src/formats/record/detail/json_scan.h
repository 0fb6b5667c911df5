// A walk over one JSON value, strict to the last byte, that notes where the wanted values are.
//
// Why not simdjson On-Demand: it does not look into what it skips, and an event is malformed if any of its bytes are.
// So every byte has to be walked by our own code anyway; doing only that, with 16 bytes of a string at a time, costs
// less than finding the structure first and walking it afterwards. Positions come exact, and no index of the input is
// kept. A walk does not check UTF-8 (the decoder checks a whole body at once).
//
// Events mostly have the same keys in the same order. So a scanner remembers which key followed each key, and first
// compares the input with that one. This saves the search for the key's end and its look-up, and changes no result.
//
// The input needs 16 readable bytes behind it. Iterative: nesting costs a frame of a fixed array.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#if defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#include "base/limits.h"
#include "record/detail/json_plan.h"
#include "record/json_look_up.h"

namespace weir::record::detail {

enum class Kind : std::uint8_t { absent, null, text, integer, real, yes, no, object, array };

// Where a wanted value stands. For text the bytes between the quotes, else the token.
struct Token {
    std::uint64_t serial = 0;  // of the walk that found it; another: not in this event
    const char* begin = nullptr;
    std::uint32_t size = 0;
    Kind kind = Kind::absent;
    bool escaped = false;  // text with a backslash in it
    // The value as it was sent, quotes included.
    std::string_view raw() const {
        return kind == Kind::text ? std::string_view(begin - 1, size + std::size_t{2}) : std::string_view(begin, size);
    }
};

// The token must not be absent.
inline JsonPiece piece_of(const Token& token) {
    using enum JsonPiece::Kind;
    // In the order of Kind.
    static constexpr JsonPiece::Kind kinds[] = {absent, null, text, integer, real, yes, no, object, array};
    static_assert(std::size(kinds) == static_cast<std::size_t>(Kind::array) + 1);
    return {kinds[static_cast<std::size_t>(token.kind)], token.raw()};
}

// A member that the plan lacks, of an object that it has.
struct UnknownMember {
    std::uint32_t parent = 0;
    std::string_view key;  // with its escapes
};

enum class Fault : std::uint8_t {
    none,
    value_expected,
    key_expected,
    colon_expected,
    comma_or_brace_expected,
    comma_or_bracket_expected,
    bad_literal,
    bad_number,
    control_character,
    bad_escape,
    lone_surrogate,
    unclosed_string,
    text_behind,
    bad_utf8,
    too_deep,
};

inline bool is_space(char c) {
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

[[gnu::always_inline]] inline const char* skip_space(const char* at, const char* end) {
    if (at<end&& * at> ' ') return at;  // the common case
    while (at < end && is_space(*at))
        ++at;
    return at;
}

// Appends the text of a string token's inside. Each escape must be complete; half of a surrogate pair is allowed.
void unescape(std::string_view inside, std::string& out);

class Scanner {
  public:
    Scanner() = default;  // use() must come first
    explicit Scanner(const Schema& schema) { use(schema); }

    // Forgets the last event and looks for the columns' places from now on. `want`: see Plan::build().
    void use(const Schema& schema, const std::vector<bool>& want = {}) {
        plan_.build(schema, want);
        tokens_.assign(plan_.node_count(), Token{});
        serial_ = 0;
        known_keys_.clear();
    }
    const Plan& plan() const { return plan_; }
    // From now on each walk appends to `list`, which outlives the scanner's walks.
    void list_unknown_members(std::vector<UnknownMember>& list) {
        unknown_ = &list;
        known_keys_.clear();
    }

    // Walks the value that begins after white space at `at`; returns the byte behind it, or null (fault(), fault_at()).
    // `stop_early`: returns as soon as all places are found, wherever it is then.
    template <bool stop_early>
    const char* walk(const char* at, const char* end);

    // Whether `text` is one value and nothing else. If not, fault() is the first in its bytes.
    // `utf8_checked`: true leaves the check of UTF-8 to the caller.
    bool walk_whole(std::string_view text, bool utf8_checked);

    void forget() { ++serial_; }  // the last event: all places are absent

    // The value of a place in the last event that was walked.
    const Token& token(std::uint32_t node) const {
        const Token& t = tokens_[node];
        return t.serial == serial_ ? t : nothing;
    }
    // The value at the first of the column's paths that has one. If none has, it is null where any of them is.
    const Token& token(const PlannedColumn& column) const {
        return first_value(token(column.node), column.further_nodes);
    }
    const Token& first_value(const std::vector<std::uint32_t>& nodes) const { return first_value(nothing, nodes); }
    Fault fault() const { return fault_; }
    const char* fault_at() const { return fault_at_; }

  private:
    static constexpr Token nothing{};

    const Token& first_value(const Token& first, const std::vector<std::uint32_t>& further) const {
        const Token* found = &first;
        for (const std::uint32_t node : further) {
            if (found->kind != Kind::absent && found->kind != Kind::null) break;
            if (token(node).kind != Kind::absent) found = &token(node);
        }
        return *found;
    }

    struct Frame {
        const char* begin;
        std::uint32_t node;
        std::int32_t index;  // of the element, in an array
        bool object;
    };

    // A key that was valid, and what it meant.
    struct KnownKey {
        std::array<char, 32> text = {};  // from its opening quote to its colon
        std::uint32_t size = 0;
        std::uint32_t parent = UINT32_MAX;  // no node has this number, so an empty slot matches nothing
        std::uint32_t node = 0;
        std::uint32_t next = 0;  // the slot of the key that follows it

        bool stands_at(const char* at, const char* end) const;
    };
    static constexpr int known_key_bits = 7;
    static constexpr std::uint64_t learns_after_walks = 16;  // many scanners walk only one event
    static constexpr int misses_max =
        2;  // then the rest of the event is not compared: its keys may have no fixed order

    std::uint32_t learn_key(std::uint32_t slot, std::uint32_t parent, std::string_view text, std::uint32_t node);
    const char* fail(Fault fault, const char* at) {
        fault_ = fault;
        fault_at_ = at;
        return nullptr;
    }
    const char* close_quote(const char* at, const char* end, bool& escaped);
    const char* skip_escape(const char* at, const char* end);
    const char* skip_number(const char* at, const char* end, Kind& kind);
    void check_utf8(std::string_view text);
    std::uint32_t member(std::uint32_t node, const char* key, const char* key_end, bool escaped);
    std::string_view unescaped_key(std::string_view written);
    void note_unknown(std::uint32_t parent, std::string_view written);
    // Takes a place once: the first of duplicate keys is the one that is read.
    std::uint32_t claim(std::uint32_t node) {
        Token& t = tokens_[node];
        if (t.serial == serial_) return 0;
        t.serial = serial_;
        t.kind = Kind::absent;
        return node;
    }
    void note(std::uint32_t node, Kind kind, const char* begin, const char* value_end, bool escaped = false) {
        Token& t = tokens_[node];
        t.begin = begin;
        t.size = static_cast<std::uint32_t>(value_end - begin);
        t.kind = kind;
        t.escaped = escaped;
    }

    Plan plan_;
    std::vector<Token> tokens_;  // by node
    std::uint64_t serial_ = 0;
    Fault fault_ = Fault::none;
    const char* fault_at_ = nullptr;
    std::string key_;  // a key without its escapes
    std::vector<UnknownMember>* unknown_ = nullptr;
    std::vector<KnownKey> known_keys_;  // empty: it does not learn. Slot 0 has an event's first key
};

// Bit i: byte i cannot simply be passed over inside a string (quote, backslash, control character).
inline unsigned special_bytes(const char* at) {
#if defined(__SSE2__)
    const __m128i bytes = _mm_loadu_si128(reinterpret_cast<const __m128i*>(at));
    const __m128i last_control = _mm_set1_epi8(0x1f);
    const __m128i control = _mm_cmpeq_epi8(_mm_max_epu8(bytes, last_control), last_control);
    const __m128i quote = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('"'));
    const __m128i backslash = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'));
    return static_cast<unsigned>(_mm_movemask_epi8(_mm_or_si128(control, _mm_or_si128(quote, backslash))));
#elif defined(__aarch64__)
    const uint8x16_t bytes = vld1q_u8(reinterpret_cast<const std::uint8_t*>(at));
    const uint8x16_t control = vcltq_u8(bytes, vdupq_n_u8(0x20));
    const uint8x16_t quote = vceqq_u8(bytes, vdupq_n_u8('"'));
    const uint8x16_t backslash = vceqq_u8(bytes, vdupq_n_u8('\\'));
    // NEON has no movemask: each byte keeps only its own bit, and each half is summed.
    const uint8x16_t own_bit = vreinterpretq_u8_u64(vdupq_n_u64(0x8040201008040201));
    const uint8x16_t bits = vandq_u8(vorrq_u8(control, vorrq_u8(quote, backslash)), own_bit);
    return unsigned{vaddv_u8(vget_low_u8(bits))} | unsigned{vaddv_u8(vget_high_u8(bits))} << 8;
#else
    unsigned mask = 0;
    for (unsigned i = 0; i < 16; ++i) {
        const unsigned char c = static_cast<unsigned char>(at[i]);
        mask |= static_cast<unsigned>(c < 0x20 || c == '"' || c == '\\') << i;
    }
    return mask;
#endif
}

// From the byte behind the opening quote to the closing one.
[[gnu::always_inline]] inline const char* Scanner::close_quote(const char* at, const char* end, bool& escaped) {
    escaped = false;
    for (;;) {
        const unsigned mask = special_bytes(at);
        if (mask == 0) {
            at += 16;
            if (at >= end) return fail(Fault::unclosed_string, end);
            continue;
        }
        at += std::countr_zero(mask);
        if (at >= end) return fail(Fault::unclosed_string, end);
        if (*at == '"') return at;
        if (*at != '\\') return fail(Fault::control_character, at);
        escaped = true;
        at = skip_escape(at, end);
        if (at == nullptr) return nullptr;
    }
}

[[gnu::always_inline]] inline const char* Scanner::skip_number(const char* at, const char* end, Kind& kind) {
    const auto digit = [end](const char* p) { return p < end && static_cast<unsigned char>(*p - '0') <= 9; };
    const char* p = at;
    const auto skip_digits = [&p, digit] {
        do {
            ++p;
        } while (digit(p));
    };
    kind = Kind::integer;
    if (*p == '-') ++p;
    if (!digit(p)) return fail(Fault::bad_number, p);
    if (*p == '0')
        ++p;
    else
        skip_digits();
    if (p < end && *p == '.') {
        kind = Kind::real;
        if (!digit(++p)) return fail(Fault::bad_number, p);
        skip_digits();
    }
    if (p < end && (*p == 'e' || *p == 'E')) {
        kind = Kind::real;
        ++p;
        if (p < end && (*p == '+' || *p == '-')) ++p;
        if (!digit(p)) return fail(Fault::bad_number, p);
        skip_digits();
    }
    return p;
}

[[gnu::always_inline]] inline bool Scanner::KnownKey::stands_at(const char* at, const char* end) const {
    static constexpr std::array<std::uint8_t, 64> ones_then_zeros = [] {
        std::array<std::uint8_t, 64> bytes{};
        std::fill_n(bytes.begin(), 32, 0xff);
        return bytes;
    }();
    const auto difference = [ this, at ](std::size_t from) __attribute__((always_inline)) {
        std::uint64_t theirs, ours, mask;
        std::memcpy(&theirs, at + from, 8);
        std::memcpy(&ours, text.data() + from, 8);
        std::memcpy(&mask, ones_then_zeros.data() + 32 - size + from, 8);
        return (theirs ^ ours) & mask;
    };
    return size <= end - at && (difference(0) | difference(8)) == 0 &&
           (size <= 16 || (difference(16) | difference(24)) == 0);
}

// Returns the slot of the key after this one.
inline std::uint32_t Scanner::learn_key(std::uint32_t slot, std::uint32_t parent, std::string_view text,
                                        std::uint32_t node) {
    const std::uint64_t tail = text.size() > 8 ? key_head(text.data() + text.size() - 8, 8) >> 7 : 0;
    const std::uint64_t mixed = (key_head(text.data(), text.size()) + tail + parent) * 0x9E3779B97F4A7C15ull;
    const std::uint32_t next = 1 + static_cast<std::uint32_t>(mixed >> (64 - known_key_bits));
    KnownKey& known = known_keys_[slot];
    if (text.size() > known.text.size()) return next;
    std::memcpy(known.text.data(), text.data(), 16);
    if (text.size() > 16) std::memcpy(known.text.data() + 16, text.data() + 16, 16);
    known.size = static_cast<std::uint32_t>(text.size());
    known.parent = parent;
    known.node = node;
    return known.next = next;
}

// Returns 0 if nothing is wanted there.
[[gnu::always_inline]] inline std::uint32_t Scanner::member(std::uint32_t node, const char* key, const char* key_end,
                                                            bool escaped) {
    const std::string_view written(key, key_end);
    const std::string_view name = escaped ? unescaped_key(written) : written;
    const std::uint32_t found = plan_.member(node, name.data(), name.size());
    if (found == 0 && unknown_ != nullptr) [[unlikely]]
        note_unknown(node, written);
    return found;
}

template <bool stop_early>
const char* Scanner::walk(const char* at, const char* end) {
    std::array<Frame, limits::json_depth_max> frames;  // what is above `depth` is never read
    std::size_t depth = 0;
    std::uint32_t node = 1;  // of the value at hand
    std::uint32_t missing = plan_.places();
    bool escaped = false;
    Kind kind = Kind::absent;
    ++serial_;
    fault_ = Fault::none;
    claim(node);
    if (known_keys_.empty() && serial_ > learns_after_walks && unknown_ == nullptr) [[unlikely]]
        known_keys_.resize(1 + (1 << known_key_bits));
    const KnownKey* known_keys = known_keys_.empty() ? nullptr : known_keys_.data();
    std::uint32_t slot = 0;  // of the key that is expected next
    int misses = 0;          // in a row

value:
    at = skip_space(at, end);
    if (at == end) return fail(Fault::value_expected, at);
    switch (*at) {
        case '"': {
            const char* close = close_quote(at + 1, end, escaped);
            if (close == nullptr) return nullptr;
            if (node != 0) note(node, Kind::text, at + 1, close, escaped);
            at = close + 1;
            break;
        }
        case '{':
        case '[': {
            if (depth == limits::json_depth_max) return fail(Fault::too_deep, at);
            Frame& frame = frames[depth++];
            frame = Frame{at, node, 0, *at == '{'};
            at = skip_space(at + 1, end);
            if (frame.object) {
                if (at < end && *at == '}') goto close;
                goto key;
            }
            if (at < end && *at == ']') goto close;
            node = node == 0 ? 0 : plan_.element(node, 0);
            if (node != 0) node = claim(node);
            goto value;
        }
        case 't':
            if (end - at < 4 || std::memcmp(at, "true", 4) != 0) return fail(Fault::bad_literal, at);
            if (node != 0) note(node, Kind::yes, at, at + 4);
            at += 4;
            break;
        case 'f':
            if (end - at < 5 || std::memcmp(at, "false", 5) != 0) return fail(Fault::bad_literal, at);
            if (node != 0) note(node, Kind::no, at, at + 5);
            at += 5;
            break;
        case 'n':
            if (end - at < 4 || std::memcmp(at, "null", 4) != 0) return fail(Fault::bad_literal, at);
            if (node != 0) note(node, Kind::null, at, at + 4);
            at += 4;
            break;
        // clang-format off
        case '-': case '0': case '1': case '2': case '3': case '4': case '5': case '6': case '7': case '8': case '9': {
            // clang-format on
            const char* behind = skip_number(at, end, kind);
            if (behind == nullptr) return nullptr;
            if (node != 0) note(node, kind, at, behind);
            at = behind;
            break;
        }
        default:
            return fail(Fault::value_expected, at);
    }

value_done:
    if (stop_early && node != 0 && plan_.is_place(node) && --missing == 0) return at;
    if (depth == 0) return at;
    at = skip_space(at, end);
    {
        Frame& frame = frames[depth - 1];
        const char c = at < end ? *at : '\0';
        if (c == ',') {
            at = skip_space(at + 1, end);
            if (frame.object) goto key;
            node = 0;
            if (frame.node != 0) {
                frame.index += frame.index < INT32_MAX ? 1 : 0;
                node = plan_.element(frame.node, frame.index);
                if (node != 0) node = claim(node);
            }
            goto value;
        }
        if (c == (frame.object ? '}' : ']')) goto close;
        return fail(frame.object ? Fault::comma_or_brace_expected : Fault::comma_or_bracket_expected, at);
    }

key:
    if (known_keys != nullptr) {
        const KnownKey& known = known_keys[slot];
        if (known.parent == frames[depth - 1].node && known.stands_at(at, end)) {
            node = known.node == 0 ? 0 : claim(known.node);
            at += known.size;
            slot = known.next;
            misses = 0;
            goto value;
        }
        if (++misses > misses_max) known_keys = nullptr;
    }
    if (at == end || *at != '"') return fail(Fault::key_expected, at);
    {
        const char* begin = at + 1;
        const char* close = close_quote(begin, end, escaped);
        if (close == nullptr) return nullptr;
        const std::uint32_t parent = frames[depth - 1].node;
        node = parent == 0 ? 0 : member(parent, begin, close, escaped);
        at = close + 1;
        if (at == end || *at != ':') {
            at = skip_space(at, end);
            if (at == end || *at != ':') return fail(Fault::colon_expected, at);
        }
        ++at;
        if (known_keys != nullptr) slot = learn_key(slot, parent, {begin - 1, at}, node);
        if (node != 0) node = claim(node);
        goto value;
    }

close :  // at the closing bracket
{
    const Frame& frame = frames[--depth];
    ++at;
    node = frame.node;
    if (node != 0) note(node, frame.object ? Kind::object : Kind::array, frame.begin, at);
    goto value_done;
}
}

inline bool Scanner::walk_whole(std::string_view text, bool utf8_checked) {
    const char* const end = text.data() + text.size();
    const char* behind = walk<false>(text.data(), end);
    if (behind != nullptr && (behind = skip_space(behind, end)) != end) fail(Fault::text_behind, behind);
    if (!utf8_checked) [[unlikely]]
        check_utf8(text);
    return fault_ == Fault::none;
}

}  // namespace weir::record::detail
