// The doubts that depend on stored values, and those of stored flows.
#include "base/crc32c.h"
#include "base/text.h"
#include "binder/names.h"
#include "binder/samples.h"
#include "binder/tokens.h"
#include "query/catalog_reader.h"
#include "query/view_db.h"
#include "record/json_look_up.h"
#include "sql/flow_doubts.h"

#include <algorithm>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace weir::query {
namespace {

// Finds out whether a column's texts are numbers that sort in another order as text. Unsigned integers of one length,
// such as postal codes, sort in the same order.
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

class SampleSink final : public store::RowSink {
  public:
    explicit SampleSink(sql::ValueSample& sample) : sample_(sample) {}
    bool columns(const std::vector<store::ResultColumn>& /*columns*/) override { return true; }
    bool row(const std::vector<store::Value>& values) override { return sample_.add(values[0]); }

  private:
    sql::ValueSample& sample_;
};

// Returns the SELECTs of an incremental flow, with their aliases. A refreshed view gets its doubts from its runs.
std::vector<std::string> selects_of_flow(const sql::Statement& statement) {
    if (const auto* view = std::get_if<sql::CreateView>(&statement); view != nullptr && !view->is_refreshed())
        return {view->query.sql};
    std::vector<std::string> all;
    const auto* stream = std::get_if<sql::CreateStream>(&statement);
    if (stream == nullptr || !stream->query || stream->query->is_from_topic || stream->query->is_changes) return all;
    for (const sql::FlowQuery* select : stream->query->selects()) {
        std::string& text = all.emplace_back("SELECT 1");
        for (const sql::FlowItem& item : select->items)
            if (!item.is_star)
                append_all(text, ", (", item.value.sql, "\n)",
                           item.name.empty() ? "" : " AS " + sql::quoted_name(item.name));
        append_all(text, " FROM ", sql::quoted_name(select->stream), sql::joins_text(select->alias, select->joins),
                   select->where.sql.empty() ? "" : "\nWHERE ", select->where.sql);
    }
    return all;
}

// Returns one member for each warning, at the same index. If that member names a stream, the warning applies only while
// the stream's sample has the member.
sql::FlowDoubts doubts_of_flow_names(const sql::Statement& statement, const sql::FindShape& find) {
    sql::FlowDoubts all;
    const auto* view = std::get_if<sql::CreateView>(&statement);
    const sql::RunBy run_by = view != nullptr && view->is_row_view ? sql::RunBy::row_view : sql::RunBy::event_flow;
    for (const std::string& select : selects_of_flow(statement)) {
        for (sql::DoubtfulName& name : sql::doubtful_names(select, find, run_by)) {
            if (name.warning.code == WarningCode::unbound_condition) continue;  // hidden_member reports the same name
            all.warnings.push_back(std::move(name.warning));
            all.members.push_back({std::move(name.relation), std::move(name.member)});
        }
    }
    return all;
}

// Clears is_below_payload for the members that the flow's author wrote as bare names. A flow stores a bare name as
// payload ->> '$.name', which is also how an author says that a member may be missing. So only the original statements
// show which members can be misspelt. Streams without sampled events are skipped.
Status find_bare_members(store::Reader& reader, const std::string& flow, std::vector<sql::Member>& members) {
    if (std::ranges::none_of(members, &sql::Member::is_below_payload)) return {};
    std::set<std::string> bare, sampled;
    TRY(reader.query_internal(concat("SELECT statement FROM main._changes WHERE object = ", sql::quote_string(flow)),
                              [&bare](const Row& row) {
                                  bool follows_payload = false;
                                  for (const sql::Token& name : sql::names_in(row[0].text)) {
                                      const bool is_step = follows_payload && row[0].text[name.position - 1] == '.';
                                      if (!is_step) bare.insert(sql::token_value(name));
                                      follows_payload = name.is_word("payload");
                                  }
                              }));
    TRY(reader.query_internal("SELECT name FROM main._objects WHERE id IN (SELECT stream FROM main._fields)",
                              [&sampled](const Row& row) { sampled.emplace(row[0].text); }));
    for (sql::Member& member : members)
        if (sampled.contains(member.stream) && bare.contains(member.name.substr(0, member.name.find('.'))))
            member.is_below_payload = false;
    return {};
}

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
            warnings.emplace_back(WarningCode::text_order,
                                  concat("column ", name, " of ", column.stream,
                                         " is TEXT that holds numbers, so '9' comes after '10' in ORDER BY, min() and "
                                         "max(); write CAST(",
                                         name, " AS REAL), or CAST(", name, " AS TEXT) to keep this order"));
    }
    return warnings;
}

Warnings CatalogReader::sample_doubts(const sql::RewrittenQuery& query, const Warnings& of_values,
                                      const store::ReadLimits& limits) {
    const bool has_missed = std::ranges::count(of_values, WarningCode::unreadable_value, &Warning::code) > 0;
    return sql::sample_doubts(query.sampled, has_missed ? sql::Arithmetic::missed_some : sql::Arithmetic::read_all,
                              [&](const std::string& text, sql::ValueSample& sample) {
                                  SampleSink sink(sample);
                                  (void)reader_.run(text, {}, limits, sink);
                              });
}

Warnings CatalogReader::key_doubts(const sql::RewrittenQuery& query, const store::ReadLimits& limits) {
    return sql::key_doubts(query.sampled, [&](const std::string& text, sql::ValueSample& sample) {
        SampleSink sink(sample);
        (void)reader_.run(text, {}, limits, sink);
    });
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
        KeptDoubts found{sql::flow_doubts(statement.value(), shapes), doubts_of_flow_names(statement.value(), shapes)};
        known = flow_doubts_.emplace(name, std::move(found)).first;
    }
    Warnings all = known->second.of_definition.warnings;
    std::vector<sql::Member> members = known->second.of_definition.members;
    TRY(find_bare_members(reader_, name, members));
    add_all(all, TRY(unknown_members(members)));
    const sql::FlowDoubts& of_names = known->second.of_names;
    for (std::size_t i = 0; i < of_names.warnings.size(); ++i) {
        const sql::Member& member = of_names.members[i];
        if (member.stream.empty() || (stream_named(member.stream) != nullptr && TRY(unknown_members({member})).empty()))
            add_once(all, of_names.warnings[i]);
    }
    std::vector<std::string> texts = texts_of(all);
    constexpr const char* of_last_run =  // see apply::RefreshState
        "SELECT m0 ->> 'input_why' FROM main._objects o JOIN main._catalog_objects q ON q.kind = 'refresh' AND "
        "q.name = CAST(o.id AS TEXT) WHERE o.name = ?1 AND m0 ->> 'input_health' = 0";
    OwnedValue last = TRY(select_value(reader_, of_last_run, {store::Value::of(name)}));
    if (!last.text.empty()) texts.push_back(std::move(last.text));
    return texts;
}

}  // namespace weir::query
