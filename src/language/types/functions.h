// The table of SQL functions: what each takes and gives, where it may be used, and its line of help. The binder, the
// guards of flows, sys.functions and the manual all read it.
#pragma once

#include "types/type.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::types {

// What an argument is converted to.
enum class Takes : std::uint8_t {
    value,        // any type, as it is
    common,       // the common type of all arguments that take `common` or `ordered`
    ordered,      // the same, and it is compared: ANY by the number that it says
    key,          // compared like `ordered`, but with its own type: what arg_max() looks for
    condition,    // BOOLEAN
    integer,      // a count or a position
    number,       // INTEGER or REAL. An INTERVAL stays one
    quantity,     // the same, or a TIMESTAMP
    text,         // a TIMESTAMP as it is shown
    timestamp,    // also a DATE, text that is a time, and a number by its size
    interval,     // milliseconds
    document,     // the text of JSON
    json_value,   // it becomes a part of JSON: JSON stays JSON, a BOOLEAN is true or false, a TIMESTAMP is a string
    path,         // text: a place that json_set() may create
    patch,        // a document that json_patch() applies
    moment,       // the time of SQLite's date(): text, or a number that the modifiers explain
    modifier,     // text: what follows it
    time_format,  // text: strftime()'s
    format,       // text: printf()'s
    formatted,    // what printf() writes: the format says how
    size,         // an integer: how many bytes to make
    sketch,       // a BLOB that hll() has made
};

// How the type of the result is found.
enum class Rule : std::uint8_t {
    fixed,    // Gives::type
    common,   // the common type of the arguments that take `common` or `ordered`
    first,    // the type of the first argument
    number,   // that of the first if it is INTEGER, REAL or INTERVAL. BOOLEAN gives INTEGER; else ANY, holding a number
    numeric,  // ANY, holding an INTEGER or a REAL
    mean,     // that of the first if it is TIMESTAMP or INTERVAL, else REAL. SQLite's value may have a fraction
};

struct Gives {
    Rule rule = Rule::fixed;
    Type type = Type::any;
};

enum class Kind : std::uint8_t { scalar, aggregate, window, table };  // an aggregate can also have OVER

// Where it may be called, apart from queries.
enum class Flows : std::uint8_t {
    since_1 = 1,  // in flows and CHECKs from this SEMANTICS on. An aggregate: in materialized views
    since_2,
    since_3,
    since_4,
    since_5,
    since_7 = 7,
    since_8,
    since_9,
    since_12 = 12,
    rounded = 100,  // in all CHECKs, and in flows since SEMANTICS 4, where it is correctly rounded
    never,
    clock,   // never: it reads the clock, which stands still during a query
    chance,  // never: each call gives another value
};

struct Parameters {
    std::array<Takes, 4> takes{};
    std::uint8_t count = 0;     // of `takes`
    std::uint8_t required = 0;  // the others can be left out
    std::uint8_t repeated = 0;  // the last so many can come again and again

    constexpr bool accepts(std::size_t arguments) const {
        return arguments >= required && (repeated > 0 || arguments <= count);
    }
    // From 0. `value` for an argument too many.
    constexpr Takes at(std::size_t index) const {
        if (index < count) return takes[index];
        return repeated == 0 ? Takes::value : takes[(count - repeated + (index - count) % repeated) % takes.size()];
    }
};

struct Function {
    std::string_view name;  // in lower case, as SQLite calls it
    Parameters parameters;
    Gives gives;
    Flows flows = Flows::since_1;
    std::string_view arguments = {};  // for people: "text, length [, fill]"
    std::string_view help = {};       // empty: only printed SQL calls it, and no list shows it
    Kind kind = Kind::scalar;
};

std::span<const Function> all_functions();

// `name` in lower case. Of rows with one name, the one that accepts so many arguments: min(x) is an aggregate, and
// min(a, b) is not. If none does, the first, and SQLite will refuse the call. Null: there is no such function.
const Function* find_function(std::string_view name, std::size_t arguments);

// Whether an expression of that SEMANTICS may call it: a flow's, or else a CHECK's or a DEFAULT's.
bool is_allowed(const Function& function, int semantics, bool in_flow);

// Whether it only tells its values apart, and so takes them as they are held.
inline bool only_counts(const Function& function) {
    return function.name == "count" || function.name == "hll" || function.name == "weir_moving_hll";
}

// What another database calls a function. `form` is SQL with $1, $2 ... for the arguments, and calls only rows of the
// table. It has their types. Aliases came with SEMANTICS 3.
struct Alias {
    std::string_view names;  // in lower case, with a space between two
    std::size_t arguments;
    std::string_view form;
    std::string_view help = {};  // where the form would not help
};

const Alias* find_alias(std::string_view name, std::size_t arguments);

// A line of sys.functions and of the manual.
struct Listed {
    std::string name;
    std::string call;          // "lpad(text, length [, fill])"
    std::string_view kind;     // "scalar", "aggregate", "window", "table" or "alias"
    std::string_view returns;  // "TEXT", "as its arguments"; empty for an alias
    bool in_flows = false;     // new ones
    std::string help;
};

// All that people may call, by name.
std::vector<Listed> list_functions();

}  // namespace weir::types
