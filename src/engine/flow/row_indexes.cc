#include "flow/row_indexes.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/text.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view bound_clause = " WHERE _k <= x'";
constexpr std::size_t indexed_bytes_max = 8 * limits::mib;  // in one slice

Result<std::vector<std::string>> fields_of_index(ViewDatabase& database, const std::string& name) {
    const auto listed = TRY(database.prepare("SELECT name FROM pragma_index_info(?1) ORDER BY seqno"));
    listed->bind(1, store::Value::of(std::string_view(name)));
    std::vector<std::string> fields;
    while (TRY(listed->step()))
        fields.emplace_back(listed->column(0).text);
    return fields;
}

}  // namespace

Result<std::vector<RowIndex>> read_row_indexes(ViewDatabase& database, const std::string& table) {
    const auto listed = TRY(database.prepare(
        "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'index' AND name GLOB '*#*' AND ?1 IN ('', "
        "tbl_name)"));
    listed->bind(1, store::Value::of(std::string_view(table)));
    std::vector<RowIndex> all;
    while (TRY(listed->step())) {
        RowIndex& index = all.emplace_back(RowIndex{std::string(listed->column(0).text), {}});
        index.table = listed->column(1).text;
        index.fields = TRY(fields_of_index(database, index.name));
        const std::string_view sql = listed->column(2).text;
        if (!sql.ends_with('\'')) continue;
        const std::size_t from = sql.rfind(bound_clause) + bound_clause.size();
        index.built_through = from_hex(sql.substr(from, sql.size() - 1 - from));
        if (!index.built_through) return make_error(Errc::corrupt, "the index ", index.name, " has a malformed bound");
    }
    return all;
}

std::string RowIndex::ddl() const {
    return concat("CREATE INDEX ", store::quote_name(name), " ON ", store::quote_name(table), '(',
                  join_with(fields, ", "), ')',
                  built_through ? concat(bound_clause, to_hex(*built_through), '\'') : "");
}

Result<std::vector<std::string>> fields_of_key_index(ViewDatabase& database, const std::string& table) {
    return fields_of_index(database, table + "_by_key");
}

// Even an index of no rows would make SQLite scan the table. So an empty table lends it an empty b-tree.
Result<RowIndex> begin_row_index(ViewDatabase& database, RowIndex index) {
    CHECK(!index.fields.empty());
    append_all(index.name, '#', TRY(database.connection().integer("PRAGMA schema_version")));
    index.built_through = "";
    // A view without groups has one row, whose key may be empty and so within the first bound.
    if (TRY(database.connection().integer(concat("SELECT 1 FROM ", index.table, " LIMIT 1 OFFSET 1"))) == 0) {
        index.built_through.reset();
        TRY(database.exec(index.ddl()));
        return index;
    }
    TRY(database.exec(concat("CREATE TABLE _lender(c); CREATE INDEX ", store::quote_name(index.name),
                             " ON _lender(c); PRAGMA writable_schema=ON")));
    TRY(database.run("UPDATE sqlite_schema SET tbl_name = ?2 WHERE name = ?1", index.name, index.table));
    TRY(database.redefine({{index.name, index.ddl()}}));
    TRY(database.exec("DROP TABLE _lender"));
    return index;
}

// An UPDATE that changes nothing gives the rows their entries. It first removes their old ones, which do not exist.
// SQLite allows that only while the schema is writable (OP_IdxDelete).
Status extend_row_index(ViewDatabase& database, RowIndex& index, std::size_t rows_max) {
    CHECK(index.built_through.has_value());
    const std::string after = *index.built_through;
    const auto next = TRY(database.prepare(
        concat("SELECT _k, ", join_with(index.fields, ", "), " FROM ", index.table, " WHERE _k > ?1 ORDER BY _k")));
    next->bind(1, store::Value::of_blob(after));
    std::string last = after;
    bool has_more = true;
    for (std::size_t rows = 0, bytes = 0; rows < rows_max && bytes < indexed_bytes_max; ++rows) {
        has_more = TRY(next->step());
        if (!has_more) break;
        last = next->column(0).text;
        for (int c = 0; c < next->columns(); ++c)
            bytes += next->column(c).text.size();
    }
    next->reset();
    index.built_through = has_more ? std::optional(last) : std::nullopt;
    TRY(database.redefine({{index.name, index.ddl()}}));
    TRY(database.exec("PRAGMA writable_schema=ON"));
    const std::string& field = index.fields.front();
    TRY(database.run(concat("UPDATE ", index.table, " SET ", field, " = ", field, " WHERE _k > ?1 AND _k <= ?2"),
                     store::Value::of_blob(after), store::Value::of_blob(last)));
    return database.exec("PRAGMA writable_schema=OFF");
}

Status drop_row_index(ViewDatabase& database, const RowIndex& index) {
    return database.exec("DROP INDEX " + store::quote_name(index.name));
}

// The samples are only counts of rows, and have no values that a DELETE would have to erase. Readers load them with the
// schema, so this raises its version.
Status sample_row_indexes(ViewDatabase& database, const std::string& table, bool is_wanted) {
    if (is_wanted)
        TRY(database.exec("PRAGMA analysis_limit=1000; ANALYZE " + store::quote_name(table)));
    else if (TRY(database.connection().integer("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'")) > 0)
        TRY(database.run("DELETE FROM sqlite_stat1 WHERE tbl = ?1", table));
    return database.redefine({});
}

// A field keeps its place when it gets another name.
Result<ViewDatabase::SqlDefinitions> renamed_row_indexes(ViewDatabase& database, const std::string& table,
                                                         const RowLayout& next) {
    const RowLayout now = TRY(RowLayout::read(database.connection(), table));
    ViewDatabase::SqlDefinitions definitions;
    for (RowIndex& index : TRY(read_row_indexes(database, table))) {
        for (std::string& field : index.fields) {
            const auto place = std::ranges::find(now.fields, field, &RowLayout::Field::name) - now.fields.begin();
            field = next.fields.at(static_cast<std::size_t>(place)).name;
        }
        definitions.emplace_back(index.name, index.ddl());
    }
    return definitions;
}

}  // namespace weir::apply
