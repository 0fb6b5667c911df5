#include "cli/help.h"

#include "cli/detail/json.h"
#include "cli/detail/tree.h"
#include "cli/exit_code.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::cli {
namespace {

// What the tree does not hold. `usage` is what stands behind the command's name.
struct CommandWords {
    const char* name;
    const char* usage;
    const char* examples;
    const char* notes;
};

constexpr std::array command_words{
    CommandWords{"", "",
                 "  weir serve                      start a server on 127.0.0.1:8080\n"
                 "  curl -d '{\"hello\":\"world\"}' http://127.0.0.1:8080/v1/streams/test/events\n"
                 "  weir sql 'SELECT * FROM test'   read the event back\n",
                 ""},
    CommandWords{"serve", "",
                 "  weir serve --config /etc/weir.toml --http 127.0.0.1:9000\n"
                 "  WEIR_LIMITS_MEMORY=2GiB weir serve\n",
                 ""},
    CommandWords{"demo", "",
                 "  weir demo\n"
                 "  weir demo --nodes 3                         a cluster: kill the leader and watch the failover\n"
                 "  weir demo --rate 5000 --seed 7\n"
                 "  weir demo --data ./weir-demo                keep the data for the next run\n",
                 "Sends the requests and orders of a web shop, including duplicates, late events and invalid events.\n"
                 "The same seed generates the same events. Ctrl-C stops the demo and its servers.\n"},
    CommandWords{
        "config", "check | print | schema | reload",
        "  weir config check --config /etc/weir.toml\n"
        "  weir config reload                          apply new API keys without a restart\n",
        "check and print read the same settings as `weir serve`. Errors are listed with their line; exit code 2.\n"
        "reload, like SIGHUP, applies new settings to a running server, and names those that need a restart.\n"},
    CommandWords{
        "key", "create NAME --role ROLE",
        "  weir key create ops --role admin\n"
        "  weir key create shop --role writer -o json | jq -r .[0].key\n",
        "Prints the key, which is not stored anywhere, and a line for `keys` under [auth] in the configuration\n"
        "file. Add the line, then run `weir config reload` or restart the server.\n"},
    CommandWords{"sql", "['STATEMENT' | -f FILE | -]",
                 "  weir sql                                    open a prompt; Tab completes, \\? shows help\n"
                 "  weir sql 'SHOW STREAMS'\n"
                 "  weir sql \"SELECT status, count(*) FROM access GROUP BY 1\" -o csv > status.csv\n"
                 "  weir sql -f examples/access.sql\n"
                 "  echo 'SELECT 1' | weir sql -\n",
                 ""},
    CommandWords{
        "produce", "STREAM [FILE...|-]",
        "  weir produce orders monday.ndjson.gz tuesday.ndjson.gz\n"
        "  weir produce access --follow /var/log/nginx/access.log --format combined\n",
        "Exit code 7: some lines were rejected. Retries can store an event twice if the stream has no DEDUP KEY,\n"
        "except with --follow.\n"},
    CommandWords{
        "tail", "STREAM...",
        "  weir tail access                            the last 10 events\n"
        "  weir tail access --follow                   then wait for new ones\n"
        "  weir tail access --from 5m -o pretty        the last five minutes\n"
        "  weir tail access --where 'status >= 500' -n 3\n"
        "  weir tail access orders --follow -o pretty  two streams; each line names its stream\n"
        "  weir tail access --from beginning -n 100 | jq .user_id\n",
        "Several streams are merged in the order in which the events were stored; with --follow, as they arrive.\n"
        "ndjson: one object per line, with stream, cursor, partition, offset, append_time and value; json: an "
        "array.\n"},
    CommandWords{"stream", "ls | info STREAM | histogram STREAM | event STREAM PLACE",
                 "  weir stream ls\n"
                 "  weir stream info access\n"
                 "  weir stream histogram access --from 1h\n"
                 "  weir stream event access 0:41 > event.json  partition 0, offset 41\n"
                 "  weir stream ls --prefix shop. -o json\n",
                 ""},
    CommandWords{"dead-letters", "resend STREAM",
                 "  weir dead-letters resend access --set status=200 --dry-run\n"
                 "  weir dead-letters resend access --where \"reason = 'check_failed'\"\n",
                 "Running it twice stores nothing twice. Exit code 7: some are still invalid, and stay as they are.\n"},
    CommandWords{
        "query", "ls | show NAME | save NAME 'STATEMENT' | rm NAME | run NAME",
        "  weir query save by_status 'SELECT status, count(*) FROM access GROUP BY 1'\n"
        "  weir query run by_status -o csv\n"
        "  weir query save top -f top.sql --description 'the busiest paths'\n"
        "  weir query show top > top.sql\n",
        "Saved queries are read-only. They are stored on the server, so the web UI and all users see the same ones.\n"},
    CommandWords{"schema", "ls | get | register | check",
                 "  weir schema register orders-value order.avsc\n"
                 "  weir schema check orders-value order.avsc   in CI: exit code 6 if it is incompatible\n"
                 "  weir schema get orders-value 1 > order.avsc\n",
                 "A stream reads its values by the subject NAME-value, or by the one that its SCHEMA clause names.\n"},
    CommandWords{"dashboard", "ls | export NAME | import NAME FILE | rm NAME",
                 "  weir dashboard ls\n"
                 "  weir dashboard export shop > shop.json\n"
                 "  weir dashboard import shop shop.json\n",
                 "Dashboards are stored on the server. The web UI shows and edits them.\n"},
    CommandWords{"group", "ls | info GROUP | reset GROUP | rm GROUP",
                 "  weir group ls\n"
                 "  weir group info billing\n"
                 "  weir group reset billing --to 2h            read the last two hours again\n",
                 "Groups belong to consumers on the Kafka port. Exit code 6: the group still has members.\n"},
    CommandWords{
        "connection", "ls | test NAME",
        "  weir connection ls\n"
        "  weir connection test shop_db\n",
        "Connections are [connections.NAME] in the server's settings; sinks and sources name them. test needs an\n"
        "admin key, and says what is wrong: name, network, TLS, password or rights. Exit code 6: it does not work.\n"},
    CommandWords{"sink", "resend NAME | discard NAME",
                 "  weir sql 'SELECT sink, data, error FROM sys.sink_dead_letters'\n"
                 "  weir sink resend orders_pg\n",
                 "Sinks are created and listed in SQL: weir sql 'SHOW SINKS'. For a view or table, resend writes the\n"
                 "current row of each key. Exit code 7: some rows were refused again, or still wait; they are kept.\n"},
    CommandWords{"status", "",
                 "  weir status\n"
                 "  weir status -o json | jq .ready\n"
                 "  weir status -o json | jq .cluster.highly_available\n",
                 "Rates are measured over one second. Exit code 0: healthy; 1: not ready; 3: the server cannot be\n"
                 "reached; 6: its cluster has no leader or no majority, so writes fail. Failing sinks and sources and\n"
                 "firing alerts are listed, and do not change the exit code.\n"},
    CommandWords{
        "node", "ls | add | rm | replace | transfer-leader | force-reconfigure",
        "  weir node ls                    roles, lag, and what another failure would do\n"
        "  weir node add n4 n5 --vote      from three voters to five; without --vote: replicas\n"
        "  weir node rm n1\n"
        "  weir node replace n3            after n3 lost its disk or was reinstalled\n"
        "  weir node transfer-leader       before maintenance on the leader's machine\n"
        "  weir node force-reconfigure --data /var/lib/weir\n",
        "Run these against any node that is up; all but ls need an admin key if the server has keys. A node that is\n"
        "added or replaced copies all data from the others. force-reconfigure is for a cluster that has lost its\n"
        "majority for good, and works on the directory of a stopped node. Exit code 5: no node has that name;\n"
        "6: the cluster has no majority, or the change is not possible now.\n"},
    CommandWords{
        "shard", "ls | add NAME... | rm N",
        "  weir shard ls\n"
        "  weir shard add n4 n5 n6         three more nodes take more writes and more data\n"
        "  weir shard rm 1\n",
        "A stream lives in one shard, and never moves. New streams go to shard 0, unless CREATE says SHARD 1 or\n"
        "streams.spread is set. Run these against any node that is up; add and rm need an admin key if the server\n"
        "has keys. Exit code 6: a shard accepts no writes, or the change is not possible now.\n"},
    CommandWords{
        "backup", "create DIR | verify DIR | restore DIR",
        "  weir backup create /backup/monday\n"
        "  weir backup verify /backup/monday\n"
        "  weir backup restore /backup/monday --data /var/lib/weir\n",
        "create works from any machine, and needs an admin key if the server has keys. The backup contains every\n"
        "event that was acknowledged before it began. restore makes the data directory of a single node, and never\n"
        "overwrites one.\n"},
    CommandWords{
        "doctor", "",
        "  weir doctor\n"
        "  weir doctor --data /var/lib/weir -o json | jq .healthy\n",
        "Stop the server first. Checks the write-ahead log, the checkpoint, segments and their indexes, journals,\n"
        "dedup runs and the database. It also recomputes each view from its events and compares the rows. It repairs\n"
        "nothing, but says what to do about each problem. Exit code 0: no problems; 1: problems found; 5: no data\n"
        "directory; 6: a server is using the directory.\n"},
    CommandWords{
        "inspect", "wal | segment FILE | checkpoint | state",
        "  weir inspect wal --data ./weir-data\n"
        "  weir inspect segment weir-data/shards/0/streams/0_2/p0/00000000000000000000.log\n"
        "  weir inspect checkpoint -o ndjson | jq .holds\n",
        "Stop the server first, except for `inspect segment`. If part of a file cannot be read, the part before it\n"
        "is printed and the exit code is 1. To check all data for corruption, use `weir doctor`.\n"},
    CommandWords{"bench", "ingest | e2e | sql | dedup | wal | cluster | nexmark | kafka",
                 "  weir bench ingest --runs 5 --json       throughput of a new server on this disk, median of five\n"
                 "  weir bench kafka --broker host:9092     the same Kafka client against another broker\n",
                 "The exit code is 1 if a count differs from what was sent.\n"},
    CommandWords{
        "completion", "bash | zsh | fish",
        "  source <(weir completion bash)              for the current shell\n"
        "  weir completion fish > ~/.config/fish/completions/weir.fish\n",
        "Completes commands, options, files, and the names of the server's streams, saved queries and nodes.\n"},
    CommandWords{"man", "", "  weir man | man -l -\n", ""},
    CommandWords{"version", "", "  weir version\n", ""},
    CommandWords{"help", "[COMMAND | exit-codes]",
                 "  weir help sql\n"
                 "  weir help exit-codes\n"
                 "  weir --help=all | less                      help for all commands\n"
                 "  weir --help=json | jq '.commands[].usage'   the same as JSON\n",
                 ""},
};

// Of the commands that do more than read, and of their parts. SQL may DROP.
constexpr auto effects = std::to_array<std::pair<std::string_view, const char*>>({
    {"serve", "write"},
    {"demo", "write"},
    {"config reload", "write"},
    {"sql", "destroy"},
    {"produce", "write"},
    {"dead-letters resend", "write"},
    {"query save", "write"},
    {"query rm", "destroy"},
    {"schema register", "write"},
    {"dashboard import", "write"},
    {"dashboard rm", "destroy"},
    {"group reset", "write"},
    {"group rm", "destroy"},
    {"connection test", "write"},
    {"sink resend", "write"},
    {"sink discard", "destroy"},
    {"node add", "write"},
    {"node rm", "destroy"},
    {"node force-reconfigure", "destroy"},
    {"node replace", "write"},
    {"node transfer-leader", "write"},
    {"shard add", "write"},
    {"shard rm", "destroy"},
    {"backup create", "write"},
    {"backup restore", "write"},
    {"bench", "write"},
});

std::string effect_of(std::string_view name) {
    for (const auto& [command, effect] : effects)
        if (name == command || name.substr(0, name.find(' ')) == command) return effect;
    return "read";
}

const CommandWords& words_of(std::string_view name) {
    static constexpr CommandWords none{"", "", "", ""};
    const auto* found =
        std::ranges::find(command_words, name, [](const CommandWords& words) { return std::string_view(words.name); });
    return found == command_words.end() ? none : *found;
}

// What `text` lists, where an option wants one of a few known words.
std::vector<std::string> choices_in(std::string_view text) {
    constexpr auto known =
        std::to_array<std::string_view>({"table", "json", "ndjson", "csv", "excel", "parquet", "toml", "raw", "pretty",
                                         "bash", "zsh", "fish", "exit-codes", "reader", "writer", "admin"});
    std::vector<std::string> choices;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at), text.size());
        const std::string_view word = text.substr(at, end - at);
        if (std::ranges::find(known, word) != known.end()) choices.emplace_back(word);
        at = end + 1;
    }
    return choices;
}

OptionInfo describe(const CLI::Option& option) {
    OptionInfo info;
    info.text = option.get_description();
    info.is_positional = option.get_positional();
    if (info.is_positional) {
        info.names.push_back(option.get_name());
        if (info.names.front() != "FILE" && info.names.front() != "STATEMENT") info.choices = choices_in(info.text);
        return info;
    }
    for (const std::string& name : option.get_snames())
        info.names.push_back("-" + name);
    for (const std::string& name : option.get_lnames())
        info.names.push_back("--" + name);
    if (option.get_items_expected_max() > 0) info.argument = option.get_type_name();
    if (info.argument == "FORMAT" || info.argument == "ROLE") info.choices = choices_in(info.text);
    return info;
}

// "  -o, --output FORMAT"
std::string left_of(const OptionInfo& option) {
    std::string left = "  ";
    for (const std::string& name : option.names)
        left += (left.size() > 2 ? ", " : "") + name;
    if (!option.argument.empty()) left += " " + option.argument;
    return left;
}

struct Line {
    std::string left, text;
};

// Left sides padded to the widest of them.
std::string aligned(const std::vector<Line>& lines, std::size_t least) {
    std::size_t width = least;
    for (const Line& line : lines)
        width = std::max(width, line.left.size() + 2);
    std::string text;
    for (const Line& line : lines) {
        text += line.left + std::string(width - line.left.size(), ' ') + line.text + "\n";
    }
    return text;
}

std::vector<Line> option_lines(const std::vector<OptionInfo>& options) {
    std::vector<Line> lines;
    for (const OptionInfo& option : options) {
        const bool is_help = std::ranges::find(option.names, "--help") != option.names.end();
        if (option.is_positional || is_help) continue;
        lines.push_back({left_of(option), option.text});
    }
    return lines;
}

// The settings without an option, by name only: the help must fit into 24 lines.
std::string settings_without_option() {
    constexpr std::size_t width = 110;
    std::string text, line = "Settings without an option (`weir config schema` describes them):";
    for (const server::SettingRecord& record : server::setting_records()) {
        if (record.flag[0] != '\0') continue;
        const std::string name = server::setting_name(record);
        if (line.size() + 1 + name.size() > width) text += std::exchange(line, "") + "\n";
        line += (line.empty() ? "" : " ") + name;
    }
    return text + line + "\n";
}

// Options of the parts of a command, each once; said behind a part's name where not all have it. A part with --help
// alone does not count.
std::vector<OptionInfo> options_of_parts(const std::vector<CommandInfo>& commands, const std::string& name) {
    std::vector<const CommandInfo*> parts;
    for (const CommandInfo& command : commands) {
        if (command.name.starts_with(name + " ") && command.options.size() > 1) parts.push_back(&command);
    }
    std::vector<OptionInfo> options;
    for (const CommandInfo* part : parts) {
        for (const OptionInfo& option : part->options) {
            const auto same = [&](const OptionInfo& other) { return other.names == option.names; };
            if (std::ranges::any_of(options, same)) continue;
            const auto has = [&](const CommandInfo* other) { return std::ranges::any_of(other->options, same); };
            options.push_back(option);
            if (!std::ranges::all_of(parts, has)) {
                std::string names;
                for (const CommandInfo* other : parts) {
                    if (has(other)) names += (names.empty() ? "" : ", ") + other->name.substr(name.size() + 1);
                }
                if (parts.size() > 5 && std::ranges::count_if(parts, has) + 1 == std::ssize(parts))  // too long a list
                    names = "not " + (*std::ranges::find_if_not(parts, has))->name.substr(name.size() + 1);
                options.back().text = names + ": " + option.text;
            }
        }
    }
    return options;
}

std::string command_list(const std::vector<CommandInfo>& commands) {
    // These share a line, so that the list stays short.
    constexpr auto minor = std::to_array<std::string_view>(
        {"dead-letters", "dashboard", "sink", "bench", "inspect", "completion", "man", "version", "help"});
    std::vector<Line> lines;
    std::string others;
    for (const CommandInfo& command : commands) {
        if (command.name.empty() || command.name.find(' ') != std::string::npos) continue;
        if (std::ranges::find(minor, command.name) == minor.end()) {
            lines.push_back({"  " + command.name, command.summary});
        } else {
            others += (others.empty() ? "  " : ", ") + command.name;
        }
    }
    return "Commands (`weir COMMAND --help` shows examples and options)\n" + aligned(lines, 0) + others + "\n";
}

void describe_below(const CLI::App& app, const std::string& path, std::vector<CommandInfo>& into) {
    const auto parts = app.get_subcommands([](const CLI::App* part) { return !part->get_group().empty(); });
    CommandInfo info;
    info.name = path;
    info.summary = app.get_description();
    const CommandWords& words = words_of(path);
    info.usage = std::string(path.empty() ? "weir" : "weir ") + path;
    if (words.usage[0] != '\0') {
        info.usage += std::string(" ") + words.usage;
    } else {
        for (const CLI::Option* option : app.get_options()) {
            if (option->get_positional()) info.usage += " " + option->get_name();
        }
    }
    info.examples = words.examples;
    info.notes = words.notes;
    info.has_children = !parts.empty();
    if (!info.has_children) info.effect = effect_of(path);
    // Arguments first, as they are typed.
    for (const bool positional : {true, false}) {
        for (const CLI::Option* option : app.get_options()) {
            if (option->get_positional() == positional) info.options.push_back(describe(*option));
        }
    }
    into.push_back(std::move(info));
    for (const CLI::App* part : parts)
        describe_below(*part, path.empty() ? part->get_name() : path + " " + part->get_name(), into);
}

// Of a line of help: where the words begin that stand beside something else, two spaces and more from it.
std::size_t place_beside(std::string_view line) {
    const std::size_t gap = line.rfind("  ");
    const std::size_t left = line.find_first_not_of(' ');
    return gap == std::string_view::npos || gap < left ? std::string_view::npos : gap + 2;
}

constexpr std::size_t beside_width_min = 24;  // a narrower column is hard to read: the words then stand below
constexpr std::size_t below_indent = 4;

// Lines of `text`, the first of which goes on at column `indent`.
void append_words(std::string& out, std::string_view text, std::size_t indent, std::size_t width) {
    std::size_t column = indent;
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(word.size() + 1, text.size()));
        const bool begins_line = column == indent;
        if (!begins_line && column + 1 + word.size() > width) {
            out.append("\n").append(indent, ' ').append(word);
            column = indent + word.size();
        } else {
            out.append(begins_line ? "" : " ").append(word);
            column += word.size() + (begins_line ? 0 : 1);
        }
    }
    out += '\n';
}

}  // namespace

std::vector<CommandInfo> describe_commands() {
    Words words;
    Tree tree;
    plant(tree, words);
    std::vector<CommandInfo> commands;
    describe_below(tree.app, "", commands);
    // Help is on any of them.
    const auto help = std::ranges::find(commands, "help", &CommandInfo::name);
    std::vector<std::string>& topics = help->options.front().choices;
    for (const CommandInfo& command : commands) {
        if (!command.name.empty() && command.name.find(' ') == std::string::npos) topics.push_back(command.name);
    }
    return commands;
}

std::vector<std::string> command_names() {
    std::vector<std::string> names;
    for (const CommandInfo& command : describe_commands()) {
        if (!command.name.empty()) names.push_back(command.name);
    }
    return names;
}

std::string help_text(std::string_view command) {
    if (command == "exit-codes") return exit_codes_text();
    const std::vector<CommandInfo> commands = describe_commands();
    if (std::ranges::find(commands, command, &CommandInfo::name) == commands.end()) return {};
    // "stream ls" and its like are told by their first word.
    const std::string first(command.substr(0, command.find(' ')));
    const CommandInfo& info = *std::ranges::find(commands, first, &CommandInfo::name);
    if (first.empty()) {
        return info.summary + "\n\n" + info.examples + "\n" + command_list(commands) + info.notes;
    }
    std::string text = info.usage + "     " + info.summary + "\n\n" + info.examples;
    if (first == "serve") {
        return text +
               "\nOptions. An option overrides its variable (http.listen: WEIR_HTTP_LISTEN), which overrides the "
               "file.\n" +
               aligned(option_lines(info.options), 0) + "\n" + settings_without_option();
    }
    const std::vector<Line> lines = option_lines(info.has_children ? options_of_parts(commands, first) : info.options);
    if (!lines.empty()) text += "\nOptions\n" + aligned(lines, 0);
    if (!info.notes.empty()) text += "\n" + info.notes;
    return text;
}

std::string help_of_all() {
    std::string text = help_text("");
    for (const std::string& name : command_names()) {
        if (name.find(' ') == std::string::npos) text += "\n\n" + help_text(name);
    }
    return text + "\n\n" + exit_codes_text();
}

std::string folded(std::string_view help, std::size_t width) {
    if (width == 0) return std::string(help);
    std::string out;
    std::vector<std::string_view> sentences;  // lines that follow each other, and begin at the margin
    const auto end_paragraph = [&] {
        const bool fits = std::ranges::all_of(sentences, [&](std::string_view line) { return line.size() <= width; });
        std::string text;
        for (const std::string_view line : sentences)
            text.append(line).append(fits ? "\n" : " ");
        if (fits) {
            out += text;
        } else {
            append_words(out, text, 0, width);
        }
        sentences.clear();
    };
    while (!help.empty()) {
        const std::string_view line = help.substr(0, help.find('\n'));
        help.remove_prefix(std::min(line.size() + 1, help.size()));
        const std::size_t beside = place_beside(line);
        if (!line.empty() && line.front() != ' ' && beside == std::string_view::npos) {
            sentences.push_back(line);
            continue;
        }
        end_paragraph();
        if (line.size() <= width || beside == std::string_view::npos) {
            out.append(line).append("\n");
        } else if (beside + beside_width_min <= width) {
            out += line.substr(0, beside);
            append_words(out, line.substr(beside), beside, width);
        } else {
            out.append(line.substr(0, line.find_last_not_of(' ', beside - 1) + 1)).append("\n");
            out.append(below_indent, ' ');
            append_words(out, line.substr(beside), below_indent, width);
        }
    }
    end_paragraph();
    return out;
}

std::string help_as_json() {
    Json commands = Json::array();
    for (const CommandInfo& info : describe_commands()) {
        Json command = Json::object();
        command["name"] = info.name;
        command["usage"] = info.usage;
        command["summary"] = info.summary;
        if (!info.effect.empty()) command["effect"] = info.effect;
        command["examples"] = info.examples;
        command["notes"] = info.notes;
        command["options"] = Json::array();
        for (const OptionInfo& said : info.options) {
            Json option = Json::object();
            option["names"] = said.names;
            option["positional"] = said.is_positional;
            option["argument"] = said.argument;
            option["text"] = said.text;
            option["choices"] = said.choices;
            command["options"].push_back(std::move(option));
        }
        commands.push_back(std::move(command));
    }
    Json document = Json::object();
    document["version"] = WEIR_VERSION;
    document["commands"] = std::move(commands);
    return to_text(document) + "\n";
}

}  // namespace weir::cli
