#include "cli/client/status.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/client/node_command.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "definitions/connector_state.h"

#include <algorithm>
#include <optional>
#include <poll.h>
#include <set>
#include <span>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t rate_over_ms = 1000;
constexpr std::int64_t status_timeout_ms = 15'000;               // Ctrl-C is looked at between requests
constexpr const char* streams_path = "/v1/streams?limit=10000";  // as many as the server lists at once
constexpr std::int64_t unready_timeout_ms = 3'000;               // an unready node may have a hung disk
constexpr std::size_t terminal_rows_max = 15;                    // of streams, and of views
constexpr std::size_t fault_lines_max = 5, fault_message_bytes_max = 160;

std::string plain_text(const Json& value) {
    return printable(value.is_string() ? string_of(value) : to_text(value));
}

// name -> flat cells of one stream. Nested objects give their members (counters), lists their length.
std::vector<std::pair<std::string, Cell>> flatten(const Json& stream) {
    std::vector<std::pair<std::string, Cell>> cells;
    for (const auto& [key, value] : stream.items()) {
        if (value.is_object()) {
            if (key != "counters") continue;
            for (const auto& [inner, count] : value.items())
                cells.emplace_back(inner, cell_of(count));
        } else if (value.is_array()) {
            cells.emplace_back(key, Cell{Cell::Kind::number, std::to_string(value.size())});
        } else {
            cells.emplace_back(key, cell_of(value));
        }
    }
    return cells;
}

std::int64_t sum_of(const RowSet& rows, const char* name) {
    const std::size_t at = rows.column(name);
    if (at == rows.names.size()) return -1;
    std::int64_t sum = 0;
    for (const auto& row : rows.rows) {
        if (row[at].kind == Cell::Kind::number) sum += std::strtoll(row[at].text.c_str(), nullptr, 10);
    }
    return sum;
}

struct StreamList {
    RowSet rows;
    bool is_known = false;
    Json missing_shards = {};  // null: none
};

StreamList streams_of(Client& client) {
    const Client::Outcome answer = client.get(concat(streams_path, "&partial=true"));
    if (!answer.ok()) return {};
    Result<RowSet> rows = parse_stream_list(answer.answer.body);
    if (!rows) return {};
    return {std::move(rows).value(), true, member(parse_json(answer.answer.body).value(), "missing_shards")};
}

// "": NULL, or the server has no such column.
std::string text_at(const RowSet& rows, const std::vector<Cell>& row, const char* name) {
    const std::size_t at = rows.column(name);
    return at < row.size() && row[at].kind != Cell::Kind::null ? row[at].text : std::string();
}

constexpr const char* relation_fault = "relation";

// A condition, in the form that the JSON member `faults` has.
struct Fault {
    std::string kind, name, object, state, message;
};

// Scripts rely on a failing connector's own state and error, also while its condition is silenced.
std::optional<std::vector<Fault>> connector_faults(Client& client) {
    std::vector<Fault> faults;
    for (const auto& [kind, statement] : {std::pair{"source", "SHOW SOURCES"}, {"sink", "SHOW SINKS"}}) {
        const std::optional<RowSet> connectors = try_select(client, statement);
        if (!connectors) return std::nullopt;
        for (const std::vector<Cell>& row : connectors->rows) {
            const auto text = [&](const char* name) { return text_at(*connectors, row, name); };
            if (const std::int64_t letters = number_from<std::int64_t>(text("dead_letters")).value_or(0); letters > 0)
                faults.push_back({kind, text("name"), "", "incomplete",
                                  concat(people_count_of(letters, "refused row"),
                                         " in sys.sink_dead_letters; weir sink resend ", text("name"))});
            if (const auto state = parse_enum<apply::ConnectorState>(text("state")); state && apply::is_failing(*state))
                faults.push_back({kind, text("name"), "", text("state"), text("error")});
        }
    }
    return faults;
}

// Returns nothing if the server cannot answer. Users' queries cannot hold up SHOW, as they could a SELECT.
std::optional<std::vector<Fault>> faults_of(Client& client) {
    std::optional<std::vector<Fault>> faults = connector_faults(client);
    if (!faults) return std::nullopt;
    const std::optional<RowSet> shown = try_select(client, "SHOW CONDITIONS");
    if (!shown) return std::nullopt;
    for (const std::vector<Cell>& row : shown->rows) {
        const auto text = [&](const char* name) { return text_at(*shown, row, name); };
        const bool is_of_connector = text("name") == "sys.connector_failing" || text("name") == "sys.sink_dead_letters";
        if (is_of_connector && std::ranges::count(*faults, text("object"), &Fault::name) > 0) continue;
        if (text("name") == "sys.paused")
            faults->push_back({text("kind"), text("object"), "", "paused", text("message")});
        else if (text("name") == "sys.not_current")
            faults->push_back({relation_fault, text("object"), "", text("kind"), text("message")});
        else
            faults->push_back({"alert", text("name"), text("object"), "firing", text("message")});
    }
    return faults;
}

Json faults_as_json(const std::vector<Fault>& faults) {
    const auto or_null = [](const std::string& text) { return text.empty() ? Json() : Json(text); };
    Json all = Json::array();
    for (const Fault& fault : faults) {
        all.push_back({{"kind", fault.kind},
                       {"name", fault.name},
                       {"object", or_null(fault.object)},
                       {"state", fault.state},
                       {"message", or_null(fault.message)}});
    }
    return all;
}

// Leaves relations to format_health(), which also names their readers.
std::string format_faults(std::vector<Fault> faults) {
    std::erase_if(faults, [](const Fault& fault) { return fault.kind == relation_fault; });
    std::string text;
    for (const Fault& fault : std::span(faults).first(std::min(faults.size(), fault_lines_max))) {
        std::string line =
            concat(fault.kind, " ", fault.name, fault.object.empty() ? "" : " for " + fault.object,
                   fault.state == enum_name(apply::ConnectorState::stopped) ? " has " : " is ", fault.state);
        const std::string_view start =
            cut_utf8(fault.message, std::min(fault.message.find('\n'), fault_message_bytes_max));
        if (!start.empty()) line += concat(": ", start, start.size() < fault.message.size() ? " ..." : "");
        text += printable(line) + "\n";
    }
    if (faults.size() > fault_lines_max) {
        text += "and " + people_count(static_cast<std::int64_t>(faults.size() - fault_lines_max)) +
                " more: see SHOW CONDITIONS in weir sql\n";
    }
    return text;
}

// Takes the rows of SHOW HEALTH, and gives one line to each cause, with the relations that suffer from it.
std::string format_health(const RowSet& unhealthy) {
    constexpr std::size_t readers_named_max = 5;
    const auto text = [&unhealthy](const std::vector<Cell>& row, const char* name) {
        return text_at(unhealthy, row, name);
    };
    std::string lines;
    auto row = unhealthy.rows.begin();
    for (std::size_t count = 0; row != unhealthy.rows.end() && count < fault_lines_max; count++) {
        const std::string cause = text(*row, "cause"), health = text(*row, "health"), since = text(*row, "since");
        std::string line = text(*row, "message");
        if (line.empty()) line = concat(text(*row, "name"), " is ", health, since.empty() ? "" : " since ", since);
        std::vector<std::string> readers;
        for (++row; row != unhealthy.rows.end() && !cause.empty() && text(*row, "cause") == cause &&
                    text(*row, "health") == health;
             ++row)
            readers.push_back(text(*row, "name"));
        if (const std::size_t all = readers.size(); all > readers_named_max) {
            readers.resize(readers_named_max);
            readers.back() += concat(" and ", all - readers_named_max, " more");
        }
        lines += printable(line) + "\n";
        if (!readers.empty()) lines += printable(concat("  also ", health, ": ", join_with(readers, ", "))) + "\n";
    }
    if (row != unhealthy.rows.end())
        lines += concat("and ", people_count(unhealthy.rows.end() - row), " more: see SHOW HEALTH in weir sql\n");
    return lines;
}

// Returns the row of SHOW DISK as an object. It is null for a limited key, and before the server's first check.
Json disk_of(Client& client) {
    const Json rows = parse_or_null(format_array(try_select(client, "SHOW DISK").value_or(RowSet())));
    return rows.is_array() && !rows.empty() && member(rows[0], "free_bytes").is_number() ? rows[0] : Json();
}

std::string format_disk(const Json& disk) {
    if (disk.is_null()) return {};
    const auto bytes = [](const Json& of, const char* name) {
        return people_bytes(static_cast<double>(integer_of(member(of, name))));
    };
    std::string text = concat("disk ", bytes(disk, "free_bytes"), " free   ");
    if (member(disk, "bytes_per_day").is_null()) return text + "a forecast needs a day of measurements\n";
    if (const Json& left = member(disk, "days_left"); !left.is_number())
        text += "does not fill at the rate of the last days\n";
    else if (const auto days = static_cast<std::int64_t>(left.get<double>()); days == 0)
        text += "full in less than a day\n";
    else
        append_all(text, "full in ", people_count_of(days, "day"), " at ", bytes(disk, "bytes_per_day"), " a day\n");
    std::vector<std::string> growing;
    for (const Json& one : member(disk, "growing"))
        growing.push_back(concat(string_of(member(one, "name")), " (", bytes(one, "bytes_per_day"), " a day)"));
    if (!growing.empty()) append_all(text, "  growing: ", printable(join_with(growing, ", ")), '\n');
    if (const std::string advice = string_of(member(disk, "advice")); !advice.empty())
        append_all(text, "  to keep only what fits: ", printable(advice), '\n');
    return text;
}

// A terminal gets only the first rows of a long list: those that need attention, and then the largest.
std::string format_relations(const Console& console, RowSet list, const std::set<std::string>& troubled,
                             const char* whole_list) {
    if (list.rows.empty()) return {};
    std::string rest;
    if (console.out_is_terminal && list.rows.size() > terminal_rows_max) {
        std::ranges::stable_sort(list.rows, std::greater(), [&](const std::vector<Cell>& row) {
            return std::pair(troubled.contains(text_at(list, row, "name")),
                             number_from<std::int64_t>(text_at(list, row, "bytes")).value_or(0));
        });
        rest = concat("and ", people_count(static_cast<std::int64_t>(list.rows.size() - terminal_rows_max)),
                      " more: see ", whole_list, "\n");
        list.rows.resize(terminal_rows_max);
    }
    return "\n" + format_table(list, 40, console.line_width_max()) + rest;
}

std::set<std::string> troubled_names(const std::vector<Fault>& faults, const RowSet& unhealthy) {
    std::set<std::string> names;
    for (const Fault& fault : faults)
        names.insert(fault.object);
    for (const std::vector<Cell>& row : unhealthy.rows)
        names.insert(text_at(unhealthy, row, "name"));
    return names;
}

// How many streams there are, also where `listed` has not all of them. -1: the server does not say.
std::int64_t count_streams(Client& client, const RowSet& listed) {
    if (!listed.truncated) return std::ssize(listed.rows);
    const std::optional<RowSet> rows = try_select(client, "SELECT count(*) FROM sys.streams");
    if (!rows || rows.value().rows.size() != 1 || rows.value().rows[0].size() != 1) return -1;
    const Cell& count = rows.value().rows[0][0];
    return count.kind == Cell::Kind::number ? std::strtoll(count.text.c_str(), nullptr, 10) : -1;
}

// Every member by its path ("settings.retain", "columns.0.name"), for who wants CSV. Recursion ends at
// limits::json_depth_max.
void add_members(const std::string& path, const Json& value, RowSet& rows) {
    if (!value.is_structured() || value.empty()) {
        rows.rows.push_back({Cell{Cell::Kind::text, path}, cell_of(value)});
        return;
    }
    std::size_t number = 0;
    for (const auto& [key, inner] : value.items()) {
        const std::string name = value.is_array() ? std::to_string(number++) : key;
        add_members(path.empty() ? name : path + "." + name, inner, rows);
    }
}

void say_there_are_more(const Console& console, const RowSet& streams) {
    if (streams.truncated)
        console.say("note: only the first " + people_count_of(std::ssize(streams.rows), "stream") +
                    " are listed; use weir stream ls --prefix TEXT for the others");
}

}  // namespace

Result<RowSet> parse_stream_list(std::string_view body) {
    const Json answer = parse_or_null(body);
    Error wrong{Errc::corrupt, "the server's answer is not a list of streams"};
    const Json& list = answer.is_array() ? answer : member(answer, "streams");
    if (!list.is_array()) return wrong;
    RowSet rows;
    for (const Json& stream : list) {
        if (!stream.is_object()) return wrong;
        const auto cells = flatten(stream);
        if (rows.names.empty()) {
            for (const auto& [name, cell] : cells)
                rows.names.push_back(name);
        }
        std::vector<Cell>& row = rows.rows.emplace_back();
        for (const std::string& name : rows.names) {
            const auto found = std::ranges::find(cells, name, &std::pair<std::string, Cell>::first);
            row.push_back(found == cells.end() ? Cell() : found->second);
        }
    }
    rows.truncated = member(answer, "next").is_string();
    return rows;
}

Exit run_stream_list(const Console& console, Client& client, const std::string& prefix, OutputFormat format) {
    std::string path = streams_path;
    if (!prefix.empty()) path += "&prefix=" + percent_encoded(prefix);
    const Client::Outcome answer = client.get(path);
    if (!answer.ok()) return report(console, answer.problem);
    if (format == OutputFormat::json) return print_lines(console, answer.answer.body);
    const Result<RowSet> rows = parse_stream_list(answer.answer.body);
    if (!rows) return console.fail(Exit::failed, rows.error().detail);
    print_rows(console, rows.value(), format);
    say_there_are_more(console, rows.value());
    if (rows.value().rows.empty() && !prefix.empty() && format == OutputFormat::table) {
        console.say("no stream name starts with \"" + printable(prefix) + "\"");
    } else if (rows.value().rows.empty() && format == OutputFormat::table) {
        console.say("there are no streams yet; the first event creates one:");
        console.say("  curl -d '{\"hello\":\"world\"}' " + client.choice().address.text() + "/v1/streams/test/events");
    }
    return Exit::ok;
}

Exit run_stream_info(const Console& console, Client& client, const std::string& name, OutputFormat format) {
    const Client::Outcome answer = client.get("/v1/streams/" + percent_encoded(name));
    if (!answer.ok()) return report(console, answer.problem);
    const Result<Json> parsed = parse_json(answer.answer.body);
    if (format == OutputFormat::csv && parsed) {
        RowSet rows{.names = {"member", "value"}};
        add_members("", parsed.value(), rows);
        return print_rows(console, rows, format);
    }
    if (format != OutputFormat::table || !parsed || !parsed.value().is_object())
        return print_lines(console, answer.answer.body);
    std::vector<std::pair<std::string, std::string>> facts;
    std::string tables;
    for (const auto& [key, value] : parsed.value().items()) {
        if (value.is_array() && !value.empty() && value.front().is_object()) {
            RowSet rows;
            for (const auto& [column, unused] : value.front().items())
                rows.names.push_back(column);
            for (const Json& item : value) {
                std::vector<Cell>& row = rows.rows.emplace_back();
                for (const std::string& column : rows.names)
                    row.push_back(cell_of(member(item, column.c_str())));
            }
            tables += concat("\n", printable(key), "\n", format_table(rows, 0, console.line_width_max()));
        } else if (value.is_object()) {
            for (const auto& [inner, item] : value.items()) {
                facts.emplace_back(printable(key) + "." + printable(inner), plain_text(item));
            }
        } else {
            facts.emplace_back(printable(key), plain_text(value));
        }
    }
    std::size_t widest = 0;
    for (const auto& fact : facts)
        widest = std::max(widest, fact.first.size());
    std::string text;
    for (auto& [label, value] : facts) {
        label.resize(widest + 2, ' ');
        text += label + value + "\n";
    }
    return print_text(console, text + tables);
}

Exit run_stream_event(const Console& console, Client& client, const std::string& name, std::string_view place) {
    const std::size_t colon = std::min(place.find(':'), place.size());
    const std::string_view offset = place.substr(std::min(colon + 1, place.size()));
    const Client::Outcome answer = client.get(concat("/v1/streams/", percent_encoded(name),
                                                     "/event?partition=", percent_encoded(place.substr(0, colon)),
                                                     "&offset=", percent_encoded(offset)));
    if (!answer.ok()) return report(console, answer.problem);
    return print_text(console, answer.answer.body + (console.out_is_terminal ? "\n" : ""));
}

Exit run_status(const Console& console, Client& client, OutputFormat format, int stop_fd) {
    client.set_read_timeout_ms(status_timeout_ms);
    const Client::Outcome ready = client.get("/readyz");
    if (!ready.answered || !ready.is_weir) return report(console, ready.problem);
    if (!ready.ok()) client.set_read_timeout_ms(unready_timeout_ms);
    // Many programs answer /readyz; the list of streams tells weir from them. It wants a key, too, where there are
    // keys.
    const Client::Outcome list = client.get("/v1/streams?limit=1");
    const bool has_no_key = list.problem.exit == Exit::unauthorised;
    const bool is_elsewhere = list.answer.status == 404;  // the address has a path that this server does not know
    if (list.answered && !list.ok() && (!list.is_weir || has_no_key || is_elsewhere))
        return report(console, list.problem);
    const std::int64_t start_us = console.clock->monotonic_us();
    const RowSet before = list.answered ? streams_of(client).rows : RowSet();
    pollfd stop{stop_fd, POLLIN, 0};
    ::poll(&stop, 1, static_cast<int>(rate_over_ms));
    const StreamList listed = list.answered ? streams_of(client) : StreamList{};
    const RowSet& streams = listed.rows;
    const std::optional<RowSet> shown_views = list.answered ? try_select(client, "SHOW VIEWS") : std::nullopt;
    const RowSet views = shown_views.value_or(RowSet());
    const double seconds = std::max(0.001, static_cast<double>(console.clock->monotonic_us() - start_us) / 1e6);

    const auto rate_of = [&](const char* counter) {
        const std::int64_t first = sum_of(before, counter);
        const std::int64_t last = sum_of(streams, counter);
        return first < 0 || last < 0 ? -1.0 : static_cast<double>(std::max<std::int64_t>(0, last - first)) / seconds;
    };
    const double stored = rate_of("stored");
    const double duplicate = rate_of("duplicate");
    const double dead = rate_of("dead_lettered");
    const std::int64_t stream_count =
        listed.is_known && listed.missing_shards.is_null() ? count_streams(client, streams) : -1;
    // A server that did not answer one SHOW would only make the caller wait again.
    const std::optional<std::vector<Fault>> faults = shown_views ? faults_of(client) : std::nullopt;
    const std::optional<RowSet> unhealthy = faults ? try_select(client, "SHOW HEALTH") : std::nullopt;
    const Json disk = unhealthy ? disk_of(client) : Json();
    const std::string address = client.choice().address.text();
    const std::string cluster_body = client.get("/v1/cluster").answer.body;
    const Result<ClusterReport> cluster = parse_cluster(cluster_body);
    const bool is_cluster = cluster && cluster.value().nodes.size() > 1;
    const bool only_reads = is_cluster && !cluster.value().accepts_writes();
    const std::vector<ClusterReport::Shard> shards = cluster ? cluster.value().shards : ClusterReport().shards;
    const auto held = std::ranges::count_if(shards, &ClusterReport::Shard::is_held);
    const Exit exit = only_reads ? Exit::conflict : ready.ok() ? Exit::ok : Exit::failed;
    if (format != OutputFormat::table) {
        RowSet node;
        const auto add = [&node](const char* name, Cell cell) {
            if (node.rows.empty()) node.rows.emplace_back();
            node.names.emplace_back(name);
            node.rows[0].push_back(std::move(cell));
        };
        const auto rate = [](double per_s) { return per_s < 0 ? Cell() : cell_of(Json(per_s)); };
        add("server", cell_of(Json(address)));
        add("ready", cell_of(Json(ready.ok())));
        add("reason", ready.ok() ? Cell() : cell_of(Json(ready.problem.code)));
        if (format != OutputFormat::csv) add("held", cell_of(Json(held > 0)));
        add("stored_per_s", rate(stored));
        add("duplicate_per_s", rate(duplicate));
        add("dead_lettered_per_s", rate(dead));
        // CSV has no place for lists: `weir stream ls` and SHOW have them.
        if (format != OutputFormat::csv) add("faults", faults ? cell_of(faults_as_json(*faults)) : Cell());
        if (format != OutputFormat::csv)
            add("unhealthy", unhealthy ? Cell{Cell::Kind::json, format_array(*unhealthy)} : Cell());
        const auto all_of = [&](const RowSet& members, std::int64_t count) {
            if (format != OutputFormat::csv) return Cell{Cell::Kind::json, format_array(members)};
            return known_number(count);
        };
        add("streams", all_of(streams, stream_count));
        add("views", all_of(views, std::ssize(views.rows)));
        if (!disk.is_null() && format != OutputFormat::csv) add("disk", cell_of(disk));
        if (!listed.missing_shards.is_null() && format != OutputFormat::csv)
            add("missing_shards", cell_of(listed.missing_shards));
        if (cluster && format != OutputFormat::csv) add("cluster", cell_of(parse_json(cluster_body).value()));
        print_text(console, format == OutputFormat::csv ? format_csv(node) : format_ndjson(node));
        return exit;
    }
    const std::string how_many = !listed.is_known   ? "streams unknown"
                                 : stream_count < 0 ? people_count(std::ssize(streams.rows)) + " or more streams"
                                                    : people_count_of(stream_count, "stream");
    const std::string state = only_reads                   ? "not accepting writes"
                              : !ready.ok()                ? "not ready: " + printable(ready.problem.detail)
                              : held == 0                  ? "ready"
                              : held == std::ssize(shards) ? "on hold"
                                                           : "partly on hold";
    std::string head = concat(address, "   ", state, "   ", how_many, "   ",
                              shown_views ? people_count_of(std::ssize(views.rows), "view") : "views unknown", "\n");
    for (const Json& shard : listed.missing_shards)
        head += "shard " + plain_text(shard) +
                " does not answer: its streams, views, connectors and alerts are missing here\n";
    if (stored >= 0) {
        head += "ingest " + people_count(static_cast<std::int64_t>(stored)) + " ev/s";
        if (duplicate >= 0) head += "   duplicates " + people_count(static_cast<std::int64_t>(duplicate)) + " ev/s";
        if (dead >= 0) head += "   dead letters " + people_count(static_cast<std::int64_t>(dead)) + " ev/s";
        head += "\n";
    }
    head += format_disk(disk);
    if (faults) head += format_faults(*faults);
    if (unhealthy) head += format_health(*unhealthy);
    if (const Json said = parse_or_null(cluster_body); member(said, "format_waits_for").is_string())
        head += concat("data format ", integer_of(member(said, "format")),
                       " is not raised yet: ", printable(string_of(member(said, "format_waits_for"))), "\n");
    if (is_cluster) head += format_cluster(cluster.value(), console.line_width_max());
    console.write(head);
    const auto troubled = troubled_names(faults.value_or(std::vector<Fault>()), unhealthy.value_or(RowSet()));
    console.write(format_relations(console, streams, troubled, "weir stream ls"));
    console.write(format_relations(console, views, troubled, "SHOW VIEWS in weir sql"));
    console.flush();
    say_there_are_more(console, streams);
    return exit;
}

void declare_status(Command& weir) {
    Command& status = weir.add("status", "show a server's health, cluster, streams, views and ingest rate");
    status.help = {"",
                   "  weir status\n"
                   "  weir status -o json | jq .ready\n"
                   "  weir status -o json | jq .cluster.highly_available\n",
                   "Rates are measured over one second. Exit code 0: healthy; 1: not ready; 3: the server cannot be\n"
                   "reached; 6: its cluster has no leader or no majority, so writes fail. Failing sinks and sources,\n"
                   "firing alerts, and rows that are not current are listed, and do not change the exit code.\n"};
    status.with_output().asks([](const Asking& ask) -> Result<Exit> {
        os::StopSignals stop = TRY(os::StopSignals::take());
        return unless_stopped(stop, run_status(ask.console, ask.client, ask.format, stop.fd()));
    });
}

void declare_stream(Command& weir) {
    Command& stream = weir.add("stream", "list and inspect streams");
    stream.help = {"ls | info STREAM | histogram STREAM | event STREAM PLACE",
                   "  weir stream ls\n"
                   "  weir stream info access\n"
                   "  weir stream histogram access --from 1h\n"
                   "  weir stream event access 0:41 > event.json  partition 0, offset 41\n"
                   "  weir stream ls --prefix shop. -o json\n"};
    auto &name = stream.keep<std::string>(), &place = stream.keep<std::string>();
    auto& bars = stream.keep<HistogramOptions>();

    Command& list = stream.add("ls", "list the streams with their counters");
    list.option("--prefix", &name, "TEXT", "only names that start with TEXT");
    list.with_output().asks(
        [&](const Asking& ask) { return run_stream_list(ask.console, ask.client, name, ask.format); });

    Command& info = stream.add("info", "show a stream's columns, settings, partitions and counters");
    info.required("STREAM", &name, "name of the stream");
    info.with_output().asks_about(
        name, [&](const Asking& ask) { return run_stream_info(ask.console, ask.client, name, ask.format); });

    Command& histogram = stream.add("histogram", "chart a stream's events by arrival time");
    histogram.required("STREAM", &bars.stream, "name of the stream");
    histogram.option("--from", &bars.from, "TIME", "start, as a time or an age such as 15m; default: first event");
    histogram.option("--to", &bars.to, "TIME", "end, as a time or an age; default: last event");
    histogram.option("--buckets", &bars.buckets, "N", "maximum number of bars; default 20").between(1, 1000);
    histogram.with_output().asks_about(bars.stream, [&](const Asking& ask) {
        bars.format = ask.format;
        return run_histogram(ask.console, ask.client, bars);
    });

    Command& event = stream.add("event", "print one event exactly as it was sent");
    event.required("STREAM", &name, "name of the stream");
    event.required("PLACE", &place, "partition and offset, such as 0:41");
    event.asks_about(name, [&](const Asking& ask) -> Result<Exit> {
        const std::size_t colon = place.find(':');
        if (colon == place.npos || place.find('-') != place.npos ||
            !number_from<std::int32_t>(place.substr(0, colon)) || !number_from<std::int64_t>(place.substr(colon + 1)))
            return make_error(Errc::invalid_argument, "expected partition:offset, such as 0:41, not \"",
                              printable(place), "\"");
        return run_stream_event(ask.console, ask.client, name, place);
    });
}

}  // namespace weir::cli
