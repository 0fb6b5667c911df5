// Logarithms, powers and angles. The last digit of the C library's answers depends on its version and on the CPU, so
// stored expressions use MPFR, which rounds correctly: every node gets the same bits. That takes some microseconds for
// each value, so queries keep the C library. Arguments are read as SQLite reads them, and what is undefined is NULL.
#include "store/detail/function_table.h"

#include <cmath>
#include <limits>
#include <mpfr.h>
#include <optional>

namespace weir::store::detail {
namespace {

constexpr mpfr_prec_t double_bits = std::numeric_limits<double>::digits;

// MPFR keeps constants such as pi for each thread.
struct ThreadConstants {
    ThreadConstants() = default;
    ThreadConstants(const ThreadConstants&) = delete;
    ThreadConstants& operator=(const ThreadConstants&) = delete;
    ~ThreadConstants() { mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE); }
};

class BigReal {
  public:
    explicit BigReal(double value, mpfr_prec_t bits = double_bits) {
        thread_local const ThreadConstants constants;
        // The exponents of a double, for this thread: results overflow and underflow where a double does.
        mpfr_set_emin(std::numeric_limits<double>::min_exponent - double_bits + 1);
        mpfr_set_emax(std::numeric_limits<double>::max_exponent);
        mpfr_init2(number_, bits);
        mpfr_set_d(number_, value, MPFR_RNDN);
    }
    BigReal(const BigReal&) = delete;
    BigReal& operator=(const BigReal&) = delete;
    ~BigReal() { mpfr_clear(number_); }

    mpfr_ptr get() { return number_; }
    // `direction`: what the function that set it returned. Without it a tiny result would be rounded twice.
    double as_double(int direction) {
        mpfr_subnormalize(number_, direction, MPFR_RNDN);
        return mpfr_get_d(number_, MPFR_RNDN);
    }

  private:
    mpfr_t number_{};
};

template <int (*function)(mpfr_ptr, mpfr_srcptr, mpfr_rnd_t)>
double rounded_of_one(double x) {
    BigReal number(x);
    return number.as_double(function(number.get(), number.get(), MPFR_RNDN));
}

template <int (*function)(mpfr_ptr, mpfr_srcptr, mpfr_srcptr, mpfr_rnd_t)>
double rounded_of_two(double x, double y) {
    BigReal first(x), second(y);
    return first.as_double(function(first.get(), first.get(), second.get(), MPFR_RNDN));
}

double rounded_logarithm(double base, double x) {
    constexpr mpfr_prec_t spare_bits = 128;
    BigReal below(base, spare_bits), above(x, spare_bits), result(0);
    mpfr_log(below.get(), below.get(), MPFR_RNDN);
    mpfr_log(above.get(), above.get(), MPFR_RNDN);
    return result.as_double(mpfr_div(result.get(), above.get(), below.get(), MPFR_RNDN));
}

// SQLite divides doubles, so that its log10(1000) is less than 3.
double quick_logarithm(double base, double x) {
    return static_cast<double>(std::log(static_cast<long double>(x)) / std::log(static_cast<long double>(base)));
}

std::optional<double> real_argument(sqlite3_value* argument) {
    const int type = sqlite3_value_numeric_type(argument);
    if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) return std::nullopt;
    return sqlite3_value_double(argument);
}

// SQLite makes NULL of NaN.
template <double (*function)(double), bool is_logarithm = false>
void of_one_real(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::optional<double> x = real_argument(arguments[0]);
    if (x && (!is_logarithm || *x > 0)) sqlite3_result_double(context, function(*x));
}

template <double (*function)(double, double), bool is_logarithm = false>
void of_two_reals(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::optional<double> x = real_argument(arguments[0]), y = real_argument(arguments[1]);
    if (x && y && (!is_logarithm || (*x > 0 && *x != 1 && *y > 0))) sqlite3_result_double(context, function(*x, *y));
}

}  // namespace

Status register_rounded_math(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"acos", 1, of_one_real<rounded_of_one<mpfr_acos>>},
        {"acosh", 1, of_one_real<rounded_of_one<mpfr_acosh>>},
        {"asin", 1, of_one_real<rounded_of_one<mpfr_asin>>},
        {"asinh", 1, of_one_real<rounded_of_one<mpfr_asinh>>},
        {"atan", 1, of_one_real<rounded_of_one<mpfr_atan>>},
        {"atan2", 2, of_two_reals<rounded_of_two<mpfr_atan2>>},
        {"atanh", 1, of_one_real<rounded_of_one<mpfr_atanh>>},
        {"cos", 1, of_one_real<rounded_of_one<mpfr_cos>>},
        {"cosh", 1, of_one_real<rounded_of_one<mpfr_cosh>>},
        {"exp", 1, of_one_real<rounded_of_one<mpfr_exp>>},
        {"ln", 1, of_one_real<rounded_of_one<mpfr_log>, true>},
        {"log", 1, of_one_real<rounded_of_one<mpfr_log10>, true>},
        {"log", 2, of_two_reals<rounded_logarithm, true>},
        {"log10", 1, of_one_real<rounded_of_one<mpfr_log10>, true>},
        {"log2", 1, of_one_real<rounded_of_one<mpfr_log2>, true>},
        {"pow", 2, of_two_reals<rounded_of_two<mpfr_pow>>},
        {"power", 2, of_two_reals<rounded_of_two<mpfr_pow>>},
        {"sin", 1, of_one_real<rounded_of_one<mpfr_sin>>},
        {"sinh", 1, of_one_real<rounded_of_one<mpfr_sinh>>},
        {"tan", 1, of_one_real<rounded_of_one<mpfr_tan>>},
        {"tanh", 1, of_one_real<rounded_of_one<mpfr_tanh>>},
    };
    return register_scalars(db, functions);
}

Status register_quick_math(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"log", 1, of_one_real<::log10, true>},
        {"log", 2, of_two_reals<quick_logarithm, true>},
        {"log10", 1, of_one_real<::log10, true>},
        {"log2", 1, of_one_real<::log2, true>},
    };
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
