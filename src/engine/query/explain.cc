#include "query/explain.h"

#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "query/row_source.h"
#include "query/view_db.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

namespace weir::query {
namespace {

constexpr std::string_view scan_mark = " VIRTUAL TABLE INDEX ";

class ExplainedSource final : public store::TableSource {
  public:
    ExplainedSource(std::string name, std::shared_ptr<store::TableSource> source, std::vector<std::string>& notes)
        : name_(std::move(name)), source_(std::move(source)), notes_(notes) {}
    const std::vector<store::SourceColumn>& columns() const override { return source_->columns(); }
    bool can_prune(int column, store::Comparison op) const override { return source_->can_prune(column, op); }
    std::vector<int> key() const override { return source_->key(); }
    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>& used,
                                                   const std::vector<store::Constraint>& constraints) override {
        const std::string words = source_->describe(used, constraints);
        const std::string note = "scan " + name_ + (words.empty() ? "" : ": " + words);
        if (notes_.size() < notes_max && std::ranges::find(notes_, note) == notes_.end()) notes_.push_back(note);
        return make_row_source({}, {})->open_scan({}, {});
    }
    std::int64_t estimated_rows() const override { return source_->estimated_rows(); }

  private:
    static constexpr std::size_t notes_max = 64;
    std::string name_;
    std::shared_ptr<store::TableSource> source_;
    std::vector<std::string>& notes_;
};

// Keeps the columns, and gives each row to a function. Without one, the statement is compiled and not run.
struct CallingSink final : store::RowSink {
    using OnRow = std::function<bool(const Row&)>;
    explicit CallingSink(OnRow given = {}) : on_row(std::move(given)) {}
    bool columns(const std::vector<store::ResultColumn>& given) override {
        all = given;
        return on_row != nullptr;
    }
    bool row(const Row& values) override { return on_row(values); }
    OnRow on_row;
    std::vector<store::ResultColumn> all;
};

// What follows the mark is our scans' private number and text; the notes say it in words.
std::string shown_step(std::string_view detail) {
    const std::size_t end = std::min(detail.find(scan_mark), detail.size());
    const auto has_number = [&](int number) { return detail.substr(end).starts_with(concat(scan_mark, number, ":")); };
    return concat(detail.substr(0, end), has_number(store::found_by_key) ? " BY THE DEDUP INDEX" : "",
                  has_number(store::found_by_values) ? " BY AN INDEX MADE FOR THE QUERY" : "");
}

}  // namespace

std::string exact_type(const std::string& type) {
    constexpr std::pair<std::string_view, std::string_view> names[] = {{sql::some_number, "NUMERIC"},
                                                                       {sql::some_date, "DATE"},
                                                                       {sql::some_condition, "BOOLEAN"},
                                                                       {sql::some_document, "JSON"},
                                                                       {sql::real_duration, "INTERVAL"}};
    for (const auto& [own, name] : names)
        if (type == own) return std::string(name);
    const std::string shown = sql::shown_type(type);
    return shown.empty() ? "ANY" : shown;
}

std::optional<ExplainStatement> read_explain(std::string_view statement) {
    const auto tokens = sql::tokenize(statement);
    if (!tokens || tokens.value().size() < 3) return std::nullopt;
    const std::vector<sql::Token>& all = tokens.value();
    const bool has_query =
        (all[1].is_word("select") || all[1].is_word("with") || all[1].is_word("values") || all[1].is("(")) &&
        all.size() > 3 && !all[2].is(";") && (all[1].end() < all[2].position || (!all[2].is("-") && !all[2].is(".")));
    if (all[0].is_word("describe") && !has_query) {
        const bool has_kind =
            (all[1].is_word("table") || all[1].is_word("stream") || all[1].is_word("view")) && all[2].is_name();
        std::string name;  // sys.streams and my-stream are several tokens
        for (std::size_t i = has_kind ? 2 : 1; i + 1 < all.size() && !all[i].is(";"); ++i)
            name += (name.empty() || all[i - 1].end() == all[i].position ? "" : " ") + sql::token_value(all[i]);
        return ExplainStatement{false, name, true};
    }
    const bool lists_columns = all[0].is_word("describe");
    if (!lists_columns && (!all[0].is_word("explain") || (all[1].is_word("query") && all[2].is_word("plan"))))
        return std::nullopt;
    if (all[1].is_word("view") && all[2].is_name()) return ExplainStatement{true, sql::token_value(all[2])};
    ExplainStatement query{false, std::string(statement), false, lists_columns};
    std::fill_n(query.text.begin() + static_cast<std::ptrdiff_t>(all[0].position), all[0].text.size(), ' ');
    return query;
}

std::shared_ptr<store::TableSource> make_explained_source(std::string name, std::shared_ptr<store::TableSource> source,
                                                          std::vector<std::string>& notes) {
    return std::make_shared<ExplainedSource>(std::move(name), std::move(source), notes);
}

Result<std::vector<std::string>> explain_query(store::Reader& reader, const std::string& sql,
                                               const std::vector<store::Value>& parameters,
                                               const store::ReadLimits& limits, const std::vector<std::string>& notes) {
    CallingSink first_row([](const Row&) { return false; });
    const auto ran = reader.run(sql, parameters, limits, first_row);
    // A view's rows are read for it: where that takes long, what was noted is still true.
    if (!ran && ran.error().code != Errc::deadline) return ran.error();
    std::vector<std::string> lines = notes;
    std::map<std::int64_t, std::size_t> levels;
    CallingSink plan([&](const Row& step) {  // id, parent, -, detail
        if (step.size() < 4) return true;
        const auto parent = levels.find(step[1].integer);
        const std::size_t level = levels[step[0].integer] = parent == levels.end() ? 0 : parent->second + 1;
        lines.push_back(std::string(2 * level, ' ') + shown_step(step[3].text));
        return true;
    });
    TRY(reader.run("EXPLAIN QUERY PLAN " + sql, parameters, {.rows_max = limits.rows_max}, plan));
    return lines;
}

Result<std::vector<store::ResultColumn>> compile_query(store::Reader& reader, const std::string& sql,
                                                       const std::vector<store::Value>& parameters) {
    CallingSink head;
    TRY(reader.run(sql, parameters, {}, head));
    return std::move(head.all);
}

std::string counted(std::int64_t n, std::string_view what) {
    return concat(n, " ", what, n == 1 ? "" : "s");
}

}  // namespace weir::query
