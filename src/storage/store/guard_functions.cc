// The guards that detail/guards.h puts into expressions, as SQLite calls them.
#include "store/detail/guards.h"
#include "store/detail/real_text.h"
#include "syntax/tokens.h"

#include <algorithm>

namespace weir::store::detail {

namespace {

constexpr std::size_t path_bytes_max = 1000;
constexpr std::size_t patch_bytes_max = 4096;  // some 250 ns for each byte of the document

struct GuardFunction {
    Guard guard;
    const char* name;
    void (*call)(sqlite3_context*, int, sqlite3_value**);
};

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
    const std::string text = real_text(sqlite3_value_double(arguments[0]));
    set_result(context, Value::of(std::string_view(text)), false);
}

void write_json(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) != SQLITE_FLOAT) return sqlite3_result_value(context, arguments[0]);
    const std::string text = real_json(sqlite3_value_double(arguments[0]));
    set_result(context, Value::of(std::string_view(text)), false);
    sqlite3_result_subtype(context, 'J');  // a number, not a string that holds one
}

template <Guard guard>
void pass_unless_fault(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (value.type == ValueType::text || value.type == ValueType::blob) {
        const std::string why = guard_fault(guard, value.text);
        if (!why.empty()) {
            const bool is_time = guard != Guard::path && guard != Guard::patch;
            if (is_time && sqlite3_user_data(context) != nullptr)
                return;  // NULL in a view, as for any text that is none
            return sqlite3_result_error(context, why.data(), static_cast<int>(why.size()));
        }
    }
    sqlite3_result_value(context, arguments[0]);
}

constexpr GuardFunction guard_functions[] = {
    {Guard::text, "weir_real_text", write_text},
    {Guard::json, "weir_real_json", write_json},
    {Guard::moment, "weir_moment", pass_unless_fault<Guard::moment>},
    {Guard::modifier, "weir_modifier", pass_unless_fault<Guard::modifier>},
    {Guard::time_format, "weir_time_format", pass_unless_fault<Guard::time_format>},
    {Guard::path, "weir_path", pass_unless_fault<Guard::path>},
    {Guard::patch, "weir_patch", pass_unless_fault<Guard::patch>},
};

}  // namespace

std::string_view guard_name(Guard guard) {
    return std::ranges::find(guard_functions, guard, &GuardFunction::guard)->name;
}

bool is_guard(std::string_view name) {
    return std::ranges::any_of(guard_functions, [&](const GuardFunction& f) { return f.name == name; });
}

std::string guard_fault(Guard guard, std::string_view text) {
    if (guard == Guard::path && text.size() > path_bytes_max)
        return "a path in JSON has at most " + std::to_string(path_bytes_max) + " bytes here";
    if (guard == Guard::patch && text.size() > patch_bytes_max)
        return "a patch that comes from an event has at most " + std::to_string(patch_bytes_max) + " bytes here";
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
        if (clock.guard == guard && syntax::same_word(clock.word, text))
            return "'" + std::string(clock.word) + "'" + std::string(clock.why);
    }
    return {};
}

Status register_guards(sqlite3* db, Use use) {
    constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | gives_subtype;
    const auto add = [&](const char* name, auto* call) -> Status {
        void* is_view = use == Use::again ? db : nullptr;
        const int code = sqlite3_create_function_v2(db, name, 1, flags, is_view, call, nullptr, nullptr, nullptr);
        if (code != SQLITE_OK) return error_of(db, code, "register function");
        return {};
    };
    for (const GuardFunction& f : guard_functions)
        TRY(add(f.name, f.call));
    return {};
}

}  // namespace weir::store::detail
