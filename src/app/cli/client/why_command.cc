// `weir why`: turns an id, a position or a search into EXPLAIN EVENTS, and prints the answer as a tree.
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/search.h"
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

// How the command's words were read.
struct WhyTarget {
    std::vector<std::string> conditions;  // tried in this order, until one has a match
    bool is_id = false;                   // every condition compares the id
    std::string note = {};                // for the user, if the last condition is reached
};

std::vector<std::string> id_conditions(const record::Schema& schema, const record::Column& id,
                                       const std::string& text) {
    const std::string column = sql::quoted_if_needed(id.name), quoted = sql::quote_string(text);
    const bool is_number = id.type == record::ColumnType::integer && number_from<std::int64_t>(text);
    std::vector<std::string> conditions{concat(column, " = ", is_number ? text : quoted)};
    // The only MASK that a key can have is a hash.
    if (std::ranges::any_of(schema.masks, [&id](const record::Mask& mask) { return id.has_path(mask.path); }))
        conditions.push_back(concat(column, " = mask_hash(", quoted, ")"));
    return conditions;
}

bool searches_a_field(const sql::CreateStream& create, const std::string& text) {
    const Result<sql::Search> search = sql::compile_search(text, sql::stream_shape(create.name, create.schema));
    return search && std::ranges::any_of(search.value().terms, [](const sql::SearchTerm& term) {
               return term.kind == "field" || term.kind == "level";
           });
}

// `stream` is the server's description of the stream or table, or null.
WhyTarget why_target(const WhyOptions& options, const Json& stream) {
    const std::string text = join_with(options.words, " "), search = concat("search(", sql::quote_string(text), ")");
    if (text.empty()) return {{options.where.empty() ? "true" : options.where}};
    if (options.is_search || options.words.size() > 1) return {{search}};
    const std::size_t colon = std::min(text.find(':'), text.size() - 1);
    const auto partition = number_from<std::uint16_t>(text.substr(0, colon));
    const auto offset = number_from<std::uint64_t>(text.substr(colon + 1));
    const std::string position =
        partition && offset ? concat("_partition = ", *partition, " AND _offset = ", *offset) : "";
    const auto create = sql::parse_as<sql::CreateStream>(string_of(member(member(stream, "settings"), "statement")));
    if (!create) return {{position.empty() ? search : position}};
    const record::Schema& schema = create.value().schema;
    const std::vector<int>& key = create.value().is_table ? create.value().primary_key : schema.dedup_key;
    if (!position.empty()) {
        WhyTarget target{{position}};
        const record::Column* id = key.size() == 1 ? &schema.columns[static_cast<std::size_t>(key[0])] : nullptr;
        if (id == nullptr || id->type != record::ColumnType::text) return target;
        // A text such as 12:7 can also be an id. The id is tried first, because the user can still select the position
        // with --where.
        target.conditions = id_conditions(schema, *id, text);
        target.conditions.push_back(position);
        return target;
    }
    const bool names_field = searches_a_field(create.value(), text);
    if (key.size() != 1)
        return {{search}, false, names_field ? "" : options.stream + " has no key of one column, so this is a search"};
    const record::Column& id = schema.columns[static_cast<std::size_t>(key[0])];
    // An id is not searched for, because a search could find it in another column of another event.
    if (!names_field) return {id_conditions(schema, id, text), true};
    if (id.type != record::ColumnType::text) return {{search}};
    // A text such as order:17 can be an id, and is also a search.
    WhyTarget target{id_conditions(schema, id, text), false,
                     "no event has this id, and it names a field, so this is a search"};
    target.conditions.push_back(search);
    return target;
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
    // A name that is no stream may still be that of dead letters. Otherwise the statement reports it.
    if (!stream.ok() && stream.problem.exit != Exit::not_found) return report(ask.console, stream.problem);
    const WhyTarget target = why_target(options, parse_or_null(stream.ok() ? stream.answer.body : ""));
    for (const std::string& condition : target.conditions) {
        const std::string statement = concat("EXPLAIN EVENTS FROM ", sql::quoted_if_needed(options.stream), " WHERE ",
                                             condition, "\nLIMIT ", options.count);
        const Client::Outcome outcome = ask.client.post("/v1/sql", "application/json", sql_request(statement, limits));
        const bool is_last = &condition == &target.conditions.back();
        if (!outcome.ok() && !is_last && outcome.problem.status == 400)
            continue;  // the text does not fit the id's type
        if (!outcome.ok()) return report(ask.console, outcome.problem);
        const RowSet rows = TRY(parse_sql_answer(outcome.answer.body));
        const bool is_found = !rows.rows.empty() && rows.rows[0].at(rows.column("outcome")).text != "not found";
        if (!is_found && !is_last) continue;
        if (is_last && !target.note.empty()) ask.console.say(printable(target.note));
        const Json answer = parse_or_null(outcome.answer.body);
        for (const Json& warning : member(answer, "warnings"))
            ask.console.say("warning: ", printable(string_of(warning)));
        print_text(ask.console, ask.format == OutputFormat::table ? why_tree(rows, options.shows_queries)
                                                                  : format_rows(rows, ask.format));
        if (is_found) return Exit::ok;
    }
    if (!target.is_id) return Exit::not_found;
    return ask.console.fail(Exit::not_found, printable(concat("no stored event of ", options.stream, " has the id ",
                                                              options.words[0], "; to search for it, add --search")));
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
        "An id is a value of the DEDUP KEY, or of a table's PRIMARY KEY. To search for a single word, add --search.\n"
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
