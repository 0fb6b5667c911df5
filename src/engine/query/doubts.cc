// The doubts that depend on stored values, and those of stored flows.
#include "base/crc32c.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/view_db.h"
#include "record/json_look_up.h"
#include "sql/flow_doubts.h"

#include <set>
#include <string>
#include <vector>

namespace weir::query {
namespace {

// Finds out whether a column's texts are numbers that sort in another order as text. Codes of one length do not.
class NumbersInText final : public store::RowSink {
  public:
    bool columns(const std::vector<store::ResultColumn>& /*columns*/) override { return true; }
    bool row(const std::vector<store::Value>& values) override {
        const std::string_view text = values[0].text;
        if (text.empty()) return true;
        has_words_ = !record::number_of_text(text);
        lengths_.insert(text.size());
        has_marks_ = has_marks_ || text.find_first_of(".-") != std::string_view::npos;
        return !has_words_;
    }
    bool sort_as_text() const { return !has_words_ && (has_marks_ || lengths_.size() > 1); }

  private:
    bool has_words_ = false, has_marks_ = false;
    std::set<std::size_t> lengths_;
};

}  // namespace

Warnings CatalogReader::numbers_in_text(const std::vector<sql::Member>& columns, const store::ReadLimits& limits) {
    constexpr int sampled_rows = 100;
    Warnings warnings;
    for (const sql::Member& column : columns) {
        const Table* table = table_named(column.stream);
        if (table == nullptr || (table->kind != Kind::stream && table->kind != Kind::view)) continue;
        const std::string name = sql::quoted_if_needed(column.name);
        NumbersInText sample;
        // An error only ends the sample.
        (void)reader_.run(concat("SELECT ", name, " FROM ", sql::quoted_name(column.stream), " LIMIT ", sampled_rows),
                          {}, limits, sample);
        if (sample.sort_as_text())
            warnings.emplace_back(WarningCode::mixed_types,
                                  concat("column ", name, " of ", column.stream,
                                         " is TEXT that holds numbers, so '9' comes after '10' in ORDER BY, min() and "
                                         "max(); write CAST(",
                                         name, " AS REAL), or CAST(", name, " AS TEXT) to keep this order"));
    }
    return warnings;
}

Status CatalogReader::forget_outdated_doubts() {
    std::uint32_t checksum = 0;
    TRY(reader_.query_internal("SELECT statement FROM main._objects ORDER BY id",
                               [&checksum](const Row& row) { checksum = crc32c(checksum, row[0].text); }));
    if (std::exchange(doubts_checksum_, checksum) != checksum) flow_doubts_.clear();
    return {};
}

Result<std::vector<std::string>> CatalogReader::doubts_of_flow(const std::string& name) {
    auto known = flow_doubts_.find(name);
    if (known == flow_doubts_.end()) {
        const std::optional<Object> flow = TRY(object_where("name = ?1", store::Value::of(name)));
        const Result<sql::Statement> statement = sql::parse(flow ? flow->statement : "");
        if (!statement) return std::vector<std::string>();
        const auto shapes = [this](std::string_view table) { return find(table); };
        known = flow_doubts_.emplace(name, sql::flow_doubts(statement.value(), shapes)).first;
    }
    Warnings all = known->second.warnings;
    add_all(all, TRY(unknown_members(known->second.members)));
    std::vector<std::string> texts = texts_of(all);
    constexpr const char* of_last_run =  // see apply::RefreshState
        "SELECT m0 ->> 'input_why' FROM main._objects o JOIN main._catalog_objects q ON q.kind = 'refresh' AND "
        "q.name = CAST(o.id AS TEXT) WHERE o.name = ?1 AND m0 ->> 'input_health' = 0";
    OwnedValue last = TRY(select_value(reader_, of_last_run, {store::Value::of(name)}));
    if (!last.text.empty()) texts.push_back(std::move(last.text));
    return texts;
}

}  // namespace weir::query
