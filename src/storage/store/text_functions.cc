// instr, replace, trim, LIKE and GLOB as SQLite has them, in time that grows with the length of their arguments and not
// with its square. SQLite's own take minutes for two texts of a megabyte that were made for it, within one call that
// nothing can interrupt; and expressions run where others wait: CHECK at the door, WHERE in apply. But for
// SEMANTICS 1, also length, substr, LIKE and GLOB of a text go on behind its zero bytes.
#include "base/semantics_rules.h"
#include "store/detail/characters.h"
#include "store/detail/function_table.h"
#include "store/detail/pattern.h"
#include "store/native_functions.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store::detail {
namespace {

// SQLite ends patterns, escapes and what to trim at their first zero byte; so do we.
std::string_view before_nul(std::string_view text) {
    return text.substr(0, text.find('\0'));
}

// Its characters, each once, in order.
std::vector<std::string_view> characters_of(std::string_view text) {
    std::vector<std::string_view> out;
    for (std::size_t at = 0; at < text.size(); at += out.back().size())
        out.push_back(text.substr(at, skip_characters(text, at, 1) - at));
    std::ranges::sort(out);
    out.erase(std::unique(out.begin(), out.end()), out.end());
    return out;
}

template <bool left, bool right, bool finds_nul = false>
void trim(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string_view text = argument_text(arguments[0]);
    const std::string_view listed = count == 1 ? " " : argument_text(arguments[1]);
    const std::vector<std::string_view> characters = characters_of(finds_nul ? listed : before_nul(listed));
    const auto is_cut = [&](std::string_view c) { return std::ranges::binary_search(characters, c); };
    while (left && !text.empty()) {
        const std::size_t end = skip_characters(text, 0, 1);
        if (!is_cut(text.substr(0, end))) break;
        text.remove_prefix(end);
    }
    while (right && !text.empty()) {
        const std::size_t begin = last_character(text);
        if (!is_cut(text.substr(begin))) break;
        text.remove_suffix(text.size() - begin);
    }
    set_result(context, Value::of(text));
}

void find_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view text = argument_text(arguments[0]), part = argument_text(arguments[1]);
    const bool counts_bytes =
        sqlite3_value_type(arguments[0]) == SQLITE_BLOB && sqlite3_value_type(arguments[1]) == SQLITE_BLOB;
    std::size_t at = part.empty() ? 0 : place_of(part, text, 0);
    // Only where a character begins; the first byte counts as one whatever it is.
    if (!counts_bytes && !part.empty() && continues(part[0]) && at != 0) at = std::string_view::npos;
    std::int64_t number = 0;
    if (at != std::string_view::npos) {
        const std::string_view before = text.substr(0, at);
        number = 1 + static_cast<std::int64_t>(at);
        if (!counts_bytes && at > 0) number -= std::count_if(before.begin() + 1, before.end(), continues);
    }
    sqlite3_result_int64(context, number);
}

template <bool finds_nul>
void replace_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(2, arguments)) return;
    const std::string_view text = argument_text(arguments[0]), part = argument_text(arguments[1]);
    if (part.empty() || (!finds_nul && part[0] == '\0')) {
        (void)sqlite3_value_text(arguments[0]);  // of a blob it makes a text
        return sqlite3_result_value(context, arguments[0]);
    }
    if (has_null(count, arguments)) return;
    const std::string_view by = argument_text(arguments[2]);
    const std::size_t most = made_bytes_limit(context);
    std::string out;
    std::size_t from = 0;
    for (std::size_t at = place_of(part, text, 0); at != std::string_view::npos; at = place_of(part, text, from)) {
        out.append(text, from, at - from).append(by);
        from = at + part.size();
        if (out.size() > most) return sqlite3_result_error_toobig(context);
    }
    give_string(context, out.append(text, from));
}

void count_characters(sqlite3_context* context, int, sqlite3_value** arguments) {
    const int type = sqlite3_value_type(arguments[0]);
    if (type == SQLITE_NULL) return;
    const std::string_view text = argument_text(arguments[0]);
    sqlite3_result_int64(context, type == SQLITE_BLOB ? static_cast<std::int64_t>(text.size()) : length_of(text));
}

// substr(text, first, count): a negative first one counts from the end, a negative count goes to the front from there.
void cut_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const bool is_blob = sqlite3_value_type(arguments[0]) == SQLITE_BLOB;
    const std::string_view text = argument_text(arguments[0]);
    if (is_blob && text.empty()) return;      // NULL, as SQLite has it
    constexpr std::int64_t most = INT32_MAX;  // beyond every text, so that no sum overflows
    const auto number = [&](int i) { return std::clamp<std::int64_t>(sqlite3_value_int64(arguments[i]), -most, most); };
    std::int64_t first = number(1), size = count == 3 ? number(2) : most;
    const bool goes_back = size < 0;
    if (goes_back) size = -size;
    if (first < 0) {
        first += is_blob ? static_cast<std::int64_t>(text.size()) : length_of(text);
        if (first < 0) {
            size = std::max<std::int64_t>(size + first, 0);
            first = 0;
        }
    } else if (first > 0) {
        --first;
    } else if (size > 0) {
        --size;
    }
    if (goes_back) {
        first -= size;
        if (first < 0) {
            size += first;
            first = 0;
        }
    }
    if (is_blob) {
        const std::size_t begin = std::min(static_cast<std::size_t>(first), text.size());
        return set_result(
            context, Value::of_blob(text.substr(begin, static_cast<std::size_t>(std::max<std::int64_t>(size, 0)))));
    }
    const std::size_t begin = skip_characters(text, 0, first);
    set_result(context, Value::of(text.substr(begin, skip_characters(text, begin, size) - begin)));
}

// Nothing: it is no single character.
char32_t read_escape(std::string_view text) {
    text = before_nul(text);
    if (text.empty()) return 0;
    const char* at = text.data();
    const char32_t c = read_character(at, text.data() + text.size());
    return at == text.data() + text.size() ? c : 0;
}

template <PatternKind kind, bool ends_at_zero>
void match_pattern(sqlite3_context* context, int count, sqlite3_value** arguments) {
    struct Known {  // of a constant, from one row to the next
        char32_t escape;
        Pattern pattern;
    };
    static const bool matches_blobs = sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS") == 0;  // Debian's does not
    const auto is_blob = [](auto* argument) { return sqlite3_value_type(argument) == SQLITE_BLOB; };
    if (!matches_blobs && std::any_of(arguments, arguments + 2, is_blob)) return sqlite3_result_int(context, 0);
    const std::string_view text = argument_text(arguments[0]);
    if (text.size() > pattern_bytes_max()) return sqlite3_result_error(context, "LIKE or GLOB pattern too complex", -1);
    char32_t escape = 0;
    if (count == 3) {
        if (has_null(1, arguments + 2)) return;
        escape = read_escape(argument_text(arguments[2]));
        if (escape == 0) return sqlite3_result_error(context, "ESCAPE expression must be a single character", -1);
    }
    if (has_null(2, arguments)) return;
    const auto* known = static_cast<const Known*>(sqlite3_get_auxdata(context, 0));
    std::unique_ptr<Known> made;
    if (known == nullptr || known->escape != escape) {
        made = std::make_unique<Known>(Known{escape, Pattern(kind, text, escape)});
        known = made.get();
    }
    const std::string_view searched = argument_text(arguments[1]);
    if (const std::optional<bool> matches = known->pattern.matches(ends_at_zero ? before_nul(searched) : searched))
        sqlite3_result_int(context, *matches ? 1 : 0);
    else
        fail_with(context,
                  concat("LIKE or GLOB would take more than ", Pattern::steps_max,
                         " steps for this text. Shorten the pattern, or use instr(x, 'text') > 0"),
                  Reason::pattern_too_long);
    if (made != nullptr)
        sqlite3_set_auxdata(context, 0, made.release(), [](void* old) { delete static_cast<Known*>(old); });
}

}  // namespace

Status register_text_functions(sqlite3* db, int semantics) {
    constexpr auto trim_both = trim<true, true>, trim_left = trim<true, false>, trim_right = trim<false, true>;
    constexpr ScalarFunction text_functions[] = {{"instr", 2, find_text},  {"replace", 3, replace_text<false>},
                                                 {"trim", 1, trim_both},   {"trim", 2, trim_both},
                                                 {"ltrim", 1, trim_left},  {"ltrim", 2, trim_left},
                                                 {"rtrim", 1, trim_right}, {"rtrim", 2, trim_right}};
    constexpr ScalarFunction first_functions[] = {{"like", 2, match_pattern<PatternKind::like, true>},
                                                  {"like", 3, match_pattern<PatternKind::like, true>},
                                                  {"glob", 2, match_pattern<PatternKind::glob, true>}};
    // SQLite's end a text at its first zero byte.
    constexpr ScalarFunction whole_text_functions[] = {{"like", 2, match_pattern<PatternKind::like, false>},
                                                       {"like", 3, match_pattern<PatternKind::like, false>},
                                                       {"glob", 2, match_pattern<PatternKind::glob, false>},
                                                       {"length", 1, count_characters},
                                                       {"substr", 2, cut_text},
                                                       {"substr", 3, cut_text},
                                                       {"substring", 2, cut_text},
                                                       {"substring", 3, cut_text}};
    // The binder calls these from SEMANTICS 7 on.
    constexpr ScalarFunction nul_functions[] = {{"weir_replace", 3, replace_text<true>},
                                                {"weir_trim", 2, trim<true, true, true>},
                                                {"weir_ltrim", 2, trim<true, false, true>},
                                                {"weir_rtrim", 2, trim<false, true, true>}};
    TRY(register_scalars(db, text_functions));
    if (semantics >= since::postgres_text_forms) TRY(register_scalars(db, nul_functions));
    if (semantics < since::whole_texts) return register_scalars(db, first_functions);
    TRY(register_scalars(db, whole_text_functions));
    constexpr ScalarFunction unicode_functions[] = {{"like", 2, match_pattern<PatternKind::unicode_like, false>},
                                                    {"like", 3, match_pattern<PatternKind::unicode_like, false>}};
    return semantics >= since::common_functions ? register_scalars(db, unicode_functions) : Status();
}

}  // namespace weir::store::detail
