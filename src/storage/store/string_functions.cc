// The text functions of PostgreSQL that SQLite lacks, and lower() and upper() for all of Unicode (SEMANTICS 3
// and 4). Positions and lengths count characters.
#include "base/utf8.h"
#include "store/detail/characters.h"
#include "store/detail/function_table.h"
#include "store/detail/pattern.h"
#include "store/flow_format.h"
#include "store/native_calls.h"
#include "store/native_functions.h"

#include <algorithm>
#include <string>
#include <utility>

namespace weir::store::detail {
namespace {

constexpr std::int64_t padded_characters_max = 4'096;  // in a flow before since::long_patterns

// The bytes of the first `count` characters.
std::size_t front_bytes(std::string_view text, std::int64_t count) {
    std::size_t at = 0;
    while (at < text.size() && (continues(text[at]) || count-- > 0))
        ++at;
    return at;
}

// Bytes that are not UTF-8 stay as they are.
template <class Change>
void write_changed(std::string_view text, Change change, std::string& out) {
    out.clear();
    out.reserve(text.size());
    for (const char *at = text.data(), *const end = at + text.size(); at < end;) {
        const char* const from = at;
        const bool is_stray = continues(*at);
        const char32_t c = read_character(at, end), changed = is_stray ? c : change(c);
        if (changed != c)
            append_code_point(out, changed);
        else if (at == from + 1)
            out += *from;
        else
            out.append(from, at);
    }
}

template <class Change>
void give_changed(sqlite3_context* context, int count, sqlite3_value** arguments, Change change) {
    if (has_null(count, arguments)) return;
    std::string out;
    write_changed(argument_text(arguments[0]), change, out);
    give_string(context, out);
}

template <char32_t (*change)(char32_t)>
void change_case(sqlite3_context* context, int count, sqlite3_value** arguments) {
    give_changed(context, count, arguments, change);
}

// concat(a, ...) and concat_ws(separator, a, ...) leave NULLs out.
template <bool has_separator>
void concatenate(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_separator && (count == 0 || has_null(1, arguments))) return;
    const std::size_t bytes_max = made_bytes_limit(context);
    std::string out;
    bool is_first = true;
    for (int i = has_separator ? 1 : 0; i < count; ++i) {
        if (has_null(1, arguments + i)) continue;
        if (has_separator && !is_first) out += argument_text(arguments[0]);
        out += argument_text(arguments[i]);
        is_first = false;
        if (out.size() > bytes_max) return sqlite3_result_error_toobig(context);
    }
    give_string(context, out);
}

// left(text, n) and right(text, n). A negative n says how many characters to leave out at the other end.
template <bool is_left>
void text_end(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view text = argument_text(arguments[0]);
    const std::int64_t all = length_of(text),
                       n = std::clamp<std::int64_t>(sqlite3_value_int64(arguments[1]), -all, all);
    const std::int64_t kept = n < 0 ? all + n : n;
    give_string(context,
                is_left ? text.substr(0, front_bytes(text, kept)) : text.substr(front_bytes(text, all - kept)));
}

template <bool is_left>
void pad_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::int64_t length = std::max<std::int64_t>(sqlite3_value_int64(arguments[1]), 0);
    if (length > padded_characters_max && !FlowFormatScope::allows_long_patterns())
        return fail_with(context, "lpad() and rpad() make at most 4096 characters");
    std::string_view text = argument_text(arguments[0]);
    text = text.substr(0, front_bytes(text, length));
    const std::string_view fill = count == 3 ? argument_text(arguments[2]) : " ";
    const std::int64_t step = length_of(fill);
    std::string padding;
    const std::size_t bytes_max = made_bytes_limit(context);
    for (std::int64_t missing = length - length_of(text); missing > 0 && step > 0; missing -= step) {
        if (padding.size() + static_cast<std::size_t>(missing) > bytes_max) return sqlite3_result_error_toobig(context);
        padding += fill.substr(0, front_bytes(fill, missing));
    }
    give_string(context, is_left ? concat(padding, text) : concat(text, padding));
}

// split_part(text, separator, n): from 1, or from the end if n is negative; '' where there is no such part.
void split_part(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view text = argument_text(arguments[0]), separator = argument_text(arguments[1]);
    const auto part_end = [&](std::size_t from) {
        return separator.empty() ? text.size() : std::min(place_of(separator, text, from), text.size());
    };
    std::int64_t n = sqlite3_value_int64(arguments[2]);
    if (n == 0) return fail_with(context, "split_part() counts parts from 1");
    if (n < 0) {
        n += 2;
        for (std::size_t end = part_end(0); end < text.size(); end = part_end(end + separator.size()))
            ++n;
    }
    std::size_t begin = 0, end = part_end(0);
    for (; n > 1 && end < text.size(); --n) {
        begin = end + separator.size();
        end = part_end(begin);
    }
    give_string(context, n == 1 ? text.substr(begin, end - begin) : "");
}

template <bool is_start>
void has_end(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view text = argument_text(arguments[0]), part = argument_text(arguments[1]);
    sqlite3_result_int(context, (is_start ? text.starts_with(part) : text.ends_with(part)) ? 1 : 0);
}

void reverse_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string_view text = argument_text(arguments[0]);
    std::string out;
    while (!text.empty()) {
        const std::size_t begin = last_character(text);
        out += text.substr(begin);
        text = text.substr(0, begin);
    }
    give_string(context, out);
}

void repeat_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view text = argument_text(arguments[0]);
    const auto times = static_cast<std::size_t>(std::max<std::int64_t>(sqlite3_value_int64(arguments[1]), 0));
    if (text.empty() || times == 0) return give_string(context, "");
    if (times > made_bytes_limit(context) / text.size()) return sqlite3_result_error_toobig(context);
    const std::size_t bytes = times * text.size();
    std::string out(text);
    out.reserve(bytes);
    while (out.size() < bytes)
        out.append(out, 0, bytes - out.size());
    give_string(context, out);
}

void character_of_code(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::int64_t code = sqlite3_value_int64(arguments[0]);
    if (code < 1 || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
        return fail_with(context, concat("chr() takes a code point of Unicode, and ", code, " is not one"));
    std::string out;
    append_code_point(out, static_cast<char32_t>(code));
    give_string(context, out);
}

// Beyond ASCII, all but the blocks of punctuation and symbols.
bool is_in_word(char32_t c) {
    if (c < 0x80) return lower_case(c) != upper_case(c) || (c >= '0' && c <= '9');
    return c >= 0xc0 && c != 0xd7 && c != 0xf7 && (c < 0x2000 || c > 0x2bff) && (c < 0x3000 || c > 0x3020) &&
           (c < 0x1f000 || c > 0x1faff);
}

void capitalise_words(sqlite3_context* context, int count, sqlite3_value** arguments) {
    bool is_within = false;
    give_changed(context, count, arguments, [&is_within](char32_t c) {
        return std::exchange(is_within, is_in_word(c)) ? lower_case(c) : upper_case(c);
    });
}

}  // namespace

NativeCall native_change_of_case(bool to_upper) {
    const auto compute = [to_upper](const Value& value, std::string& scratch) -> std::optional<Value> {
        if (value.type != ValueType::text) return std::nullopt;
        write_changed(value.text, to_upper ? upper_case : lower_case, scratch);
        return Value::of(scratch);
    };
    return {compute, true};
}

Status register_later_string_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"chr", 1, character_of_code}, {"initcap", 1, capitalise_words}, {"repeat", 2, repeat_text}};
    return register_scalars(db, functions);
}

Status register_string_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"concat", -1, concatenate<false>}, {"concat_ws", -1, concatenate<true>},
        {"ends_with", 2, has_end<false>},   {"lower", 1, change_case<lower_case>},
        {"lpad", 2, pad_text<true>},        {"lpad", 3, pad_text<true>},
        {"reverse", 1, reverse_text},       {"rpad", 2, pad_text<false>},
        {"rpad", 3, pad_text<false>},       {"split_part", 3, split_part},
        {"starts_with", 2, has_end<true>},  {"upper", 1, change_case<upper_case>},
        {"weir_left", 2, text_end<true>},   {"weir_right", 2, text_end<false>},
    };
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
