// The table of types/ against what connections have, and the functions of SEMANTICS 4. Expected texts are PostgreSQL's.
#include "store/expression.h"
#include "types/functions.h"
#include "unit/store/batch_builder.h"
#include "unit/store/reader_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <cmath>
#include <limits>
#include <set>
#include <string>

namespace weir::store {
namespace {

TEST_CASE("every function that a query may call has a row, and every row has a function") {
    ReaderFixture f;
    std::set<std::pair<std::string, std::int64_t>> present;  // name, number of arguments
    REQUIRE(f.reader->query_internal(
        "PRAGMA function_list", [&](const std::vector<Value>& row) { present.emplace(row[0].text, row[4].integer); }));
    std::set<std::string, std::less<>> names;
    for (const auto& [name, arguments] : present) {
        INFO(name << " of " << arguments);
        names.insert(name);
        if (name == "json_valid" && arguments == 2) continue;  // from SQLite 3.45 on; a name is allowed as a whole
        const auto count = static_cast<std::size_t>(arguments < 0 ? 1 : arguments);
        if (const types::Function* row = types::find_function(name, count)) {
            CHECK((arguments < 0 || row->parameters.accepts(count)));
            continue;
        }
        std::string call = "SELECT \"" + name + "\"(";
        for (std::size_t i = 0; i < count; ++i)
            call += i == 0 ? "1" : ", 1";
        CHECK(f.run(call + ")") == "error: forbidden");
    }
    for (const types::Function& row : types::all_functions()) {
        INFO(row.name);
        const bool is_replaced_by_binder = row.name.starts_with("counter_") || row.name == "histogram_percentile";
        CHECK((row.kind == types::Kind::table || is_replaced_by_binder || names.contains(row.name)));
    }
}

TEST_CASE("a flow can call a scalar function from the SEMANTICS that its row names") {
    const record::Schema schema = make_schema({{"x", record::ColumnType::text}});
    for (const types::Function& row : types::all_functions()) {
        const bool is_special = row.name.starts_with('-') || row.name == "likelihood" || row.name == "zeroblob";
        if (row.kind != types::Kind::scalar || is_special) continue;
        std::string call = std::string(row.name) + "(";
        for (std::size_t i = 0; i < std::max<std::size_t>(row.parameters.required, row.parameters.count > 0); ++i)
            call += i == 0 ? "'a'" : ", x";
        if (row.name == "strftime") call += ", x";  // without a time it reads the clock
        for (const int semantics : {1, 2, 3, 4, 5, 7, 8}) {
            INFO(call << ") with SEMANTICS " << semantics);
            const auto compiled = Expression::compile(schema, {call + ")"}, Use::again, {}, semantics);
            CHECK(static_cast<bool>(compiled) == types::is_allowed(row, semantics, true));
        }
    }
}

TEST_CASE("hashes, repeat, chr and initcap") {
    ReaderFixture f;
    const auto gives = [&f](const std::string& call, const std::string& want) {
        CHECK(f.run("SELECT " + call) == want);
    };
    gives("md5('abc'), md5(NULL)", "'900150983cd24fb0d6963f7d28e17f72',null");
    gives("encode(sha256(''), 'hex')", "'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'");
    gives("encode(sha256('abc'), 'base64')", "'ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0='");
    gives("repeat('ab', 3), repeat('ab', -1), repeat('', 9e18)", "'ababab','',''");
    gives("chr(8364), initcap('élan VITAL-o''neil 2nd—x')", "'€','Élan Vital-O'Neil 2nd—X'");
    for (const char* call : {"repeat('ab', 1 << 62)", "chr(0)", "chr(55296)", "chr(1114112)", "encode('a', 'x')"})
        CHECK(f.run(std::string("SELECT ") + call).starts_with("error"));
}

TEST_CASE("to_char of times and of numbers") {
    ReaderFixture f;
    const auto gives = [&f](const std::string& value, const std::string& format, const std::string& want) {
        CHECK(f.run("SELECT to_char(" + value + ", '" + format + "')") == "'" + want + "'");
    };
    const std::string time = "'2027-01-02T00:05:09.070Z'";
    gives(time, "YYYY-MM-DD\"T\"HH24:MI:SS.US", "2027-01-02T00:05:09.070000");
    gives(time, "Day, FMMonth FMDDth, hh12 am", "Saturday , January 2nd, 12 am");
    gives(time, "IYYY-IW-ID Q DDD J DY mon", "2026-53-6 1 002 2461408 SAT jan");
    gives("1234.5", "9,999.99", " 1,234.50");
    gives("-0.5", "999.99", "   -.50");
    gives("9.995", "FM990.00", "10.00");
    gives("12.5", "FM999.999", "12.5");
    gives("7", "000", " 007");
    gives("-7", "999PR", "  <7>");
    gives("1000", "999", " ###");
    gives("'9223372036854775807'", "FM9999999999999999999", "9223372036854775807");
    CHECK(
        f.run(
            "SELECT weir_interval_to_char(93784005, 'HH24:MI:SS.MS'), weir_interval_to_char(-93784005, 'FMDD HH24')") ==
        "'26:03:04.005','-1 02'");
    CHECK(f.run("SELECT to_char('soon', 'YYYY')") == "null");
    for (const char* call : {"to_char(5, 'YYYY')", "to_char(5, 'L99')", "to_char('2027-01-02', 'RM')"})
        CHECK(f.run(std::string("SELECT ") + call).starts_with("error"));
}

TEST_CASE("generate_series") {
    ReaderFixture f;
    const auto gives = [&f](const std::string& arguments, const std::string& want) {
        CHECK(f.run("SELECT * FROM generate_series(" + arguments + ")") == want);
    };
    gives("1, 3", "1 2 3");
    gives("5, 1, -2", "5 3 1");
    gives("3, 1", "");
    gives("1, NULL", "");
    gives("9223372036854775806, 9223372036854775807", "9223372036854775806 9223372036854775807");
    gives("0, 0.3, 0.1", "0.000000 0.100000 0.200000 0.300000");
    for (const char* arguments : {"1", "1, 3, 0", "'a', 'b'", "'2027-01-01', '2027-01-02'"})
        CHECK(f.run(std::string("SELECT * FROM generate_series(") + arguments + ")").starts_with("error"));
    CHECK(f.run("SELECT weir_date(value) FROM generate_series('2027-01-31', '2027-04-01', '1 month')") ==
          "'2027-01-31' '2027-02-28' '2027-03-28'");
    CHECK(f.run("SELECT count(*) FROM generate_series(1, 3) a, generate_series(1, a.value)") == "6");
}

TEST_CASE("a flow's logarithms, powers and angles are correctly rounded") {
    const auto real_of = [](const std::string& call) {
        auto expression = Expression::compile({}, {call}, Use::again, {}, 4);
        REQUIRE(expression);
        record::ColumnBatch one_row;
        one_row.rows = 1;
        Evaluated result;
        REQUIRE(expression.value()->evaluate(one_row, {}, result));
        return result.values[0].type == ValueType::real ? result.values[0].real : std::nan("");
    };
    CHECK(real_of("exp(1)") == 0x1.5bf0a8b145769p+1);
    CHECK(real_of("ln(2)") == 0x1.62e42fefa39efp-1);
    CHECK(real_of("sin(1e22)") == -0x1.b453ab76bf397p-1);
    CHECK(real_of("log10(1000) + log(10, 1000) + log(0.5, 8)") == 3);
    CHECK(real_of("pow(2, -1074)") == std::numeric_limits<double>::denorm_min());
    CHECK(real_of("pow('2', 1023)") == 0x1p1023);
    CHECK(std::isinf(real_of("exp(1e300)")));
    for (const char* call : {"ln(0)", "ln('x')", "acos(2)", "pow(-8, 0.5)", "log(1, 5)", "sin(NULL)"})
        CHECK(std::isnan(real_of(call)));
    CHECK(ReaderFixture().run("SELECT log10(1000) = 3, log(1000) = 3, log(10, 1000) = 3") == "1,1,1");
}

}  // namespace
}  // namespace weir::store
