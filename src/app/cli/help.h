// What a user may type, as values: the command line's tree with the words of its help. --help, the shells' completions
// and the man page are made from this one description.
#pragma once

#include "cli/console.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

struct OptionInfo {
    std::vector<std::string> names;  // "-o", "--output"; of a positional argument its name, "STREAM"
    bool is_positional = false;
    std::string argument;              // "FORMAT", "" for a switch
    std::string text;                  // one line
    std::vector<std::string> choices;  // the words it may be, where those are few
};

struct CommandInfo {
    std::string name;      // "stream ls"; "" weir itself
    std::string usage;     // "weir stream ls"
    std::string summary;   // one line
    std::string examples;  // lines, each beginning with two spaces
    std::vector<OptionInfo> options;
    std::string notes;  // lines behind the options
    bool has_children = false;
    bool is_minor = false;
    std::string effect;  // "read", "write", "destroy": the most that it can do; "" of one that has parts
};

// In the order of the help; weir itself first, a command before its parts. Made anew at each call.
std::vector<CommandInfo> describe_commands();

// The help of a command ("" is weir itself, "stream ls", "exit-codes"), about one screen; "" where there is no such
// command.
std::string help_text(std::string_view command);
// What --help=all and --help=json print: the help of every command; the same as one JSON document.
std::string help_of_all();
std::string help_as_json();
// Help as a screen of so many columns has room for it: what stands beside a command or an option goes on below itself,
// sentences are filled. An example has no such place and stays whole, to be copied. 0: as it is.
std::string folded(std::string_view help, std::size_t width);
// "serve", "sql", ..., and "stream ls", "bench ingest" ...: what a user may type.
std::vector<std::string> command_names();
// `form` is "all" of --help=all, or "json"; with "" it prints the help of `topic`.
Exit print_help(const Console& console, const std::string& topic, const std::string& form);

}  // namespace weir::cli
