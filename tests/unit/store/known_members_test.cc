#include "store/detail/known_members.h"

#include "base/concat.h"

#include <catch2/catch_test_macros.hpp>

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

// `doc` is JSON, `raw` has no type, and `n` is an integer.
std::vector<record::Column> columns_with_members() {
    std::vector<record::Column> columns(3);
    columns[0].name = "doc";
    columns[1].name = "raw";
    columns[2].name = "n";
    columns[0].type = columns[1].type = record::ColumnType::json;
    columns[1].is_untyped = true;
    columns[2].type = record::ColumnType::integer;
    return columns;
}

// A batch that has the members `a` and `b` of `doc`, and has the values of `a` also as those of `raw`.
struct BatchOfMembers {
    BatchOfMembers() {
        using CellKind = record::MemberValues::Kind;
        const record::MemberValues::Cell x{CellKind::text, 1, 0, "x"}, y{CellKind::text, 2, 0, "y"};
        a.rows = {x, y, x, {CellKind::integer, 3, 7, {}}, {}, {CellKind::real, 4, std::bit_cast<std::int64_t>(2.5), {}},
                  x};
        b.rows = {x, x, y, x, x, x, x};
        batch.columns.resize(3);
        batch.columns.member = [this](std::size_t,
                                      const std::vector<std::string>& path) -> const record::MemberValues* {
            if (path.empty() || path[0] == "a") return &a;
            return path[0] == "b" ? &b : nullptr;
        };
    }

    // `reads`: how often `sql` names each column.
    std::vector<KnownMembers> known(const std::string& sql, const std::vector<std::size_t>& reads) const {
        std::vector<KnownMembers> all = find_known_members(columns_with_members(), {&sql, 1}, reads);
        for (std::size_t c = 0; c < all.size(); ++c)
            all[c].use(batch, c);
        return all;
    }

    record::MemberValues a, b;
    record::ColumnBatch batch;
};

TEST_CASE("known members: a column has them only if nothing else reads it") {
    const auto f = [](const std::vector<std::string>& expressions, std::size_t reads, const std::string& want) {
        INFO(expressions[0]);
        const std::vector<std::size_t> all_reads{reads, 0, 0};
        const std::vector<KnownMembers> known = find_known_members(columns_with_members(), expressions, all_reads);
        std::string paths;
        for (const KnownMembers::Member& member : known.at(0).members) {
            for (const std::string& name : member.path)
                append_all(paths, "/", name);
            paths += ';';
        }
        CHECK(paths == want);
        CHECK(known.at(1).members.empty());
    };
    f({"doc ->> 'a'"}, 1, "/a;");
    f({"DOC ->> '$.a.b'"}, 1, "/a/b;");
    f({"doc ->> 'a' = 'x'", "coalesce(doc ->> 'b', doc ->> 'a')"}, 3, "/a;/b;");
    f({"doc ->> 'a'", "length(doc)"}, 2, "");
    for (const char* const other :
         {"doc -> 'b'", "doc ->> 0", "doc ->> '0'", "doc ->> ''", "doc ->> '$'", "doc ->> 'b.c'", "doc ->> '$.b[0]'"})
        f({other, "doc ->> 'a'"}, 2, "");
}

TEST_CASE("known members: they answer only for a batch that has all of them") {
    const BatchOfMembers source;
    CHECK(!source.known("(doc ->> 'a') || (doc ->> 'c')", {2, 0, 0}).at(0).has_values);
    KnownMembers doc = source.known("(doc ->> 'a') || (doc ->> '$.b')", {2, 0, 0}).at(0);
    REQUIRE(doc.has_values);
    doc.row = 3;
    CHECK(doc.value("a").integer == 7);
    CHECK(doc.value("$.b").text == "x");
    doc.row = 4;
    CHECK(doc.value("a").type == ValueType::null);
    doc.row = 5;
    CHECK(doc.value("a").real == 2.5);
    doc.use(record::ColumnBatch(), 0);
    CHECK(!doc.has_values);
}

TEST_CASE("known members: a term is evaluated once for each combination of their values") {
    const BatchOfMembers source;
    // `want` has, for each row, the row that is evaluated for it, or '-' if its result is given.
    const auto f = [&source](const std::string& sql, const std::vector<std::size_t>& reads, const std::string& want,
                             const std::vector<std::uint32_t>& rows = {0, 1, 2, 3, 4, 5, 6}) {
        INFO(sql);
        const std::vector<KnownMembers> known = source.known(sql, reads);
        const MemberTerm term(columns_with_members(), sql, reads[0] + reads[1] + reads[2], known);
        std::vector<std::uint32_t> distinct, places;
        term.choose(rows, distinct, places);
        std::string got;
        for (const std::uint32_t place : places)
            got += place == MemberTerm::is_given ? "-" : std::to_string(distinct.at(place));
        CHECK(got == want);
        if (got.find('-') != std::string::npos) CHECK(term.given(3).integer == 7);
    };
    f("upper(doc ->> 'a')", {1, 0, 0}, "0103450");
    f("upper(doc ->> 'a')", {1, 0, 0}, "22", {2, 6});
    f("upper(raw)", {0, 1, 0}, "0103450");
    f("(doc ->> 'a') || (doc ->> 'b')", {2, 0, 0}, "020", {0, 2, 6});
    f("(weir_number(doc ->> 'a'))", {1, 0, 0}, "010---0");
    f("raw", {0, 1, 0}, "010---0");
    f("weir_number(doc ->> 'a') + 1", {1, 0, 0}, "0103450");
    f("(doc ->> 'a') || n", {1, 0, 1}, "0123456");
    f("upper(doc ->> 'c')", {1, 0, 0}, "0123456");
    // With two slots, the codes 1 and 3 share one.
    f("upper(doc ->> 'a')", {1, 0, 0}, "03", {0, 3});
}

}  // namespace
}  // namespace weir::store::detail
