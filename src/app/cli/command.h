// How a command declares itself: its options, its help and its action. The parser, the help, the completions and the
// man page all read this one tree. commands.cc lists the functions that fill it.
#pragma once

#include "cli/cli.h"
#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "os/signals.h"

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace weir::cli {

struct Option {
    using Setter = std::function<void(const std::string&)>;  // of a switch: gets "true"
    // Keeps its value if the option is not given. A bool is a switch, and a vector takes several words.
    using Target =
        std::variant<bool*, std::string*, std::vector<std::string>*, std::int64_t*, std::uint64_t*, double*, Setter>;

    std::string names;  // "-o,--output"; of a positional argument, "STREAM"
    Target into;
    std::string argument;  // the value's name in the help; "" for a switch or a positional argument
    std::string text;
    bool is_required = false;
    bool takes_one_word = false;                         // a vector gets one word each time the option is given
    std::string (*check)(const std::string&) = nullptr;  // says what is wrong with a value, or ""
    double least = 0, most = 0;                          // equal: any number

    void between(double from, double to) {
        least = from;
        most = to;
    }
};

struct Command;

// What an action gets.
struct Call {
    const Console& console;
    const Command& command;
    const std::string& path;  // "stream ls"
    const server::TextMap& environment;
    const ServeFn& serve;
    const WorkerFn& sql_worker;

    std::string variable(const char* name, const char* otherwise = "") const;  // of the environment, unless it is empty
    // These read the shared options below, and fall back on the environment and the defaults.
    std::string output(const char* otherwise = "table") const;
    Result<OutputFormat> format() const;
    Result<ServerChoice> server() const;
    std::string data_dir() const;
};

// False: Call::server() has the default address.
bool names_server(const Call& call);

// What the action of a command gets that only asks a server.
struct Asking {
    const Console& console;
    Client& client;
    OutputFormat format;
};

enum class Effect : std::uint8_t { read, write, destroy };  // the most that a command can do

// It has either parts or an action. Options point into it, so it stays where add() made it.
struct Command {
    struct Help {
        const char* usage = "";     // what follows the name; "": its positional arguments
        const char* examples = "";  // lines that begin with two spaces
        const char* notes = "";     // lines below the options
    };

    std::string name;
    std::string summary;  // "": no help mentions the command
    Effect effect = Effect::read;
    Help help;              // a part is described by its parent's
    bool is_minor = false;  // it shares a line in `weir --help`, which must stay short
    std::list<Option> options;
    std::list<Command> parts;
    std::function<Result<Exit>(const Call&)> action;  // an Error is a usage error
    struct {
        std::string output, server, ca_file, api_key, api_key_file, data_dir;
    } shared;  // the values of the options that many commands have

    Command& add(const char* part, const char* part_summary, Effect part_effect = Effect::read);
    // A new value that lives as long as the command: for options to fill, and for actions to capture by reference.
    template <typename T>
    T& keep() {
        return *static_cast<T*>(kept_.emplace_back(std::make_shared<T>()).get());
    }

    // The help lists them in the order of these calls.
    Option& option(const char* names, Option::Target into, const char* argument, std::string text);
    void flag(const char* names, bool* into, const char* text) { option(names, into, "", text); }
    void required(const char* word, Option::Target into, const char* text);  // positional
    void optional(const char* word, Option::Target into, const char* text);  // positional
    Command& with_output(const char* text = "table (default), json, ndjson, csv");
    Command& with_server();
    Command& with_data_dir();
    using Ask = std::function<Result<Exit>(const Asking&)>;
    // with_server(), and an action that gets a client.
    void asks(Ask ask);
    // The same, if `object` is a valid name when the command runs.
    void asks_about(const std::string& object, Ask ask);

  private:
    std::vector<std::shared_ptr<void>> kept_;
};

// weir itself, with all commands below it.
std::unique_ptr<Command> declare_commands();

struct ParsedWords {
    enum class Wish : std::uint8_t { run, help, version, wrong };
    Wish wish = Wish::run;
    const Command* command = nullptr;  // the last one that the words name
    std::string path;                  // its name, such as "stream ls"
    std::string text;                  // help: "all" of --help=all, "" of --help alone. wrong: why, for people
};

// Reads the words of a command line into the options of the tree. parse.cc is the only user of CLI11.
ParsedWords parse_words(const Command& weir, const std::vector<std::string>& words);

// Ctrl-C and SIGTERM end a command in order, with Exit::interrupted. This takes the signal: if it stayed pending, it
// would end the process when the mask is restored.
Result<Exit> unless_stopped(os::StopSignals& stop, Exit exit);
// For commands with a folder and a server of their own: closing the terminal ends them too, except under `nohup`.
Result<os::StopSignals> take_stop_signals();
// In milliseconds. Errors: invalid_argument, which names `option`.
Result<std::int64_t> duration_of(const std::string& text, const char* option);

}  // namespace weir::cli
