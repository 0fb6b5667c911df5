#include "cli/help.h"

#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/exit_code.h"
#include "server/setting_values.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::cli {
namespace {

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

OptionInfo describe(const Option& option) {
    OptionInfo info{server::parse_list(option.names), !option.names.starts_with('-'), option.argument, option.text, {}};
    if (info.is_positional ? option.names != "FILE" && option.names != "STATEMENT"
                           : info.argument == "FORMAT" || info.argument == "ROLE")
        info.choices = choices_in(info.text);
    return info;
}

struct Line {
    std::string left, text;
};

// Left sides padded to the widest of them.
std::string aligned(const std::vector<Line>& lines) {
    std::size_t width = 0;
    for (const Line& line : lines)
        width = std::max(width, line.left.size() + 2);
    std::string text;
    for (const Line& line : lines) {
        text += concat(line.left, std::string(width - line.left.size(), ' '), line.text, "\n");
    }
    return text;
}

std::vector<Line> option_lines(const std::vector<OptionInfo>& options) {
    std::vector<Line> lines;
    for (const OptionInfo& option : options) {
        const bool is_help = std::ranges::find(option.names, "--help") != option.names.end();
        if (option.is_positional || is_help) continue;
        const std::string names = "  " + join_with(option.names, ", ");
        lines.push_back({option.argument.empty() ? names : names + " " + option.argument, option.text});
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
            if (std::ranges::all_of(parts, has)) continue;
            std::vector<std::string> with, without;
            for (const CommandInfo* other : parts)
                (has(other) ? with : without).push_back(other->name.substr(name.size() + 1));
            const bool is_too_long = parts.size() > 5 && without.size() == 1;
            options.back().text = (is_too_long ? "not " + without[0] : join_with(with, ", ")) + ": " + option.text;
        }
    }
    return options;
}

std::string command_list(const std::vector<CommandInfo>& commands) {
    std::vector<Line> lines;
    std::string others;
    for (const CommandInfo& command : commands) {
        if (command.name.empty() || command.name.find(' ') != std::string::npos) continue;
        if (!command.is_minor) {
            lines.push_back({"  " + command.name, command.summary});
        } else {
            const std::size_t column = others.size() - (others.rfind('\n') + 1);
            const bool fits = column + command.name.size() + 3 <= 80;  // with its separator and the next comma
            others += (others.empty() ? "  " : fits ? ", " : ",\n  ") + command.name;
        }
    }
    return concat("Commands (`weir COMMAND --help` shows examples and options)\n", aligned(lines), others, "\n");
}

void describe_below(const Command& command, const std::string& path, std::vector<CommandInfo>& into) {
    if (command.summary.empty()) return;
    CommandInfo& info = into.emplace_back();
    info.name = path;
    info.summary = command.summary;
    info.usage = concat(path.empty() ? "weir" : "weir ", path);
    if (command.help.usage[0] != '\0') info.usage += concat(" ", command.help.usage);
    info.examples = command.help.examples;
    info.notes = command.help.notes;
    info.has_children = !command.parts.empty();
    info.is_minor = command.is_minor;
    if (!info.has_children)
        info.effect = std::array{"read", "write", "destroy"}.at(static_cast<std::size_t>(command.effect));
    // Arguments first, as they are typed.
    for (const Option& option : command.options) {
        if (option.names.starts_with('-')) continue;
        info.options.push_back(describe(option));
        if (command.help.usage[0] == '\0') info.usage += " " + option.names;
    }
    info.options.push_back({{"-h", "--help"}, false, "", "show examples and options", {}});
    if (path.empty()) info.options.push_back({{"--version"}, false, "", "print the version", {}});
    for (const Option& option : command.options)
        if (option.names.starts_with('-')) info.options.push_back(describe(option));
    for (const Command& part : command.parts)
        describe_below(part, path.empty() ? part.name : path + " " + part.name, into);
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
    std::vector<CommandInfo> commands;
    describe_below(*declare_commands(), "", commands);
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
        return concat(info.summary, "\n\n", info.examples, "\n", command_list(commands), info.notes);
    }
    std::string text = concat(info.usage, "     ", info.summary, "\n\n", info.examples);
    if (first == "serve") {
        text +=
            "\nOptions. An option overrides its variable (http.listen: WEIR_HTTP_LISTEN), which overrides the file.\n";
        return concat(text, aligned(option_lines(info.options)), "\n", settings_without_option());
    }
    const std::vector<Line> lines = option_lines(info.has_children ? options_of_parts(commands, first) : info.options);
    if (!lines.empty()) text += "\nOptions\n" + aligned(lines);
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
        Json command = {{"name", info.name}, {"usage", info.usage}, {"summary", info.summary}};
        if (!info.effect.empty()) command["effect"] = info.effect;
        command["examples"] = info.examples;
        command["notes"] = info.notes;
        command["options"] = Json::array();
        for (const OptionInfo& option : info.options)
            command["options"].push_back({{"names", option.names},
                                          {"positional", option.is_positional},
                                          {"argument", option.argument},
                                          {"text", option.text},
                                          {"choices", option.choices}});
        commands.push_back(std::move(command));
    }
    return to_text({{"version", WEIR_VERSION}, {"commands", std::move(commands)}}) + "\n";
}

Exit print_help(const Console& console, const std::string& topic, const std::string& form) {
    if (form == "json") return print_text(console, help_as_json());
    const std::string text = form == "all" ? help_of_all() : help_text(topic);
    if (!form.empty() && form != "all")
        return console.fail(Exit::usage, "expected --help, --help=all or --help=json, not \"" + printable(form) + "\"",
                            "weir --help");
    if (text.empty()) {
        std::vector<std::string> topics = command_names();
        topics.emplace_back("exit-codes");
        const std::string hint = server::did_you_mean(nearest(topic, topics));
        return console.fail(Exit::usage, concat("no help for \"", printable(topic), "\"", hint), "weir --help");
    }
    // The help of all commands is paged through: in a pipe it is as wide as most terminals.
    const int width = console.out_is_terminal ? console.columns() : form == "all" ? console.width : 0;
    return print_text(console, folded(text, static_cast<std::size_t>(width)));
}

void declare_help(Command& weir) {
    Command& help = weir.add("help", "show help for a command");
    help.help = {"[COMMAND | exit-codes]",
                 "  weir help sql\n"
                 "  weir help exit-codes\n"
                 "  weir --help=all | less                      help for all commands\n"
                 "  weir --help=json | jq '.commands[].usage'   the same as JSON\n"};
    help.is_minor = true;
    auto& words = help.keep<std::vector<std::string>>();
    help.optional("TOPIC", &words, "a command, or exit-codes");
    help.action = [&](const Call& call) {
        std::string topic;
        for (const std::string& word : words)
            topic += (topic.empty() ? "" : " ") + word;
        return print_help(call.console, topic, "");
    };
}

}  // namespace weir::cli
