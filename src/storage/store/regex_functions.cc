// Regular expressions by RE2, which takes time linear in the text whatever the pattern is (SEMANTICS 3).
//
//   regexp(pattern, text)                            what `text REGEXP pattern` calls: a match anywhere in the text
//   regexp_like(text, pattern [, flags])
//   json_regexp_like(json, pattern [, flags])        a match in any value, but not in a member's name
//   weir_has_text(pattern, json [, key [, headers]]) the same in any of these and in any letter case; never NULL
//   weir_has_word(...)                               the same without added digits (record/added_digits.h). From
//                                                    SEMANTICS 9 on, the binder prints it for weir_has_text()
//   weir_has_any_text(...)                           weir_has_text() under a name that the binder leaves alone
//   regexp_extract(text, pattern [, group])          the match, or a group of it; NULL if there is none
//   regexp_extract_all(text, pattern)                a JSON array of the matches
//   weir_regexp_substring(text, pattern)             the first group if the pattern has one, else the match
//   weir_regexp_matches(text, pattern, flags)        a JSON array with one for each match: its groups, or else itself
//   regexp_replace(text, pattern, by [, flags])      `by` names groups as \1, and the match as \0
//
// Flags: i ignores case, g replaces every match, s lets the dot match a line break, m lets ^ and $ match at one.
#include "base/json_cursor.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "record/added_digits.h"
#include "record/event_fields.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "store/detail/function_table.h"
#include "store/detail/regex_reach.h"
#include "store/flow_format.h"
#include "store/whole_match.h"

#include <algorithm>
#include <memory>
#include <re2/re2.h>
#include <span>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

// The worst case runs each instruction of a program for each byte of the text. So only a small one takes any text.
struct RegexLimits {
    std::size_t bytes_max;
    int program_max;
    std::int64_t memory_bytes;
};
constexpr std::size_t regex_bytes_max = 32 << 10;
constexpr RegexLimits small_regex{1'000, 2'000, 1 << 20}, large_regex{regex_bytes_max, 100'000, 16 << 20};
constexpr std::uint64_t large_regex_steps_max = 2'000'000'000;
// A search may read all the rest of the text, so many matches can take quadratic time.
constexpr std::size_t searched_bytes_max = std::size_t{1} << 30;

const RegexLimits& regex_limits() {
    return FlowFormatScope::allows_long_patterns() ? large_regex : small_regex;
}

struct Regex {
    std::unique_ptr<RE2> compiled;
    std::string flags;
    bool may_read_ahead = true;  // see regex_reach.h
};

Result<Regex> compile_regex(std::string_view pattern, std::string_view flags) {
    const auto fault = [](const std::string& why) {
        return with_reason(Reason::bad_regex, make_error(Errc::invalid_argument, regex_fault, why));
    };
    const RegexLimits& limits = regex_limits();
    if (pattern.size() > limits.bytes_max) return fault(concat("a pattern has at most ", limits.bytes_max, " bytes"));
    if (flags.find_first_not_of("gicsm") != std::string_view::npos) return fault("the flags are g, i, c, s and m");
    std::string text;
    for (const char flag : {'i', 's', 'm'})
        if (flags.find(flag) != std::string_view::npos) text += {'(', '?', flag, ')'};
    RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(small_regex.memory_bytes);
    Regex regex{std::make_unique<RE2>(text.append(pattern), options), std::string(flags), may_read_ahead(pattern)};
    if (regex.compiled->error_code() == RE2::ErrorPatternTooLarge ||
        regex.compiled->ProgramSize() > small_regex.program_max) {
        options.set_max_mem(limits.memory_bytes);
        regex.compiled = std::make_unique<RE2>(text, options);
    }
    if (!regex.compiled->ok()) {
        return fault(concat(cut_utf8(regex.compiled->error(), 100),
                            " (the syntax is RE2's, without backreferences and lookaround)"));
    }
    if (regex.compiled->ProgramSize() > limits.program_max)
        return fault(concat("the pattern is too complex: the limit is ", limits.program_max,
                            " instructions; repeat less with {n}"));
    return regex;
}

// Null: the function's result is an error. The pattern may search all other arguments.
std::shared_ptr<const Regex> regex_argument(sqlite3_context* context, std::span<sqlite3_value*> arguments, int index,
                                            std::string_view flags = {}) {
    const auto compile = [flags](std::string_view pattern) { return compile_regex(pattern, flags); };
    auto regex = compiled_argument<Regex>(context, arguments.data(), index, compile);
    if (regex != nullptr && regex->flags != flags) {
        sqlite3_set_auxdata(context, index, nullptr, nullptr);
        regex = compiled_argument<Regex>(context, arguments.data(), index, compile);
    }
    if (regex == nullptr || regex->compiled->ProgramSize() <= small_regex.program_max) return regex;
    const std::uint64_t bytes_max = large_regex_steps_max / static_cast<std::uint64_t>(regex->compiled->ProgramSize());
    std::uint64_t bytes = 0;
    for (sqlite3_value* argument : arguments)
        if (argument != arguments[static_cast<std::size_t>(index)]) bytes += argument_text(argument).size();
    if (bytes <= bytes_max) return regex;
    fail_with(context, concat(regex_fault, "so large a pattern can search at most ", bytes_max, " bytes; shorten it"),
              Reason::bad_regex);
    return nullptr;
}

// Counts what the searches for all matches in one text may have read.
class SearchBudget {
  public:
    explicit SearchBudget(const Regex& regex)
        : is_linear_(!regex.may_read_ahead && FlowFormatScope::allows_long_patterns()),
          weight_(static_cast<std::size_t>((regex.compiled->ProgramSize() - 1) / small_regex.program_max + 1)) {}

    // `rest_bytes`: from where a search began to the end of the text. False: the function's result is an error.
    bool take(sqlite3_context* context, std::size_t rest_bytes) {
        if (is_linear_ || (searched_bytes_ += weight_ * rest_bytes) <= searched_bytes_max) return true;
        const std::string why =
            concat(regex_fault, "each of the many matches may search the rest of this text, and the ", "limit is ",
                   searched_bytes_max, " bytes in all. Use one call for each side of |");
        fail_with(context, why);
        sqlite3_result_error_code(context, SQLITE_TOOBIG);
        return false;
    }

  private:
    const bool is_linear_;
    const std::size_t weight_;
    std::size_t searched_bytes_ = 0;
};

re2::StringPiece piece_of(sqlite3_value* value) {
    const std::string_view text = argument_text(value);
    return {text.data(), text.size()};
}

template <int pattern_index>
void regex_matches(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex = regex_argument(context, {arguments, arguments + count}, pattern_index,
                                      count == 3 ? argument_text(arguments[2]) : "");
    if (regex == nullptr) return;
    sqlite3_result_int(context, RE2::PartialMatch(piece_of(arguments[1 - pattern_index]), *regex->compiled) ? 1 : 0);
}

// Text that is not JSON counts as one value, so that a search also finds the records of a topic of plain text.
bool has_matching_value(std::string_view json, const RE2& regex, bool skips_added_digits = false) {
    const auto matches = [&regex](std::string_view text) {
        return RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), regex);
    };
    // Without escapes and anchors, a match in a value is also one in the whole text. That rules out most events at
    // once.
    const std::string& pattern = regex.pattern();
    const bool has_anchor = pattern.find_first_of("^$") != pattern.npos || pattern.find("\\A") != pattern.npos ||
                            pattern.find("\\z") != pattern.npos;
    if (!has_anchor && json.find('\\') == json.npos && !matches(json)) return false;
    if (!record::is_json(json)) return matches(json);
    const bool skips = skips_added_digits && record::has_added_digits(json);
    std::string name;
    for (JsonCursor in(json); !in.at_end();) {
        const char next = in.peek();
        if (std::string_view("{}[],:").find(next) != std::string_view::npos) {
            in.take(next);
            continue;
        }
        const auto value = in.scalar();
        if (!value) return false;
        if (in.peek() == ':') {
            if (skips) name = *value;
        } else if (next != 'n' && matches(*value)) {
            const std::string_view own = skips ? record::without_added_digits(name, *value) : *value;
            if (own.size() == value->size() || (!own.empty() && matches(own))) return true;
        }
    }
    return false;
}

void regex_matches_in_json(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex =
        regex_argument(context, {arguments, arguments + count}, 1, count == 3 ? argument_text(arguments[2]) : "");
    if (regex == nullptr) return;
    sqlite3_result_int(context, has_matching_value(argument_text(arguments[0]), *regex->compiled) ? 1 : 0);
}

template <bool skips_added_digits>
void has_text(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const auto regex = regex_argument(context, {arguments, arguments + count}, 0, "i");
    if (regex == nullptr) return;
    const bool skips = skips_added_digits && !record::seeks_added_digits(argument_text(arguments[0]));
    const auto matches = [&](std::string_view json) { return has_matching_value(json, *regex->compiled, skips); };
    const auto has_added_key = [&] {
        return skips && record::is_added_id(argument_text(arguments[1]), argument_text(arguments[2]));
    };
    bool is_found = count == 4 && std::ranges::any_of(record::header_values(argument_text(arguments[3]), ""), matches);
    for (int at = 1; !is_found && at < std::min(count, 3); ++at)
        is_found =
            !has_null(1, arguments + at) && matches(argument_text(arguments[at])) && !(at == 2 && has_added_key());
    sqlite3_result_int(context, is_found ? 1 : 0);
}

template <bool skips_added_digits>
Status register_has_text(sqlite3* db, const char* name) {
    constexpr auto function = has_text<skips_added_digits>;
    const ScalarFunction functions[] = {{name, 2, function}, {name, 3, function}, {name, 4, function}};
    return register_scalars(db, functions);
}

template <bool prefers_group>
void regex_extract(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex = regex_argument(context, {arguments, arguments + count}, 1);
    if (regex == nullptr) return;
    const int groups = regex->compiled->NumberOfCapturingGroups();
    const int group = count == 3 ? sqlite3_value_int(arguments[2]) : prefers_group ? std::min(groups, 1) : 0;
    if (group < 0 || group > groups)
        return fail_with(context, concat(regex_fault, "the pattern has no group ", group), Reason::bad_regex);
    const re2::StringPiece text = piece_of(arguments[0]);
    std::vector<re2::StringPiece> found(static_cast<std::size_t>(group) + 1);
    if (!regex->compiled->Match(text, 0, text.size(), RE2::UNANCHORED, found.data(), group + 1)) return;
    if (found.back().data() != nullptr) give_string(context, {found.back().data(), found.back().size()});
}

// Returns where the search goes on after a match that ends at `end`. An empty match must not be found again.
std::size_t after_match(re2::StringPiece text, std::size_t end, bool is_empty) {
    if (is_empty)
        for (++end; end < text.size() && (text[end] & 0xc0) == 0x80; ++end) {
        }
    return end;
}

void regex_extract_all(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex = regex_argument(context, {arguments, arguments + count}, 1);
    if (regex == nullptr) return;
    const re2::StringPiece text = piece_of(arguments[0]);
    re2::StringPiece found;
    std::string out = "[";
    SearchBudget budget(*regex);
    for (std::size_t from = 0; from <= text.size();) {
        if (!regex->compiled->Match(text, from, text.size(), RE2::UNANCHORED, &found, 1)) break;
        if (!budget.take(context, text.size() - from)) return;
        if (out.size() > made_bytes_limit(context)) return sqlite3_result_error_toobig(context);
        if (out.size() > 1) out += ',';
        record::append_json_string({found.data(), found.size()}, out);
        from = after_match(text, static_cast<std::size_t>(found.end() - text.begin()), found.empty());
    }
    give_string(context, out + "]");
    sqlite3_result_subtype(context, 'J');  // SQLite's own mark for JSON
}

void regex_groups(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex = regex_argument(context, {arguments, arguments + count}, 1, argument_text(arguments[2]));
    if (regex == nullptr) return;
    const re2::StringPiece text = piece_of(arguments[0]);
    const int groups = regex->compiled->NumberOfCapturingGroups();
    std::vector<re2::StringPiece> found(static_cast<std::size_t>(groups) + 1);
    std::string out = "[";
    SearchBudget budget(*regex);
    for (std::size_t from = 0; from <= text.size();) {
        if (!regex->compiled->Match(text, from, text.size(), RE2::UNANCHORED, found.data(), groups + 1)) break;
        if (!budget.take(context, text.size() - from)) return;
        out += out.size() == 1 ? "[" : ",[";
        for (std::size_t i = groups == 0 ? 0 : 1; i < found.size(); ++i) {
            if (out.size() > made_bytes_limit(context)) return sqlite3_result_error_toobig(context);
            if (found[i].data() == nullptr) out += "null";
            if (found[i].data() != nullptr) record::append_json_string({found[i].data(), found[i].size()}, out);
            out += i + 1 < found.size() ? ',' : ']';
        }
        if (regex->flags.find('g') == std::string::npos) break;
        from = after_match(text, static_cast<std::size_t>(found[0].end() - text.begin()), found[0].empty());
    }
    give_string(context, out + "]");
}

// RE2::GlobalReplace has no bound on what it makes.
void regex_replace(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const auto regex =
        regex_argument(context, {arguments, arguments + count}, 1, count == 4 ? argument_text(arguments[3]) : "");
    if (regex == nullptr) return;
    const RE2& compiled = *regex->compiled;
    const re2::StringPiece text = piece_of(arguments[0]), by = piece_of(arguments[2]);
    std::string fault = concat("a replacement has at most ", regex_limits().bytes_max, " bytes");
    if (by.size() > regex_limits().bytes_max || !compiled.CheckRewriteString(by, &fault))
        return fail_with(context, concat(regex_fault, fault), Reason::bad_regex);
    const std::size_t bytes_max = made_bytes_limit(context);
    const auto references = static_cast<std::size_t>(std::count(by.begin(), by.end(), '\\'));
    std::vector<re2::StringPiece> found(static_cast<std::size_t>(RE2::MaxSubmatch(by)) + 1);
    const auto groups = static_cast<int>(found.size());
    std::string out;
    std::size_t copied = 0;
    SearchBudget budget(*regex);
    for (std::size_t from = 0; from <= text.size();) {
        if (!compiled.Match(text, from, text.size(), RE2::UNANCHORED, found.data(), groups)) break;
        if (!budget.take(context, text.size() - from)) return;
        if (out.size() + references * found[0].size() > bytes_max) return sqlite3_result_error_toobig(context);
        const auto begin = static_cast<std::size_t>(found[0].data() - text.data());
        out.append(text.data() + copied, begin - copied);
        compiled.Rewrite(&out, by, found.data(), groups);
        copied = begin + found[0].size();
        if (regex->flags.find('g') == std::string::npos) break;
        from = after_match(text, copied, found[0].empty());
    }
    give_string(context, out.append(text.data() + copied, text.size() - copied));
}

}  // namespace

Status register_text_search(sqlite3* db) {
    TRY(register_has_text<false>(db, "weir_has_text"));
    TRY(register_has_text<false>(db, "weir_has_any_text"));
    return register_has_text<true>(db, "weir_has_word");
}

Status register_regex_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"json_regexp_like", 2, regex_matches_in_json},
        {"json_regexp_like", 3, regex_matches_in_json},
        {"regexp", 2, regex_matches<0>},
        {"regexp_extract", 2, regex_extract<false>},
        {"regexp_extract", 3, regex_extract<false>},
        {"regexp_like", 2, regex_matches<1>},
        {"regexp_like", 3, regex_matches<1>},
        {"regexp_replace", 3, regex_replace},
        {"regexp_replace", 4, regex_replace},
        {"weir_regexp_matches", 3, regex_groups},
        {"weir_regexp_substring", 2, regex_extract<true>},
    };
    constexpr ScalarFunction json[] = {{"regexp_extract_all", 2, regex_extract_all}};
    TRY(register_scalars(db, json, nullptr, gives_subtype));
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail

namespace weir::store {

Result<WholeMatch> compile_whole_match(std::string_view pattern) {
    const Format early = format_oldest;  // nothing counts its steps, so the pattern must be small
    const FlowFormatScope limits_of(early);
    detail::Regex regex = TRY(detail::compile_regex(pattern, ""));
    return WholeMatch([compiled = std::shared_ptr<const RE2>(std::move(regex.compiled))](std::string_view text) {
        return RE2::FullMatch(re2::StringPiece(text.data(), text.size()), *compiled);
    });
}

}  // namespace weir::store
