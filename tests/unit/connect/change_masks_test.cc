#include "connect/worker/mirrors/change_masks.h"

#include "base/text.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "sql/column_paths.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

// A stream of the changes of t (id, email, note), after its first inspection.
struct MaskedChanges {
    using Columns = std::vector<std::pair<std::string, std::int32_t>>;

    explicit MaskedChanges(const std::string& masks = "'$.before.email' AS HASH, '$.after.email' AS HASH") {
        const std::string text = concat("CREATE STREAM s (city TEXT FROM '$.after.city') MASK (", masks, ')');
        stream = sql::stream_of(sql::parse_as<sql::CreateStream>(text).value(), text);
        stream.name = "s";
        table.target = "public.t";
        CHECK(inspect({{"id", 1}, {"email", 2}, {"note", 3}}).empty());
    }

    // Returns the masks that the stream gets.
    std::string inspect(const Columns& columns) {
        std::vector<adapters::DatabaseColumn> now;
        for (const auto& [name, number] : columns)
            now.push_back({.name = name, .number = number});
        const std::vector<record::Mask> added = follow_masked_names(stream, table.known_names, table.columns, now);
        stream.schema.masks.insert(stream.schema.masks.end(), added.begin(), added.end());
        table.columns.clear();
        for (const auto& [name, number] : columns)
            table.columns.push_back({number, name, 0, "", ""});
        return sql::masks_text(added);
    }

    std::string refusal(const std::vector<std::string>& names) const {
        const Status checked = check_masked_names(stream, table, names, "src");
        return checked ? "" : checked.error().detail;
    }

    record::Stream stream;
    SourceTable table;
};

TEST_CASE("change masks: a renamed column takes its masks along, and older changes still pass") {
    MaskedChanges m;
    CHECK(m.inspect({{"id", 1}, {"mail", 2}, {"remark", 3}}) ==
          " MASK ('$.before.mail' AS HASH, '$.after.mail' AS HASH)");
    CHECK(m.inspect({{"id", 1}, {"mail", 2}, {"remark", 3}}).empty());
    CHECK(m.refusal({"id", "email", "note"}).empty());
    CHECK(m.refusal({"id", "mail", "note"}).empty());
    CHECK(m.refusal({"id", "mail", "remark"}).empty());
    CHECK(decode_source_table(encode_source_table(m.table)).known_names == m.table.known_names);

    MaskedChanges inner("'$.after.email.user' AS NULL");
    CHECK(inner.inspect({{"id", 1}, {"note", 2}, {"email", 3}}) == " MASK ('$.after.note.user' AS NULL)");
}

TEST_CASE("change masks: a name that no statement and no inspection accounts for is refused") {
    MaskedChanges m;
    CHECK(m.inspect({{"id", 1}, {"email", 2}, {"note", 3}, {"copy", 4}, {"city", 5}}).empty());
    CHECK(m.refusal({"id", "email", "note", "city"}).empty());
    CHECK(m.refusal({"id", "email", "note", "copy"}).starts_with("public.t has the new column copy"));
    CHECK(m.refusal({"id", "between", "note"}).starts_with("public.t has the new column between"));
    CHECK(m.refusal({"id", "note", "email"}).ends_with("RESUME SOURCE src FROM BEGINNING"));
    CHECK(m.inspect({{"id", 1}, {"email", 2}}).empty());
    CHECK(m.refusal({"id", "email", "note"}).empty());
    CHECK(m.refusal({"id", "note"}).ends_with("FROM BEGINNING"));  // email may have had that name for a while
}

TEST_CASE("change masks: a column that is masked in one row, or by its bare name, is masked in both") {
    const auto f = [](const std::string& masks, const std::string& want) {
        CHECK(sql::masks_text(masks_for_both_rows(MaskedChanges(masks).stream, {{"email"}, {"op"}})) == want);
    };
    f("'$.after.email' AS HASH", " MASK ('$.before.email' AS HASH)");
    f("'$.email.user' AS NULL", " MASK ('$.before.email.user' AS NULL, '$.after.email.user' AS NULL)");
    f("'$.before' AS NULL, '$.after.email' AS HASH", "");
    f("'$.before.email' AS NULL, '$.after.email' AS HASH", "");
    f("'$.op' AS NULL, '$.after.absent' AS NULL", "");
}

TEST_CASE("change masks: a mask must be able to hide something") {
    const auto passes = [](const std::string& masks, bool is_first) {
        adapters::DatabaseTable table;
        table.columns = {{.name = "note", .mirrored = {"TEXT"}}, {.name = "doc", .mirrored = {"JSON"}}};
        return check_masks_apply(MaskedChanges(masks).stream, table, is_first, "src").has_value();
    };
    CHECK(passes("'$.after.NOTE' AS NULL, '$.after.doc.pin' AS NULL, '$.before' AS NULL", true));
    CHECK(!passes("'$.after.absent' AS NULL", true));
    CHECK(!passes("'$.absent' AS NULL", true));
    CHECK(passes("'$.after.absent' AS NULL", false));
    CHECK(passes("'$.after.city' AS NULL", true));  // a column of the stream reads it
    CHECK(!passes("'$.after.note.pin' AS NULL", false));
    CHECK(passes("'$.after.note.pin' AS NULL, '$.after.note' AS HASH", false));
}

TEST_CASE("change masks: a stream that masks no column takes every name") {
    MaskedChanges m("'$.before' AS NULL");
    CHECK(m.table.known_names.empty());
    CHECK(m.refusal({"anything"}).empty());
}

// limit: Connectors: names that a mirror remembers
TEST_CASE("a mirror remembers the last 256 names of its masked columns") {
    MirrorMasks masks(MaskedChanges("'$.email' AS HASH").stream.schema.masks, {}, 0);
    for (int n = 0; n < 1000; ++n) {
        (void)masks.protect(concat("name", n), "email", false);
        if (n == 255) CHECK_FALSE(masks.paths_of("name0").empty());
    }
    CHECK(masks.history().names.size() == 256);
    CHECK((masks.paths_of("name743").empty() && !masks.paths_of("name744").empty()));
}

}  // namespace
}  // namespace weir::connect
