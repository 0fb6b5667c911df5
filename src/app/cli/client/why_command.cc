// `weir why`: turns an id, a position or a search into EXPLAIN EVENTS, and prints the answer as a tree.
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "sql/relation_statements.h"
#include "sql/statement.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::cli {
namespace {

struct WhyOptions {
    std::string stream, where, timeout = "10s";
    std::vector<std::string> words;
    std::int64_t count = sql::ExplainEvents().limit;
    bool is_search = false, shows_queries = false;
};

// Returns the conditions that the words can mean, the most exact one first. `stream` is the server's description.
std::vector<std::string> why_conditions(const WhyOptions& options, const Json& stream) {
    const std::string text = join_with(options.words, " ");
    if (text.empty()) return {options.where.empty() ? "true" : options.where};
    std::vector<std::string> conditions;
    const std::size_t colon = std::min(text.find(':'), text.size() - 1);
    const auto partition = number_from<std::uint16_t>(text.substr(0, colon));
    const auto offset = number_from<std::uint64_t>(text.substr(colon + 1));
    if (partition && offset && !options.is_search)
        return {concat("_partition = ", *partition, " AND _offset = ", *offset)};
    const auto create = sql::parse_as<sql::CreateStream>(string_of(member(member(stream, "settings"), "statement")));
    if (create && options.words.size() == 1 && !options.is_search) {
        const record::Schema& schema = create.value().schema;
        const std::vector<int>& key = create.value().is_table ? create.value().primary_key : schema.dedup_key;
        const record::Column* id = key.size() == 1 ? &schema.columns[static_cast<std::size_t>(key[0])] : nullptr;
        const bool is_number = id != nullptr && id->type == record::ColumnType::integer;
        if (id != nullptr && (!is_number || number_from<std::int64_t>(text)))
            conditions.push_back(
                concat(sql::quoted_if_needed(id->name), " = ", is_number ? text : sql::quote_string(text)));
        // A key can only be masked by its hash.
        if (id != nullptr &&
            std::ranges::any_of(schema.masks, [id](const record::Mask& mask) { return id->has_path(mask.path); }))
            conditions.push_back(
                concat(sql::quoted_if_needed(id->name), " = mask_hash(", sql::quote_string(text), ")"));
    }
    conditions.push_back(concat("search(", sql::quote_string(text), ")"));
    return conditions;
}

std::string why_tree(const RowSet& rows, bool shows_queries) {
    const auto text = [&rows](const std::vector<Cell>& row, const char* column) {
        return printable(row.at(rows.column(column)).text);
    };
    std::vector<std::array<std::string, 5>> lines{{"relation", "outcome", "basis", "detail", ""}};
    for (const std::vector<Cell>& row : rows.rows) {
        const auto depth = leading_number<std::size_t>(text(row, "depth"));
        if (depth == 0 && lines.size() > 1) lines.emplace_back();
        lines.push_back({std::string(2 * depth, ' ') + text(row, "relation"), text(row, "outcome"), text(row, "basis"),
                         text(row, "detail"), shows_queries ? text(row, "query") : ""});
    }
    std::array<int, 3> widths{};
    for (const auto& line : lines)
        for (std::size_t c = 0; c < widths.size(); ++c)
            widths[c] = std::max(widths[c], display_width(line[c]) + 2);
    std::string tree;
    for (const auto& line : lines) {
        std::string head;
        for (std::size_t c = 0; c < widths.size() && !line[1].empty(); ++c)
            append_all(head, line[c], std::string(static_cast<std::size_t>(widths[c] - display_width(line[c])), ' '));
        append_all(tree, head, line[3], "\n");
        if (!line[4].empty())
            append_all(tree, std::string(static_cast<std::size_t>(display_width(head)), ' '), line[4], "\n");
    }
    return tree;
}

Result<Exit> do_why(const Asking& ask, const WhyOptions& options) {
    if (!options.where.empty() && !options.words.empty())
        return Error{Errc::invalid_argument, "give either --where or an id, a position or a search"};
    const SqlOptions limits{.timeout_ms = TRY(duration_of(options.timeout, "--timeout"))};
    ask.client.set_read_timeout_ms(silence_max_ms(limits));
    const Client::Outcome stream = ask.client.get("/v1/streams/" + percent_encoded(options.stream));
    const std::vector<std::string> conditions =
        why_conditions(options, parse_or_null(stream.ok() ? stream.answer.body : ""));
    for (const std::string& condition : conditions) {
        const std::string statement = concat("EXPLAIN EVENTS FROM ", sql::quoted_if_needed(options.stream), " WHERE ",
                                             condition, "\nLIMIT ", options.count);
        const Client::Outcome outcome = ask.client.post("/v1/sql", "application/json", sql_request(statement, limits));
        const bool is_last = &condition == &conditions.back();
        if (!outcome.ok() && !is_last && outcome.problem.status == 400) continue;  // the word cannot be an id
        if (!outcome.ok()) return report(ask.console, outcome.problem);
        const RowSet rows = TRY(parse_sql_answer(outcome.answer.body));
        const bool is_found = !rows.rows.empty() && rows.rows[0].at(rows.column("outcome")).text != "not found";
        if (!is_found && !is_last) continue;
        if (conditions.size() > 1 && is_last && is_found)
            ask.console.say("no event has this id; these events match it as a search");
        const Json answer = parse_or_null(outcome.answer.body);
        for (const Json& warning : member(answer, "warnings"))
            ask.console.say("warning: ", printable(string_of(warning)));
        print_text(ask.console, ask.format == OutputFormat::table ? why_tree(rows, options.shows_queries)
                                                                  : format_rows(rows, ask.format));
        if (is_found) return Exit::ok;
    }
    return Exit::not_found;
}

}  // namespace

void declare_why(Command& weir) {
    Command& why = weir.add("why", "show what views, sinks and consumers made of an event");
    why.help = {
        "STREAM [ID | PARTITION:OFFSET | SEARCH...]",
        "  weir why orders 4711                        by its id\n"
        "  weir why orders 0:812                       by its position\n"
        "  weir why orders 'customer:7 status:paid'    by a search\n"
        "  weir why orders --where 'total > 100' -n 1\n",
        "An id is a value of the DEDUP KEY, or of a table's PRIMARY KEY. If no event has it, it is searched for.\n"
        "The exit code is 5 if nothing matches.\n"};
    auto& options = why.keep<WhyOptions>();
    why.required("STREAM", &options.stream, "the stream or table");
    why.optional("EVENT", &options.words, "an id, a position or a search; without it, the newest events");
    why.option("--where", &options.where, "SQL", "choose the events by a condition");
    why.flag("--search", &options.is_search, "read the words as a search, even if they look like an id or a position");
    why.option("-n", &options.count, "N", "number of events, newest first (default 5, at most 20)")
        .between(1, sql::ExplainEvents::limit_max);
    why.flag("--queries", &options.shows_queries, "also print the query that shows each step");
    why.option("--timeout", &options.timeout, "DURATION", "the time limit (default 10s)");
    why.with_output().asks_about(options.stream, [&](const Asking& ask) { return do_why(ask, options); });
}

}  // namespace weir::cli
