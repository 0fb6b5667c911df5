// The guards that detail/guards.h puts into expressions, as SQLite calls them.
#include "store/detail/function_table.h"
#include "store/detail/guards.h"
#include "store/detail/real_text.h"
#include "syntax/tokens.h"

#include <algorithm>

namespace weir::store::detail {

namespace {

constexpr std::size_t path_bytes_max = 1000;
constexpr std::size_t patch_bytes_max = 4096;  // some 250 ns for each byte of the document

struct ClockWord {
    Guard guard;
    std::string_view word;
    std::string_view why;
};
constexpr std::string_view reads_clock = " depends on the machine's clock; pass a time as text or from a column";
constexpr std::string_view reads_zone = " depends on the machine's time zone; write the offset, such as '+2 hours'";
constexpr ClockWord clock_words[] = {
    {Guard::moment, "now", reads_clock},       {Guard::moment, "subsec", reads_clock},
    {Guard::moment, "subsecond", reads_clock}, {Guard::modifier, "localtime", reads_zone},
    {Guard::modifier, "utc", reads_zone},
};

void write_text(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) != SQLITE_FLOAT) return sqlite3_result_value(context, arguments[0]);
    give_string(context, real_text(sqlite3_value_double(arguments[0])));
}

void write_json(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) != SQLITE_FLOAT) return sqlite3_result_value(context, arguments[0]);
    give_string(context, real_json(sqlite3_value_double(arguments[0])));
    sqlite3_result_subtype(context, 'J');  // a number, not a string that holds one
}

template <Guard guard>
void pass_unless_fault(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    const bool is_text = value.type == ValueType::text || value.type == ValueType::blob;
    const std::string why = is_text ? guard_fault(guard, value.text) : std::string();
    if (why.empty()) return sqlite3_result_value(context, arguments[0]);
    const bool is_time = guard != Guard::path && guard != Guard::patch;
    if (is_time && sqlite3_user_data(context) != nullptr) return;  // NULL in a view, as for any text that is none
    fail_with(context, why);
}

// In the order of Guard.
constexpr ScalarFunction guard_functions[] = {
    {"weir_real_text", 1, write_text},
    {"weir_real_json", 1, write_json},
    {"weir_moment", 1, pass_unless_fault<Guard::moment>},
    {"weir_modifier", 1, pass_unless_fault<Guard::modifier>},
    {"weir_time_format", 1, pass_unless_fault<Guard::time_format>},
    {"weir_path", 1, pass_unless_fault<Guard::path>},
    {"weir_patch", 1, pass_unless_fault<Guard::patch>},
};

}  // namespace

std::string_view guard_name(Guard guard) {
    return guard_functions[static_cast<std::size_t>(guard)].name;
}

bool is_guard(std::string_view name) {
    return std::ranges::any_of(guard_functions, [&](const ScalarFunction& f) { return f.name == name; });
}

std::string guard_fault(Guard guard, std::string_view text) {
    if (guard == Guard::path && text.size() > path_bytes_max)
        return concat("a path in JSON has at most ", path_bytes_max, " bytes here");
    if (guard == Guard::patch && text.size() > patch_bytes_max)
        return concat("a patch that comes from an event has at most ", patch_bytes_max, " bytes here");
    if (guard == Guard::path || guard == Guard::patch) return {};
    text = text.substr(0, text.find('\0'));  // SQLite reads no further
    if (guard == Guard::time_format) {
        for (std::size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%', at + 2)) {
            if (text.substr(at, 2) == "%J")
                return "%J writes a REAL, whose digits depend on the version of SQLite; julianday(x) || '' does not";
        }
        return {};
    }
    constexpr std::string_view blanks = " \t\n\v\f\r";
    const std::size_t begin = text.find_first_not_of(blanks);
    if (begin == std::string_view::npos) return {};
    text = text.substr(begin, text.find_last_not_of(blanks) + 1 - begin);
    for (const ClockWord& clock : clock_words) {
        if (clock.guard == guard && syntax::same_word(clock.word, text)) return concat("'", clock.word, "'", clock.why);
    }
    return {};
}

Status register_guards(sqlite3* db, Use use) {
    void* const is_view = use == Use::again ? db : nullptr;
    return register_scalars(db, guard_functions, is_view, gives_subtype);
}

}  // namespace weir::store::detail
