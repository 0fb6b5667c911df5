#include "connect/worker/mirrors/migration_plan.h"

#include "adapters/postgres_rows.h"
#include "base/text.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "sql/settle_stream.h"
#include "sql/stream_statements.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace weir::connect {
namespace {

adapters::DatabaseColumn their(std::int32_t number, const std::string& name, const std::string& type = "int4") {
    const std::map<std::string, std::uint32_t> ids{{"int8", 20}, {"int4", 23}, {"text", 25}};
    return {name, ids.at(type), -1, type, number == 1, number};
}

// A filled mirror of t (id int PRIMARY KEY, total int, note text). A test changes `columns`, and asks for the plan.
struct Migrating {
    explicit Migrating(const std::string& own = "id INTEGER PRIMARY KEY, total INTEGER, note TEXT",
                       const std::string& clauses = "") {
        const std::string text = concat("CREATE TABLE t (", own, ") ", clauses);
        auto create = sql::parse_as<sql::CreateStream>(text).value();
        REQUIRE(sql::settle_stream(create, nullptr, format_newest));
        auto stream = std::make_shared<record::Stream>(sql::stream_of(create, text));
        stream->name = "t";
        mirror = stream;
        state.is_filled = true;
        for (const adapters::DatabaseColumn& column : columns)
            state.columns.push_back(
                {column.number, column.name, column.type_id, adapters::mirrored_type(column), column.name});
    }

    // Returns the clauses without quotes, or the error.
    std::string run() {
        adapters::DatabaseTable now;
        now.name = "public.t";
        now.columns = columns;
        for (std::size_t c = 0; c < columns.size(); c++) {
            now.columns[c].mirrored = adapters::mirror_form_of(columns[c]);
            if (columns[c].is_key) now.key.push_back(c);
        }
        const Result<MigrationPlan> planned = plan_migration({mirror, state, "s", 77}, now, options);
        if (!planned) return planned.error().detail;
        plan = planned.value();
        std::string text = join_with(plan.clauses, ", ");
        std::erase(text, '"');
        return text;
    }

    std::vector<adapters::DatabaseColumn> columns{their(1, "id"), their(2, "total"), their(3, "note", "text")};
    record::StreamPtr mirror;
    SourceTable state;
    MigrationOptions options{.alters = true, .adds = true, .retypes = true};
    MigrationPlan plan;
};

TEST_CASE("migration plan: an unchanged table needs nothing") {
    Migrating m;
    CHECK(m.run().empty());
    CHECK(!m.plan.lacks_values);
    CHECK(m.plan.columns.size() == 3);
}

TEST_CASE("migration plan: a new column is staged only if old rows have values in it") {
    Migrating m;
    m.columns.push_back(their(4, "_key"));
    CHECK(m.run() == "ADD COLUMN _own_key INTEGER BITS 32");
    CHECK(m.plan.columns[3].path == "_own_key");
    CHECK(!m.plan.lacks_values);
    m.columns[3].name = "tax";
    m.columns[3].has_missing = true;
    CHECK(m.run() == "ADD COLUMN _weir_next_4 INTEGER BITS 32 FROM '$.tax'");
    CHECK(m.plan.final_clauses == std::vector<std::string>{"ADD COLUMN \"tax\" INTEGER BITS 32"});
    CHECK(m.plan.columns[3].is_staged());
    m.state.is_filled = false;
    CHECK(m.run() == "ADD COLUMN tax INTEGER BITS 32");
    CHECK(m.plan.lacks_values);
    m.options.adds = false;
    CHECK(m.run().empty());
    CHECK(m.plan.columns[3].path.empty());
}

TEST_CASE("migration plan: a column that was dropped here stays away, and an old staging column goes") {
    CHECK(Migrating("id INTEGER PRIMARY KEY, total INTEGER, _weir_next_9 TEXT").run() == "DROP COLUMN _weir_next_9");
}

TEST_CASE("migration plan: a dropped column stays while a flow reads it") {
    Migrating m;
    m.columns.pop_back();
    CHECK(m.run() == "DROP COLUMN note");
    m.options.read_columns = {"note"};
    CHECK(m.run().empty());
    CHECK(m.plan.columns.at(2).is_dropped);
    CHECK(m.plan.columns.at(2).dropped_ms == 77);
}

TEST_CASE("migration plan: a rename is followed, unless the name was chosen here or the new one is taken") {
    const auto f = [](const std::string& own, const std::string& want) {
        Migrating m("id INTEGER PRIMARY KEY, note TEXT, " + own);
        m.columns[1].name = "amount";
        CHECK(m.run() == want);
        CHECK(m.plan.columns.at(1).path == "total");
        CHECK(!m.plan.lacks_values);
    };
    f("total INTEGER", "RENAME COLUMN total TO amount");
    f("mine INTEGER FROM '$.total'", "");
    f("total INTEGER, amount TEXT", "");
}

TEST_CASE("migration plan: two columns swap their names, and remember the former ones") {
    Migrating m;
    std::swap(m.columns[1].name, m.columns[2].name);
    CHECK(m.run() ==
          "RENAME COLUMN total TO renamed_column_0, RENAME COLUMN note TO renamed_column_1, "
          "RENAME COLUMN renamed_column_0 TO note, RENAME COLUMN renamed_column_1 TO total");
    CHECK(m.plan.columns[0].former_names.empty());
    CHECK(m.plan.columns[1].former_names == MirroredColumn::FormerNames{{"total", 77}});
}

TEST_CASE("migration plan: a column remembers its first name and its last ones") {
    Migrating m;
    m.options = {};
    for (int n = 0; n < 20; n++) {
        m.columns[1].name = concat("name_", n);
        CHECK(m.run().empty());
        m.state.columns = m.plan.columns;
    }
    const MirroredColumn::FormerNames& names = m.plan.columns[1].former_names;
    CHECK(concat(names.size(), ' ', names.front().first, ' ', names.back().first) == "8 total name_18");
}

TEST_CASE("migration plan: a new column with a renamed one's name gets a path of its own") {
    Migrating m;
    m.columns[1].name = "total_old";
    m.columns.push_back(their(4, "total"));
    CHECK(m.run() == "RENAME COLUMN total TO total_old, ADD COLUMN total INTEGER BITS 32 FROM '$.column_4'");
}

TEST_CASE("migration plan: a column that takes a dropped one's name takes its place") {
    Migrating m;
    m.options.read_columns = {"total"};
    m.columns = {their(1, "id"), their(3, "total", "text")};
    CHECK(m.run() == "DROP COLUMN total, RENAME COLUMN note TO total");
    m.columns = {their(1, "id"), their(3, "note", "text"), their(4, "total")};
    CHECK(m.run() == "ADD COLUMN _weir_next_4 INTEGER BITS 32 FROM '$.column_4'");
    m.options = {};
    CHECK(m.run().empty());
    CHECK(m.plan.columns.at(2).path == "total");
    CHECK(m.plan.lacks_values);
}

TEST_CASE("migration plan: a new type is converted if that loses nothing, and else staged or refused") {
    Migrating m;
    m.columns[1] = their(2, "total", "text");
    CHECK(m.run() == "ALTER COLUMN total TYPE TEXT");
    m.options.retypes = false;
    CHECK(m.run().ends_with("Change or drop that column, then RESUME SOURCE s"));
    m.options.obstacle = "v reads it";
    CHECK(m.run().ends_with("Remove what is in the way, then RESUME SOURCE s. v reads it"));
    m.columns = {their(1, "id"), their(2, "total", "int8"), their(3, "note")};
    CHECK(m.run().starts_with("column note of public.t now needs the type INTEGER"));
    m.options.obstacle.clear();  // the mirror does not follow migrations, so TEXT is the user's choice
    CHECK(m.run().empty());
    m.options.retypes = true;
    CHECK(m.run() == "ADD COLUMN _weir_next_3 INTEGER BITS 32 FROM '$.column_3'");
}

TEST_CASE("migration plan: an integer widens with its source, and an older source gets no BITS") {
    Migrating narrow("id INTEGER BITS 32 PRIMARY KEY, total INTEGER BITS 32, note TEXT");
    CHECK(narrow.run().empty());
    narrow.columns[1] = their(2, "total", "int8");
    CHECK(narrow.run() == "ALTER COLUMN total TYPE INTEGER");
    Migrating older;
    older.options.created_in = Format::v10;
    CHECK(older.run().empty());
    older.columns[1] = their(2, "total", "int8");
    older.columns.push_back(their(4, "tax"));
    CHECK(older.run() == "ADD COLUMN tax INTEGER");
}

TEST_CASE("migration plan: another key needs a copy, and no key is refused") {
    Migrating m;
    m.columns[2].is_key = true;
    CHECK(m.run() == "SET FOLLOW MIGRATIONS ON");
    CHECK(m.plan.key == std::vector<std::string>{"id", "note"});
    CHECK(m.plan.lacks_values);
    m.options.retypes = false;
    CHECK(m.run().starts_with("the key of public.t has changed to (id, note)"));
    m.columns[0].is_key = m.columns[2].is_key = false;
    CHECK(m.run().starts_with("table t cannot be a mirror: public.t has no primary key"));
}

TEST_CASE("migration plan: a table of one's own must have the key, and read whole columns") {
    const auto f = [](const std::string& own, const std::string& want) {
        Migrating m(own);
        m.state = {};
        m.options = {};
        CHECK(m.run() == (want.empty() ? "" : "table t cannot be a mirror: " + want));
    };
    f("id TEXT PRIMARY KEY", "");
    f("id INTEGER, total INTEGER PRIMARY KEY", "its key must be (id)");
    f("id BOOLEAN PRIMARY KEY", "its key column id must be INTEGER, or different keys could become one");
    f("id INTEGER PRIMARY KEY, a TEXT FROM '$.note.a'", "its column a must read a whole column");
}

Migrating with_masked_note(const std::string& mask = "'$.note' AS HASH", const std::string& clauses = "") {
    return Migrating("id INTEGER PRIMARY KEY, total INTEGER, note TEXT", concat("MASK (", mask, ") ", clauses));
}

TEST_CASE("migration plan: an unchanged table with a mask needs nothing, also with the state of version 0.8") {
    Migrating m = with_masked_note();
    CHECK(m.run().empty());
    CHECK(!m.plan.lacks_values);
    CHECK(last_mask_warning_ms(m.plan.masks) == 0);
}

TEST_CASE("migration plan: a new column with a masked column's name gets its mask, and a type for it") {
    const auto f = [](const std::string& mask, const std::string& type, const std::string& want) {
        Migrating m = with_masked_note(mask);
        m.columns[2].name = "old";
        m.columns.push_back(their(4, "note", type));
        CHECK(m.run().find(want) != std::string::npos);
        CHECK(last_mask_warning_ms(m.plan.masks) == 0);
    };
    f("'$.note' AS LAST 4", "int4", "note TEXT FROM '$.column_4', ADD MASK ('$.column_4' AS LAST 4)");
    f("'$.note' AS NULL", "int4", "note INTEGER BITS 32 FROM '$.column_4'");
    f("'$.note.mail' AS HASH", "text", "the MASK cannot apply because it is not JSON");
}

TEST_CASE("migration plan: a column that is renamed to a remembered name gets the mask and a copy") {
    Migrating m = with_masked_note();
    m.columns[2].name = "remark";
    m.options = {};
    CHECK(m.run().empty());
    m.state.columns = m.plan.columns;
    m.state.columns.pop_back();
    m.state.masks = m.plan.masks;
    m.columns = {their(1, "id"), their(2, "Remark")};
    CHECK(m.run().find("the MASK cannot apply because t.total is not TEXT") != std::string::npos);
    m.options.alters = true;
    CHECK(m.run() == "RENAME COLUMN total TO Remark, ALTER COLUMN Remark TYPE TEXT, ADD MASK ('$.total' AS HASH)");
    CHECK(m.plan.lacks_values);
    CHECK(m.plan.masks.masked_late == MaskHistory::Times{{"Remark", 77}});
    m.mirror = Migrating().mirror;  // after DROP MASK
    CHECK(m.run() == "RENAME COLUMN total TO Remark");
    CHECK(m.plan.masks.names.empty());
}

TEST_CASE("migration plan: a key or a customer's column cannot take a masked name") {
    const auto f = [](std::size_t column, const std::string& want) {
        Migrating m = with_masked_note("'$.note' AS HASH", "PER CUSTOMER (total)");
        std::swap(m.columns[column].name, m.columns[2].name);
        CHECK(m.run().find(want) != std::string::npos);
    };
    f(0, "the MASK cannot apply because it is part of the key");
    f(1, "the MASK cannot apply because it is the column of PER CUSTOMER");
}

TEST_CASE("migration plan: after a swap, a column of the same type in the same place gets the mask") {
    const auto f = [](bool is_swap, std::vector<adapters::DatabaseColumn> columns, bool want) {
        Migrating m = with_masked_note();
        if (is_swap) m.state.columns[2].number = 0;
        m.columns = std::move(columns);
        const std::string clauses = m.run();
        if (clauses.find("may get masked values") != std::string::npos) {
            CHECK((clauses.find("ADD COLUMN mail") == std::string::npos) == want);
            return;
        }
        CHECK(want);
        CHECK(clauses.ends_with("'$.mail' AS HASH)"));
        CHECK(m.plan.masks.dropped == MaskHistory::Times{{"note", 77}});
        CHECK(m.plan.masks.added.back() == "mail");
    };
    f(true, {their(1, "id"), their(2, "total"), their(4, "mail", "text")}, true);
    f(true, {their(1, "id"), their(5, "first"), their(2, "total"), their(4, "mail", "text")}, true);
    f(true, {their(1, "id"), their(2, "total"), their(5, "number"), their(4, "mail", "text")}, true);
    f(true, {their(1, "id"), their(2, "total"), their(5, "number"), their(6, "x", "text"), their(4, "mail", "text")},
      false);
    f(true, {their(1, "id"), their(2, "total"), their(4, "mail")}, false);
    f(true, {their(1, "id"), their(4, "mail", "text"), their(2, "total")}, false);
    f(false, {their(1, "id"), their(2, "total"), their(4, "mail", "text")}, false);
}

TEST_CASE("migration plan: a new column does not get a path with the mask of another name") {
    Migrating m = with_masked_note("'$.column_4' AS NULL");
    m.columns[1].name = "total_old";
    m.columns.push_back(their(4, "total"));
    CHECK(m.run().find("ADD COLUMN total INTEGER BITS 32 FROM '$.column_5'") != std::string::npos);
}

TEST_CASE("migration plan: a masked mirror gets no new column that no statement has named") {
    const auto f = [](const std::string& own, const std::string& masks, bool follows, const std::string& want) {
        Migrating m("id INTEGER PRIMARY KEY, total INTEGER, note TEXT" + own,
                    concat("MASK ('$.note' AS HASH", masks, ')'));
        if (!follows) m.options = {};
        m.columns.push_back(their(4, "city", "text"));
        CHECK(m.run() == want);
    };
    f("", "", true,
      "public.t has the new column city, which may get masked values. To mask one, run ALTER TABLE t ADD MASK "
      "('$.city' AS HASH). For clear text, run ALTER TABLE t ADD COLUMN city TEXT. Then RESUME SOURCE s");
    f("", "", false, "");
    f(", city TEXT", "", true, "");
    f("", ", '$.city' AS NULL", true, "ADD COLUMN city TEXT");
}

TEST_CASE("migration plan: in a state of version 0.8, the columns after a masked one count as added") {
    Migrating m("id INTEGER PRIMARY KEY, total TEXT, note TEXT", "MASK ('$.total' AS HASH)");
    for (MirroredColumn& column : m.state.columns)
        column.own_number = column_at(*m.mirror, column.path)->number;
    CHECK(m.run().empty());
    CHECK(m.plan.masks.added == std::vector<std::string>{"note"});
    m.state.masks.knows_added = true;
    CHECK(m.run().empty());
    CHECK(m.plan.masks.added.empty());
}

}  // namespace
}  // namespace weir::connect
