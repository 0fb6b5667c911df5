#include "store/detail/sum_functions.h"

#include "store/exact_sum.h"

#include <cstdint>
#include <new>

namespace weir::store::detail {

namespace {

// What SQLite keeps for a group or a window, as zeroes at first.
class Sum {
  public:
    static Sum* of(sqlite3_context* context) {
        auto** held = static_cast<Sum**>(sqlite3_aggregate_context(context, sizeof(void*)));
        if (held == nullptr) return nullptr;  // out of memory: SQLite says so itself
        if (*held == nullptr) *held = new Sum();
        return *held;
    }
    // Null where no row came.
    static Sum** present(sqlite3_context* context) { return static_cast<Sum**>(sqlite3_aggregate_context(context, 0)); }

    void add(const Value& number, int times) {
        if (number.type == ValueType::null) return;
        count_ += times;
        if (number.type == ValueType::integer) {
            whole_ += int128{number.integer} * times;
            return;
        }
        reals_ += times;
        real_.add(number.real, times);
    }
    // False: it is no such sum.
    bool add_made(sqlite3_value* value, std::int64_t count) {
        const Value made = value_of(value);
        if (made.type == ValueType::null) return true;
        count_ += count;
        if (made.type == ValueType::integer) {
            whole_ += made.integer;
            return true;
        }
        ++reals_;
        return made.type == ValueType::blob && real_.add_encoded(made.text);
    }

    bool is_empty() const { return count_ == 0; }
    bool is_whole() const { return reals_ == 0; }
    int128 whole() const { return whole_; }
    double total() const { return real_.read(whole_); }
    double average() const { return real_.read(whole_, static_cast<std::uint64_t>(count_)); }

  private:
    int128 whole_ = 0;
    std::int64_t count_ = 0;
    std::int64_t reals_ = 0;  // among them
    ExactSum real_;
};

void add(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (Sum* sum = Sum::of(context)) sum->add(number_argument(context, arguments[0]), 1);
}

void take_out(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (Sum* sum = Sum::of(context)) sum->add(number_argument(context, arguments[0]), -1);
}

void add_made(sqlite3_context* context, int count, sqlite3_value** arguments) {
    Sum* sum = Sum::of(context);
    if (sum == nullptr || sum->add_made(arguments[0], count > 1 ? sqlite3_value_int64(arguments[1]) : 1)) return;
    sqlite3_result_error(context, "not a sum of a group", -1);
}

void show_sum(sqlite3_context* context, const Sum& sum) {
    if (sum.is_empty()) return;
    if (!sum.is_whole()) {
        sqlite3_result_double(context, sum.total());
    } else if (sum.whole() < int128{INT64_MIN} || sum.whole() > int128{INT64_MAX}) {
        sqlite3_result_error(context, "integer overflow", -1);
    } else {
        sqlite3_result_int64(context, static_cast<std::int64_t>(sum.whole()));
    }
}

void show_total(sqlite3_context* context, const Sum& sum) {
    sqlite3_result_double(context, sum.total());
}

void show_average(sqlite3_context* context, const Sum& sum) {
    if (!sum.is_empty()) sqlite3_result_double(context, sum.average());
}

using Show = void (*)(sqlite3_context*, const Sum&);

template <Show show>
void value(sqlite3_context* context) {
    Sum** sum = Sum::present(context);
    show(context, sum != nullptr && *sum != nullptr ? **sum : Sum());
}

// SQLite calls it once for each group and window, also where a statement ends early.
template <Show show>
void finish(sqlite3_context* context) {
    value<show>(context);
    if (Sum** sum = Sum::present(context)) {
        delete *sum;
        *sum = nullptr;
    }
}

}  // namespace

Status register_sum_functions(sqlite3* db, Warnings* warnings) {
    struct Function {
        const char* name;
        int arguments;
        void (*step)(sqlite3_context*, int, sqlite3_value**);
        void (*final)(sqlite3_context*);
        void (*value)(sqlite3_context*);  // null: not over windows
    };
    constexpr Function functions[] = {
        {"sum", 1, add, finish<show_sum>, value<show_sum>},
        {"total", 1, add, finish<show_total>, value<show_total>},
        {"avg", 1, add, finish<show_average>, value<show_average>},
        {"weir_sum", 1, add_made, finish<show_sum>, nullptr},
        {"weir_total", 1, add_made, finish<show_total>, nullptr},
        {"weir_avg", 2, add_made, finish<show_average>, nullptr},
    };
    constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    for (const Function& f : functions) {
        const int code = sqlite3_create_window_function(db, f.name, f.arguments, flags, warnings, f.step, f.final,
                                                        f.value, f.value == nullptr ? nullptr : take_out, nullptr);
        if (code != SQLITE_OK) return error_of(db, code, "register function");
    }
    return {};
}

}  // namespace weir::store::detail
