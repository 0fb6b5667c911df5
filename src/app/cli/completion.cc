#include "cli/completion.h"

#include "base/text.h"
#include "cli/command.h"
#include "cli/help.h"

#include <algorithm>

namespace weir::cli {
namespace {

// How the scripts ask for names: quick, silent where there is no server, and of the server that the line means. Each
// has a function _weir_names that takes the SQL.
constexpr const char* bash_names = R"sh(_weir_names() {
    local option pattern
    local -a server=()
    for option in --server --ca --api-key --api-key-file; do
        pattern=" $option[= ] *([^ ]+)"  # match the whole line: bash splits words at ':' and '='
        [[ $COMP_LINE =~ $pattern ]] && server+=("$option" "${BASH_REMATCH[1]}")
    done
    weir sql -o csv --timeout 2s "${server[@]}" "$1" 2>/dev/null | tail -n +2
}
)sh";
constexpr const char* zsh_names = R"sh(_weir_names() {
    local i
    local -a server
    for (( i = 2; i < CURRENT; i++ )); do
        case ${words[i]} in
            --server|--ca|--api-key|--api-key-file) server+=(${words[i]} "${(Q)words[i+1]}") ;;
            --server=*|--ca=*|--api-key=*|--api-key-file=*) server+=("${(Q)words[i]}") ;;
        esac
    done
    weir sql -o csv --timeout 2s $server "$1" 2>/dev/null | tail -n +2
}
)sh";
constexpr const char* fish_names = R"sh(function _weir_names
    set -l said (commandline -opc)
    set -l server
    for i in (seq (count $said))
        switch $said[$i]
            case --server --ca --api-key --api-key-file
                set server $server $said[$i] $said[(math $i + 1)]
            case '--server=*' '--ca=*' '--api-key=*' '--api-key-file=*'
                set server $server $said[$i]
        end
    end
    weir sql -o csv --timeout 2s $server $argv[1] 2>/dev/null | tail -n +2
end
)sh";

std::string in_single_quotes(std::string_view text) {
    std::string out = "'";
    for (const char c : text)
        out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return out + "'";
}

// The words right below a command.
std::vector<const CommandInfo*> parts_of(const std::vector<CommandInfo>& commands, const std::string& name) {
    std::vector<const CommandInfo*> parts;
    for (const CommandInfo& command : commands) {
        if (command.name.empty()) continue;
        const std::size_t gap = command.name.rfind(' ');
        if ((gap == std::string::npos ? "" : command.name.substr(0, gap)) == name) parts.push_back(&command);
    }
    return parts;
}

std::string last_word(const std::string& name) {
    return name.substr(name.rfind(' ') + 1);
}

bool takes_file(const OptionInfo& option) {
    return option.argument == "FILE" || option.argument == "DIR" ||
           (option.is_positional && option.names.front() == "FILE");
}

bool takes(const CommandInfo& command, std::string_view argument) {
    return std::ranges::any_of(command.options,
                               [&](const OptionInfo& o) { return o.is_positional && o.names.front() == argument; });
}

// What asks the server for the names that the command's argument may be; "" where it is no such name.
std::string names_for(const CommandInfo& command) {
    if (takes(command, "STREAM")) return "_weir_names 'SELECT name FROM sys.streams ORDER BY 1'";
    if (takes(command, "GROUP")) return "_weir_names 'SELECT group_name FROM sys.groups ORDER BY 1'";
    if (command.name.starts_with("node ") && command.name != "node add" && takes(command, "NAME"))
        return "_weir_names 'SELECT name FROM sys.nodes ORDER BY 1'";
    const bool is_query = command.name.starts_with("query ") && takes(command, "NAME");
    return is_query ? "_weir_names 'SELECT name FROM sys.queries ORDER BY 1'" : "";
}

std::vector<std::string> part_names(const std::vector<CommandInfo>& commands, const CommandInfo& command) {
    std::vector<std::string> words;
    for (const CommandInfo* part : parts_of(commands, command.name))
        words.push_back(last_word(part->name));
    return words;
}

// Which of the words on the line name the command; shared by bash and zsh, whose words count from 0 and 1.
std::string path_case(const std::vector<CommandInfo>& commands, const char* first, const char* second) {
    std::vector<std::string> doubles;
    for (const CommandInfo& command : commands) {
        if (command.name.find(' ') != std::string::npos) doubles.push_back(in_single_quotes(command.name));
    }
    return concat("    case \"", first, " ", second, "\" in\n        ", join_with(doubles, "|"), ") path=\"", first,
                  " ", second, "\" ;;\n        *) path=\"", first, "\" ;;\n    esac\n");
}

// The branches of a `case` over "command previous-word": `complete` gives the code for what stands behind an option.
std::string option_cases(const std::vector<CommandInfo>& commands, std::string (*complete)(const OptionInfo&)) {
    std::string text;
    for (const CommandInfo& command : commands) {
        for (const OptionInfo& option : command.options) {
            if (option.is_positional || option.argument.empty()) continue;
            std::vector<std::string> patterns;
            for (const std::string& name : option.names)
                patterns.push_back(in_single_quotes(command.name + " " + name));
            append_all(text, "        ", join_with(patterns, "|"), ") ", complete(option), "return ;;\n");
        }
    }
    return text;
}

std::string bash_script(const std::vector<CommandInfo>& commands) {
    std::string text =
        concat("# weir completion for bash: source it, or put it into /usr/share/bash-completion/completions/weir\n",
               bash_names,
               "_weir() {\n"
               "    local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} path= words=\n"
               "    local first=${COMP_WORDS[1]} second=\n"
               "    [ \"$COMP_CWORD\" -gt 1 ] || first=\n"
               "    [ \"$COMP_CWORD\" -lt 3 ] || second=${COMP_WORDS[2]}\n",
               path_case(commands, "$first", "$second"), "    COMPREPLY=()\n    case \"$path $previous\" in\n");
    text += option_cases(commands, [](const OptionInfo& option) -> std::string {
        if (takes_file(option)) return "COMPREPLY=($(compgen -f -- \"$current\")); ";
        if (option.choices.empty()) return "";
        return "COMPREPLY=($(compgen -W " + in_single_quotes(join_with(option.choices, " ")) + " -- \"$current\")); ";
    });
    text += "    esac\n    case \"$path\" in\n";
    for (const CommandInfo& command : commands) {
        // Its parts, what its arguments may be, and its flags: arguments come first among the options.
        std::vector<std::string> words = part_names(commands, command);
        for (const OptionInfo& option : command.options)
            std::ranges::copy(option.is_positional ? option.choices : option.names, std::back_inserter(words));
        text += concat("        ", in_single_quotes(command.name), ") words=", in_single_quotes(join_with(words, " ")));
        if (const std::string names = names_for(command); !names.empty())
            text += "\n            [ \"${current#-}\" != \"$current\" ] || words=\"$words $(" + names + ")\"";
        if (takes(command, "FILE"))
            text += "\n            [ \"${current#-}\" != \"$current\" ] || COMPREPLY=($(compgen -f -- \"$current\"))";
        text += " ;;\n";
    }
    return text +
           "    esac\n    COMPREPLY+=($(compgen -W \"$words\" -- \"$current\"))\n}\n"
           "complete -o filenames -F _weir weir\n";
}

std::string zsh_item(const std::string& name, std::string text) {
    for (std::size_t at = 0; (at = text.find(':', at)) != std::string::npos; at += 2)
        text.insert(at, "\\");
    return in_single_quotes(name + ":" + text);
}

std::string zsh_script(const std::vector<CommandInfo>& commands) {
    std::string text = concat(
        "#compdef weir\n"
        "# weir completion for zsh: source it after compinit, or save it as _weir in a folder of $fpath\n",
        zsh_names,
        "_weir() {\n"
        "    local first='' second='' where previous=${words[CURRENT-1]}\n"
        "    local -a items\n"
        "    (( CURRENT > 2 )) && first=${words[2]}\n"
        "    (( CURRENT > 3 )) && second=${words[3]}\n",
        path_case(commands, "$first", "$second"), "    case \"$where $previous\" in\n");
    // In zsh `path` is the search path.
    for (std::size_t at = 0; (at = text.find("path=\"", at)) != std::string::npos; at += 5)
        text.replace(at, 4, "where");
    text += option_cases(commands, [](const OptionInfo& option) -> std::string {
        if (takes_file(option)) return "_files; ";
        if (option.choices.empty()) return "_message " + in_single_quotes(option.argument) + "; ";
        return "compadd -- " + join_with(option.choices, " ") + "; ";
    });
    text += "    esac\n    case \"$where\" in\n";
    for (const CommandInfo& command : commands) {
        text += "        " + in_single_quotes(command.name) + ")\n            items=(";
        for (const CommandInfo* part : parts_of(commands, command.name))
            text += "\n                " + zsh_item(last_word(part->name), part->summary);
        for (const OptionInfo& option : command.options) {
            for (const std::string& word : option.is_positional ? option.choices : option.names)
                text += "\n                " + zsh_item(word, option.is_positional ? "" : option.text);
        }
        text += ")\n";
        if (const std::string names = names_for(command); !names.empty())
            text += "            compadd -- ${(f)\"$(" + names + ")\"}\n";
        if (takes(command, "FILE")) text += "            _files\n";
        text += "            ;;\n";
    }
    // From $fpath the file is the function's first call. Sourced, it is to say whom the function is for, and a shell
    // without compinit has no word for that.
    return text +
           "    esac\n    _describe weir items\n}\n"
           "if [[ ${zsh_eval_context[-1]} == loadautofunc ]]; then\n"
           "    _weir \"$@\"\n"
           "else\n"
           "    (( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }\n"
           "    compdef _weir weir\n"
           "fi\n";
}

std::string fish_script(const std::vector<CommandInfo>& commands) {
    std::string text = concat("# weir completion for fish: put it into ~/.config/fish/completions/weir.fish\n",
                              fish_names, "complete -c weir -f\n");
    for (const CommandInfo& command : commands) {
        // A command's options stand behind its words, its parts where none of them stands yet.
        std::string condition = "__fish_use_subcommand";
        if (!command.name.empty()) {
            std::string seen = command.name;
            const std::size_t gap = seen.find(' ');
            if (gap != std::string::npos) seen.replace(gap, 1, "; and __fish_seen_subcommand_from ");
            condition = "__fish_seen_subcommand_from " + seen;
        }
        const std::vector<std::string> parts = part_names(commands, command);
        const std::string head = "complete -c weir -n " + in_single_quotes(condition);
        std::string part_head = head;
        if (!command.name.empty() && !parts.empty()) {
            part_head = "complete -c weir -n " +
                        in_single_quotes(condition + "; and not __fish_seen_subcommand_from " + join_with(parts, " "));
        }
        for (const CommandInfo* part : parts_of(commands, command.name))
            text += concat(part_head, " -a ", last_word(part->name), " -d ", in_single_quotes(part->summary), "\n");
        if (const std::string names = names_for(command); !names.empty())
            text += concat(head, " -a ", in_single_quotes("(" + names + ")"), "\n");
        for (const OptionInfo& option : command.options) {
            if (option.is_positional) {
                if (takes_file(option)) text += head + " -F\n";
                if (!option.choices.empty()) {
                    text += concat(head, " -a ", in_single_quotes(join_with(option.choices, " ")), "\n");
                }
                continue;
            }
            text += head;
            for (const std::string& name : option.names)
                text += name.starts_with("--") ? " -l " + name.substr(2) : " -s " + name.substr(1);
            if (!option.argument.empty()) text += takes_file(option) ? " -r -F" : " -x";
            if (!option.choices.empty()) text += " -a " + in_single_quotes(join_with(option.choices, " "));
            text += " -d " + in_single_quotes(option.text) + "\n";
        }
    }
    return text;
}

// Text for man(7): a backslash and a hyphen are characters, and no line is taken for a macro.
std::string escaped(std::string_view text) {
    std::string out;
    bool at_line_start = true;
    for (const char c : text) {
        if (at_line_start && (c == '.' || c == '\'')) out += "\\&";
        if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else {
            out += c;
        }
        at_line_start = c == '\n';
    }
    return out;
}

std::string literal(std::string_view lines) {
    return ".PP\n.nf\n" + escaped(lines) + ".fi\n";
}

std::string option_paragraph(const OptionInfo& option) {
    std::string left;
    for (const std::string& name : option.names)
        left += (left.empty() ? "\\fB" : ", \\fB") + escaped(name) + "\\fR";
    if (!option.argument.empty()) left += " \\fI" + escaped(option.argument) + "\\fR";
    return concat(".TP\n", left, "\n", escaped(option.text), "\n");
}

}  // namespace

Result<std::string> completion_script(std::string_view shell) {
    const std::vector<CommandInfo> commands = describe_commands();
    if (shell == "bash") return bash_script(commands);
    if (shell == "zsh") return zsh_script(commands);
    if (shell == "fish") return fish_script(commands);
    return make_error(Errc::invalid_argument, "expected bash, zsh or fish, not \"", shell, "\"");
}

std::string man_page() {
    const std::vector<CommandInfo> commands = describe_commands();
    const CommandInfo& weir = commands.front();
    std::string page = ".TH WEIR 1 \"\" \"weir " WEIR_VERSION "\" \"User Commands\"\n.SH NAME\nweir \\- " +
                       escaped(weir.summary.substr(weir.summary.find(' ') + 1)) + "\n.SH SYNOPSIS\n";
    for (const CommandInfo& command : commands) {
        if (!command.name.empty() && command.name.find(' ') == std::string::npos) {
            page += ".B " + escaped(command.usage) + "\n.br\n";
        }
    }
    page += ".SH EXAMPLES\n" + literal(weir.examples) + ".SH OPTIONS\n";
    for (const OptionInfo& option : weir.options)
        page += option_paragraph(option);
    page += ".SH COMMANDS\n";
    for (const CommandInfo& command : commands) {
        if (command.name.empty()) continue;
        page += concat(".SS ", escaped("weir " + command.name), "\n", escaped(command.summary), "\n");
        if (!command.examples.empty()) page += literal(command.examples);
        for (const OptionInfo& option : command.options)
            page += option_paragraph(option);
        if (!command.notes.empty()) page += ".PP\n" + escaped(command.notes);
    }
    return page + ".SH EXIT STATUS\n" + literal(exit_codes_text());
}

void declare_completion(Command& weir) {
    Command& completion = weir.add("completion", "print a shell's completion script");
    completion.help = {
        "bash | zsh | fish",
        "  source <(weir completion bash)              for the current shell\n"
        "  weir completion fish > ~/.config/fish/completions/weir.fish\n",
        "Completes commands, options, files, and the names of the server's streams, saved queries and nodes.\n"};
    completion.is_minor = true;
    auto& shell = completion.keep<std::string>();
    completion.required("SHELL", &shell, "bash, zsh, fish");
    completion.action = [&](const Call& call) -> Result<Exit> {
        return print_text(call.console, TRY(completion_script(shell)));
    };
}

void declare_man(Command& weir) {
    Command& man = weir.add("man", "print the man page");
    man.help = {"", "  weir man | man -l -\n"};
    man.is_minor = true;
    man.action = [](const Call& call) { return print_text(call.console, man_page()); };
}

}  // namespace weir::cli
