// Registers a class with add(), remove() and show() as an SQL aggregate. Private to store/.
#pragma once

#include "store/detail/function_table.h"

#include <cstddef>

namespace weir::store::detail {

// SQLite keeps a pointer for each group or window, and calls `finish` once for it, also if the statement ends early.
template <class State>
struct AggregateCalls {
    static State** slot(sqlite3_context* context, bool makes) {
        return static_cast<State**>(sqlite3_aggregate_context(context, makes ? static_cast<int>(sizeof(void*)) : 0));
    }
    static State* present(sqlite3_context* context) {
        State** held = slot(context, false);
        return held == nullptr ? nullptr : *held;
    }
    static void step(sqlite3_context* context, int count, sqlite3_value** arguments) {
        State** held = slot(context, true);
        if (held == nullptr) return;  // out of memory: SQLite says so itself
        if (*held == nullptr) *held = new State();
        (*held)->add(context, {arguments, static_cast<std::size_t>(count)});
    }
    static void inverse(sqlite3_context* context, int count, sqlite3_value** arguments) {
        if (State* state = present(context)) state->remove(context, {arguments, static_cast<std::size_t>(count)});
    }
    static void value(sqlite3_context* context) {
        if (State* state = present(context)) return state->show(context);
        State().show(context);  // no row came
    }
    static void finish(sqlite3_context* context) {
        value(context);
        delete present(context);
        if (State** held = slot(context, false)) *held = nullptr;
    }
};

template <class State, bool works_with_over = true>
Status add_aggregate(sqlite3* db, ValueWarnings* warnings, const char* name, int arguments) {
    using Calls = AggregateCalls<State>;
    const int code = sqlite3_create_window_function(db, name, arguments, pure_function, warnings, Calls::step,
                                                    Calls::finish, works_with_over ? Calls::value : nullptr,
                                                    works_with_over ? Calls::inverse : nullptr, nullptr);
    return status_of(db, code, "register function");
}

}  // namespace weir::store::detail
