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
                                    "a /* /* ; */ ; */;", "a -- ;\n;", ";"})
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
    f("INSERT INTO t VALUES (1) RETURNING t.a AS b, *;", "INSERT 0||INSERT INTO t VALUES (1) ");
    f("INSERT INTO t VALUES (1) RETURNING a,", "42601 at 37");
    f("SET TIME ZONE INTERVAL '-08:00' HOUR TO MINUTE", "SET||timezone=<-08:00>+08:00;");
    f("FETCH BACKWARD 2 FROM c", "55000 at 6");
    f("COMMIT now", "42601 at 7");
}

}  // namespace
}  // namespace weir::postgres
