#include "postgres/command.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::postgres {
namespace {

std::string described_command(std::string_view statement) {
    auto parsed = parse_command(statement);
    if (!parsed) return parsed.error().state + " at " + std::to_string(parsed.error().position);
    const Command& command = parsed.value();
    std::string text = command.tag + '|' + command.name.value_or("") + '|' + command.text;
    for (const auto& [name, value] : command.variables)
        text += name + '=' + value.value_or("default") + ';';
    return text;
}

TEST_CASE("a semicolon in a string, a name or a comment does not end a statement") {
    for (const std::string first : {"a ';''';", "a E'\\';';", "a '\\';", "a \";\";", "a $x$ $$; $x$;", "a $1;",
                                    "a E'\\ud800;';", "a /* /* ; */ ; */;", "a -- ;\n;", ";"})
        CHECK(statement_size(first + " b;") == first.size());
    CHECK(statement_size("a '; b") == 6);
    CHECK(is_blank(" ; -- a\n /* b */ ;"));
    CHECK(!is_blank("/* a"));
}

TEST_CASE("commands of a session are read by PostgreSQL's grammar") {
    const auto f = [](const char* statement, const char* want) { CHECK(described_command(statement) == want); };
    f("start transaction isolation level repeatable read, read only",
      "START TRANSACTION||transaction_isolation=repeatable read;transaction_read_only=on;");
    f("SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE", "SET||default_transaction_read_only=off;");
    f("SET application_name = E'\\x41\\102\\u00e9\\t'", "SET||application_name=AB\u00e9\t;");
    f("SET application_name = E'\\ud800'", "42601 at 23");
    f("SET TIME ZONE -3.5", "SET||timezone=-3.5;");
    f("set search_path = \"A\", b;", "SET||search_path=A, b;");
    f("SHOW TRANSACTION ISOLATION LEVEL", "SHOW|transaction_isolation|");
    f("SHOW STREAMS", "SHOW||SHOW STREAMS");
    f("ROLLBACK WORK TO SAVEPOINT \"P\"", "ROLLBACK|P|");
    f("DECLARE c NO SCROLL CURSOR WITH HOLD FOR SELECT 1", "DECLARE CURSOR|c|SELECT 1");
    f("COPY s.\"T\" (a, b) TO STDOUT", "COPY||SELECT a, b FROM s.\"T\" ");
    f("COPY (SELECT (1)) TO STDOUT CSV HEADER", "COPY||SELECT (1)");
    f("COPY t TO '/tmp/t'", "0A000 at 10");
    f("COPY t TO STDOUT (ENCODING 'latin1')", "0A000 at 18");
    f("COPY t FROM '/tmp/t'", "0A000 at 12");
    f("COPY t (a) FROM STDIN CSV WHERE a > 1", "0A000 at 26");
    f("INSERT INTO t VALUES (1) RETURNING t.a AS b, *;", "INSERT 0||INSERT INTO t VALUES (1) RETURNING t.a AS b, *;");
    f("INSERT INTO t VALUES (1) RETURNING a,", "42601 at 37");
    f("SET TIME ZONE INTERVAL '-08:00' HOUR TO MINUTE", "SET||timezone=<-08:00>+08:00;");
    f("FETCH BACKWARD 2 FROM c", "55000 at 6");
    f("COMMIT now", "42601 at 7");
}

TEST_CASE("a table's columns get the clauses that give them PostgreSQL's meaning") {
    const auto f = [](const char* statement, const char* want) {
        const ColumnClauses all{.adds_local = true, .adds_if_absent = true, .set_if_absent = true};
        CHECK(with_column_clauses(parse_command(statement).value(), all, nullptr) == want);
    };
    f("CREATE STREAM s (a timestamp, b timestamp, c timestamp FROM TIMESTAMP, EVENT TIME b)",
      "CREATE STREAM s (a timestamp\n(6) \nLOCAL , b timestamp\n(6) , c timestamp \n(6) FROM TIMESTAMP, EVENT TIME b)");
    f("CREATE TABLE t (int int PRIMARY KEY, b bigint CHECK (b::int > 0), c int2 DEFAULT 1)",
      "CREATE TABLE t (int int \nBITS 32 PRIMARY KEY, b bigint CHECK (b::int > 0), c int2 \nBITS 16 DEFAULT 1\nIF "
      "ABSENT )");
    f("ALTER TABLE t ALTER a SET DEFAULT 5, ALTER b DROP DEFAULT, ALTER COLUMN c SET DATA TYPE int, DROP int",
      "ALTER TABLE t ALTER a SET DEFAULT 5\nIF ABSENT , ALTER b DROP DEFAULT, ALTER COLUMN c SET DATA TYPE int\nBITS "
      "32 , DROP int");
}

}  // namespace
}  // namespace weir::postgres
