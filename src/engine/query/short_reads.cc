#include "query/short_reads.h"

#include "base/number_text.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "query/bindings.h"
#include "query/catalog_reader.h"
#include "query/row_source.h"
#include "query/shown_values.h"
#include "query/view_db.h"
#include "query/wire.h"
#include "record/time.h"
#include "store/reader.h"

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

namespace weir::query {
namespace {

class BoundedSink final : public store::RowSink {
  public:
    BoundedSink(ResultSink& sink, const sql::RewrittenQuery& query) : sink_(sink), query_(query) {}
    bool columns(const std::vector<store::ResultColumn>& columns) override {
        const std::vector<QueryColumn> told = columns_of(columns, query_.column_types, query_.buckets);
        shown_ = ShownValues(told);
        return sink_.columns(told);
    }
    bool row(const std::vector<store::Value>& values) override {
        ++rows;
        for (const store::Value& value : values)
            bytes_ += value.text.size() + sizeof value.integer;
        is_whole = bytes_ <= ShortReads::bytes_max && sink_.row(shown_.of(values));
        return is_whole;
    }
    std::int64_t rows = 0;
    bool is_whole = true;

  private:
    ResultSink& sink_;
    const sql::RewrittenQuery& query_;
    ShownValues shown_;
    std::size_t bytes_ = 0;
};

PageStatement with_numbered_parameters(PageStatement page) {
    std::string text;
    std::size_t from = 0, count = 0;
    for (const sql::Token& token : sql::parameters_in(page.text)) {
        append_all(text, std::string_view(page.text).substr(from, token.end() - from),
                   token.text == "?" ? concat(++count) : "");
        from = token.end();
    }
    page.text = text + page.text.substr(from);
    return page;
}

// Returns the page's SQL with the customer filter, and adds the customers to `parameters`. Unlike other queries, a page
// can have the filter in SQL, and so use the order of the view's index. This is safe because a page has only
// comparisons, and if the page still fails, a worker answers instead.
std::string filtered_page(const sql::RewrittenQuery& query, const sql::TableShape& view,
                          const CustomerFilter& customers, std::vector<store::Value>& parameters) {
    std::string list;
    for (const OwnedValue& customer : customers.values) {
        parameters.push_back(borrow(customer));
        append_all(list, list.empty() ? "?" : ", ?", parameters.size());
    }
    const std::string name = sql::quoted_name(view.name);
    return concat("WITH ", name, " AS (SELECT * FROM temp.", name, " WHERE ",
                  sql::quoted_name(view.columns[customers.column].first), " IN (", list, ")) ", query.sql);
}

class ViewPages final : public ShortReads {
  public:
    ViewPages(std::string shard_dir, os::Disk& disk, Clock& clock)
        : shard_dir_(std::move(shard_dir)), disk_(disk), clock_(clock) {}

    Result<QuerySummary> read(const QueryRequest& request, ResultSink& sink) override {
        const auto page = parse_page_statement(request.sql);
        if (!page || (!page->literals.empty() && !request.parameters.empty())) return no_page();
        if (!catalog_) {
            reader_ = TRY(store::Reader::open(shard_dir_ + "/view.db", [this] { return clock_.monotonic_us(); }));
            // A page names no system table and looks no event up: neither the node's name nor the key is used.
            catalog_ = std::make_unique<CatalogReader>(*reader_, disk_, shard_dir_, record::FingerprintKey{});
        }
        auto summary = in_snapshot(*reader_, [&] { return read_page(*page, request, sink); });
        reader_->clear_names();
        if (!summary && ends_worker(summary.error().code)) {  // the next one opens the file anew, as a new worker would
            catalog_.reset();
            reader_.reset();
        }
        return summary;
    }

  private:
    static Error no_page() { return {Errc::unsupported, "no page of a view"}; }

    Result<QuerySummary> read_page(const PageStatement& page, const QueryRequest& request, ResultSink& sink) {
        QueryRequest scoped;
        scoped.scope = request.scope;
        TRY(catalog_->begin(scoped));
        if (!catalog_->is_view(page.table)) return no_page();
        if (!page.has_limit && !TRY(is_look_up(page))) return no_page();
        if (!can_be_parameters(page, *catalog_->find(page.table))) return no_page();
        if (page.literals.empty() && !bind_as_they_are(page, request.parameters, *catalog_->find(page.table)))
            return no_page();
        if (!TRY(check_bindings(*catalog_, request)).empty()) return no_page();  // only a worker gives warnings
        const std::optional<CustomerFilter> customers = TRY(catalog_->add_unfiltered_view(page.table));
        const sql::RewrittenQuery& query = *TRY(rewritten(customers ? with_numbered_parameters(page) : page));
        std::vector<store::Value> parameters;
        for (const OwnedValue& value : page.literals.empty() ? request.parameters : page.literals)
            parameters.push_back(borrow(value));
        const std::string filtered =
            customers ? filtered_page(query, *catalog_->find(page.table), *customers, parameters) : "";
        BoundedSink rows(sink, query);
        const store::ReadLimits limits{.rows_max = request.rows_max, .steps_max = steps_max, .will_come_again = true};
        const bool is_served = !request.bindings.empty();
        if (!query.warnings.empty() || !catalog_->sample_doubts(query, {}, limits).empty() ||
            (!is_served && !catalog_->numbers_in_text(query.ordered_texts, limits).empty()))
            return no_page();
        const bool is_cut = TRY(reader_->run(customers ? filtered : query.sql, parameters, limits, rows));
        if (!rows.is_whole) return Error{Errc::too_large, "the page has too many bytes"};
        // Only a worker says why such a table is empty.
        if (rows.rows == 0 && catalog_->stream_named(page.table)->is_from_topic) return no_page();
        return QuerySummary{catalog_->applied(), is_cut, rows.rows};
    }

    Result<bool> is_look_up(const PageStatement& page) {
        const sql::TableShape& shape = *catalog_->find(page.table);
        const auto is_fixed = [&page](const std::string& name) { return sql::find_named(page.fixed, name) != nullptr; };
        if (!shape.key.empty() && std::ranges::all_of(shape.key, is_fixed)) return true;
        constexpr const char* first_columns =
            "SELECT CAST(substr(c.name, 2) AS INTEGER) FROM pragma_index_list(?1) AS i, pragma_index_info(i.name) AS c "
            "WHERE c.seqno = 0 AND c.name GLOB 'c[0-9]*'";
        const OwnedValue id =
            TRY(select_value(*reader_, "SELECT id FROM main._objects WHERE name = ?1", {store::Value::of(shape.name)}));
        const std::string table = apply::view_table(id_of(id.integer));
        return std::ranges::any_of(TRY(select_rows(*reader_, first_columns, {store::Value::of(table)})),
                                   [&](const OwnedRow& row) {
                                       const auto place = static_cast<std::size_t>(row[0].integer);
                                       return place < shape.columns.size() && is_fixed(shape.columns[place].first);
                                   });
    }

    // A page's literals become parameters. A worker looks at literals while it rewrites the text: it refuses a text
    // that is not a time, and compares text and JSON with a number by what they say. Those pages are left to it.
    static bool can_be_parameters(const PageStatement& page, const sql::TableShape& shape) {
        for (std::size_t i = 0; i < page.literals.size(); ++i) {
            const bool is_text = page.literals[i].type == store::ValueType::text;
            for (const auto& [name, type] : shape.columns) {
                if (!sql::same_word(name, page.compared[i])) continue;
                const std::string shown = sql::shown_type(type);
                const bool fits =
                    type.starts_with("TIMESTAMP") ? !is_text || record::parse_time(page.literals[i].text)
                    : is_text                     ? type == "TEXT" || type == sql::some_text
                              : shown == "INTEGER" || shown == "REAL" || shown == "BOOLEAN" || type == sql::some_number;
                if (!fits && !type.empty()) return false;
            }
        }
        return true;
    }

    // A worker also reads a parameter as the literal that spells it. That changes nothing for these types.
    static bool bind_as_they_are(const PageStatement& page, const std::vector<OwnedValue>& parameters,
                                 const sql::TableShape& shape) {
        // A worker decides which texts equal a number, or refuses the comparison.
        const std::vector<sql::Token> written = sql::parameters_in(page.text);
        for (std::size_t i = 0; i < std::min(written.size(), page.compared.size()); ++i) {
            const auto* column = sql::find_named(shape.columns, page.compared[i], &TableColumns::value_type::first);
            if (column == nullptr || sql::find_named(page.fixed, column->first) == nullptr ||
                (column->second != "TEXT" && column->second != sql::some_text))
                continue;
            const std::size_t number =
                written[i].text == "?" ? i + 1 : leading_number<std::size_t>(written[i].text.substr(1));
            if (number == 0 || number > parameters.size() || parameters[number - 1].type != store::ValueType::text)
                return false;
        }
        for (const auto& [name, type] : shape.columns) {
            const bool is_json =
                type == "JSON" || type == "ANY" || type == sql::some_json || type == sql::some_document;
            const bool is_calendar =
                type == "DATE" || type == sql::some_date || type == "TIME" || sql::shown_type(type) == "INTERVAL";
            if ((is_json || is_calendar) && !parameters.empty() && sql::find_named(page.compared, name)) return false;
            for (const auto& [column, place] : page.bounds) {
                const bool is_text = place < parameters.size() && parameters[place].type == store::ValueType::text;
                if (!is_text && (type == "TEXT" || type == sql::some_text) && sql::same_word(column, name))
                    return false;
            }
        }
        const auto is_plain_number = [](const OwnedValue& value) {
            return value.type == store::ValueType::integer ||
                   (value.type != store::ValueType::text && value.text.empty());
        };
        if (std::ranges::all_of(parameters, is_plain_number)) return true;
        return std::ranges::all_of(shape.columns, [&page](const auto& column) {
            const std::string& type = column.second;
            return type == "TEXT" || type == sql::some_text || type.starts_with("TIMESTAMP") ||
                   !sql::find_named(page.compared, column.first);
        });
    }

    // What becomes of a text depends on it and on the view's columns.
    Result<const sql::RewrittenQuery*> rewritten(const PageStatement& page) {
        const sql::TableShape& shape = *catalog_->find(page.table);
        const auto known = rewritten_.find(page.text);
        if (known != rewritten_.end() && known->second.first == shape) return &known->second.second;
        if (rewritten_.size() >= rewritten_max) rewritten_.clear();
        auto query = TRY(sql::rewrite_query(page.text, [this](std::string_view name) { return catalog_->find(name); }));
        auto& kept = rewritten_[page.text] = {shape, std::move(query)};
        return &kept.second;
    }

    static constexpr std::size_t rewritten_max = 64;
    std::string shard_dir_;
    os::Disk& disk_;
    Clock& clock_;
    std::unique_ptr<store::Reader> reader_;
    std::unique_ptr<CatalogReader> catalog_;                                                      // refers to reader_
    std::unordered_map<std::string, std::pair<sql::TableShape, sql::RewrittenQuery>> rewritten_;  // by text
};

// Walks over tokens; each step that fits moves on.
class Words {
  public:
    explicit Words(const std::vector<sql::Token>& all) : at_(all.data()) {}
    bool word(std::string_view wanted) { return step(at_->is_word(wanted)); }
    bool op(std::string_view wanted) { return step(at_->is(wanted)); }
    bool name() { return step(at_->is_name()); }
    bool value() {
        using enum sql::TokenKind;
        return step(at_->kind == string || at_->kind == number || at_->kind == parameter);
    }
    bool comparison() { return op("=") || op("<") || op(">") || op("<=") || op(">="); }
    bool end() const { return at_->kind == sql::TokenKind::end; }
    const sql::Token& last() const { return at_[-1]; }

  private:
    bool step(bool fits) {
        at_ += fits ? 1 : 0;  // never beyond the `end` token, which fits nothing
        return fits;
    }
    const sql::Token* at_;
};

// Strings and plain integers; other numbers stay in the text.
std::optional<OwnedValue> literal_of(const sql::Token& token) {
    if (token.kind == sql::TokenKind::string) return OwnedValue{store::ValueType::text, 0, 0, sql::token_value(token)};
    const auto number = token.kind == sql::TokenKind::number ? number_from<std::int64_t>(token.text) : std::nullopt;
    return number ? std::optional(number_or_null(number)) : std::nullopt;
}

void take_literals(std::string_view sql, const std::vector<sql::Token>& tokens, PageStatement& page) {
    page.text = sql;
    for (std::size_t i = 2; i < tokens.size(); ++i) {
        if (tokens[i].kind != sql::TokenKind::parameter) continue;
        const bool is_compared = tokens[i - 1].kind == sql::TokenKind::op;
        const std::size_t number = tokens[i].text == "?" ? page.compared.size() + 1
                                   : tokens[i].text.starts_with('?')
                                       ? leading_number<std::size_t>(tokens[i].text.substr(1))
                                       : 0;
        page.compared.push_back(is_compared ? sql::token_value(tokens[i - 2]) : "");
        if (is_compared && !tokens[i - 1].is("=")) page.bounds.emplace_back(page.compared.back(), number - 1);
    }
    if (!page.compared.empty()) return;
    page.text.clear();
    std::size_t from = 0;
    for (std::size_t i = 0; i < tokens.size(); ++i) {
        const sql::Token& token = tokens[i];
        auto literal = literal_of(token);
        if (!literal) continue;
        const bool is_compared = tokens[i - 1].kind == sql::TokenKind::op;  // name op literal
        page.compared.push_back(is_compared ? sql::token_value(tokens[i - 2]) : std::string());
        append_all(page.text, sql.substr(from, token.position - from), '?');
        from = token.end();
        page.literals.push_back(std::move(*literal));
    }
    page.text += sql.substr(from);
}

}  // namespace

std::optional<PageStatement> parse_page_statement(std::string_view sql) {
    const auto tokens = sql::tokenize(sql);
    if (!tokens) return std::nullopt;
    Words words(tokens.value());
    if (!words.word("SELECT")) return std::nullopt;
    if (!words.op("*")) {
        do {
            if (!words.name()) return std::nullopt;
        } while (words.op(","));
    }
    if (!words.word("FROM") || !words.name()) return std::nullopt;
    PageStatement page;
    page.table = sql::token_value(words.last());
    if (page.table.empty()) return std::nullopt;  // FROM ""
    if (words.word("WHERE")) {
        do {
            if (!words.name()) return std::nullopt;
            std::string column = sql::token_value(words.last());
            if (!words.comparison()) return std::nullopt;
            if (words.last().is("=")) page.fixed.push_back(std::move(column));
            if (!words.value()) return std::nullopt;
        } while (words.word("AND"));
    }
    if (words.word("ORDER")) {
        if (!words.word("BY")) return std::nullopt;
        do {
            if (!words.name()) return std::nullopt;
            if (!words.word("DESC")) (void)words.word("ASC");
        } while (words.op(","));
    }
    page.has_limit = words.word("LIMIT");
    if (page.has_limit ? !words.value() : page.fixed.empty()) return std::nullopt;
    (void)words.op(";");
    if (!words.end()) return std::nullopt;
    take_literals(sql, tokens.value(), page);
    return page;
}

std::unique_ptr<ShortReads> ShortReads::make(std::string shard_dir, os::Disk& disk, Clock& clock) {
    return std::make_unique<ViewPages>(std::move(shard_dir), disk, clock);
}

}  // namespace weir::query
