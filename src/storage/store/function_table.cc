#include "store/detail/function_table.h"

#include "base/utf8.h"
#include "record/json_look_up.h"
#include "record/written_values.h"
#include "types/functions.h"

#include <algorithm>
#include <array>

namespace weir::store::detail {

void ValueWarnings::add(Kind kind, std::string_view value) {
    const auto number = static_cast<unsigned>(kind);
    if ((seen_ >> number & 1) != 0) return;
    seen_ |= 1U << number;
    if (kind == Kind::seconds) {
        all_.emplace_back(WarningCode::unlikely_value,
                          concat("rfc3339() takes milliseconds, and ", value,
                                 " looks like seconds; for seconds write CAST(x AS TIMESTAMP)"));
        return;
    }
    if (kind == Kind::digits) {
        all_.emplace_back(WarningCode::unlikely_value,
                          concat("a value has more digits than its CAST to DECIMAL allows, and kept them all, such as ",
                                 cut_utf8(value, 40)));
        return;
    }
    if (kind == Kind::rows) {
        all_.emplace_back(WarningCode::several_rows,
                          "a subquery that stands for one value gave several rows; write IN (SELECT ...), an "
                          "aggregate, or ORDER BY with LIMIT 1");
        return;
    }
    constexpr std::array<std::string_view, 3> kinds = {"a number", "a time", "true or false"};
    std::string text =
        concat("text that is not ", kinds[number], " was left out as NULL, such as '", cut_utf8(value, 40), "'");
    if (kind == Kind::number) text += record::advice_on_number(unquoted(value));
    all_.emplace_back(WarningCode::unreadable_value, std::move(text));
}

// NOLINTNEXTLINE(misc-no-recursion): once
Status register_scalars(sqlite3* db, std::span<const ScalarFunction> functions, void* user_data, int more_flags) {
    for (const ScalarFunction& f : functions) {
        const int code = sqlite3_create_function_v2(db, f.name, f.arguments, pure_function | more_flags, user_data,
                                                    f.call, nullptr, nullptr, nullptr);
        TRY(status_of(db, code, "register function"));
        if (user_data == nullptr) continue;
        if (const types::Function* quiet = types::find_function(concat(f.name, "_quietly"), 1)) {
            const ScalarFunction same{quiet->name.data(), f.arguments, f.call};  // the name is a string literal
            TRY(register_scalars(db, {&same, 1}, nullptr, more_flags));
        }
    }
    return {};
}

Status register_common_functions(sqlite3* db, ValueWarnings* warnings, bool bad_time_is_null) {
    TRY(register_time_functions(db, warnings, bad_time_is_null));
    TRY(register_value_functions(db, warnings));
    TRY(register_string_functions(db));
    return register_regex_functions(db);
}

Status register_query_functions(sqlite3* db, ValueWarnings* warnings) {
    TRY(register_byte_functions(db));
    TRY(register_json_predicates(db));
    TRY(register_later_string_functions(db));
    return register_to_char(db, warnings);
}

void warn(sqlite3_context* context, ValueWarnings::Kind kind, std::string_view value) {
    if (auto* warnings = static_cast<ValueWarnings*>(sqlite3_user_data(context))) warnings->add(kind, value);
}

void fail_with(sqlite3_context* context, std::string_view message, Reason reason) {
    sqlite3_result_error(context, message.data(), static_cast<int>(message.size()));
    sqlite3_result_error_code(context, result_code_of(reason));
}

void give_string(sqlite3_context* context, std::string_view text) {
    set_result(context, Value::of(text));
}

void give_made(sqlite3_context* context, const Result<std::string>& text) {
    if (!text) return fail_with(context, text.error().detail, text.error().reason);
    give_string(context, text.value());
}

std::size_t made_bytes_limit(sqlite3_context* context) {
    return static_cast<std::size_t>(sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1));
}

bool has_null(int count, sqlite3_value** arguments) {
    return std::any_of(arguments, arguments + count, [](auto* a) { return sqlite3_value_type(a) == SQLITE_NULL; });
}

std::string_view argument_text(sqlite3_value* value) {
    const bool is_blob = sqlite3_value_type(value) == SQLITE_BLOB;
    const void* bytes = is_blob ? sqlite3_value_blob(value) : sqlite3_value_text(value);
    const auto size = static_cast<std::size_t>(sqlite3_value_bytes(value));
    return bytes == nullptr ? std::string_view("") : std::string_view(static_cast<const char*>(bytes), size);
}

std::string_view unquoted(std::string_view text) {
    return text.size() > 2 && text.front() == '"' && text.back() == '"' ? text.substr(1, text.size() - 2) : text;
}

Value said_number(std::string_view text) {
    const auto number = record::number_of_text(text);
    if (!number) return Value::null();
    return number->is_integer ? Value::of(number->integer) : Value::of(number->real);
}

}  // namespace weir::store::detail
