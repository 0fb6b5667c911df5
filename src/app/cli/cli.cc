#include "cli/cli.h"

#include "cli/client/client.h"
#include "cli/client/connection_command.h"
#include "cli/completion.h"
#include "cli/config_command.h"
#include "cli/detail/run_command.h"
#include "cli/detail/tree.h"
#include "cli/exit_code.h"
#include "cli/help.h"
#include "os/clock.h"
#include "os/signals.h"
#include "os/thread.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <unistd.h>

namespace weir::cli {
namespace {

Exit usage_error(const Console& console, const std::string& text, const std::string& command) {
    console.error(text, command.empty() ? "weir --help" : "weir " + command + " --help");
    return Exit::usage;
}

// Of serve and config: what they share of loading.
int do_settings(const Console& console, const Tree& tree, const Words& words, const server::TextMap& environment,
                const ServeFn& serve) {
    const std::string path =
        words.config_file.empty() ? server::variable_of(environment, "WEIR_CONFIG") : words.config_file;
    const server::ReadSettings read = [path, environment,
                                       flags = words.serve_flags]() -> Result<server::LoadedSettings> {
        return server::load_settings(flags, environment,
                                     path.empty() ? server::ConfigFile() : TRY(server::read_config(path)));
    };
    // A pipe gives its bytes once, and may keep who reads it for ever.
    const server::ReadSettings read_again =
        [read, files = std::array{path, server::variable_of(environment, "WEIR_AUTH_KEYS_FILE")}] {
            for (const std::string& file : files) {
                std::error_code ignored;
                const auto facts = std::filesystem::status(file, ignored);
                if (file == "-" || (std::filesystem::exists(facts) && !std::filesystem::is_regular_file(facts)))
                    return Result<server::LoadedSettings>(
                        Error{Errc::invalid_argument,
                              file + " is not a regular file and cannot be read again; restart the server"});
            }
            return read();
        };
    const Result<server::LoadedSettings> loaded = read();
    if (!loaded) {
        if (words.output == "json") console.write(error_document(problem_of(loaded.error())) + '\n');
        console.errors(loaded.error().detail, "weir " + path_of(tree) + " --help");
        return code_of(Exit::usage);
    }
    PrintFormat format = PrintFormat::toml;
    if (!words.output.empty()) {
        const auto parsed = parse_print_format(words.output);
        if (!parsed) return code_of(usage_error(console, parsed.error().detail, path_of(tree)));
        format = parsed.value();
    }
    if (!tree.serve->parsed() || !loaded.value().settings.logs_json)
        for (const std::string& warning : loaded.value().warnings)
            console.say("warning: " + warning);
    if (tree.serve->parsed()) return serve(loaded.value(), read_again);
    return code_of(tree.config_check->parsed()
                       ? run_config_check(console, loaded.value(), path)
                       : run_config_print(console, loaded.value(), {.origin = words.origin, .format = format}));
}

int do_page(const Console& console, const Tree& tree, const Words& words) {
    const Result<std::string> page = tree.man->parsed()             ? Result<std::string>(man_page())
                                     : tree.config_schema->parsed() ? Result<std::string>(config_schema())
                                                                    : completion_script(words.topic);
    if (!page) return code_of(usage_error(console, page.error().detail, path_of(tree)));
    console.write(page.value());
    console.flush();
    return 0;
}

// The help of all commands is paged through: in a pipe it is as wide as most terminals.
void write_help(const Console& console, std::string_view text, int width_in_pipes = 0) {
    const int width = console.out_is_terminal ? console.columns() : width_in_pipes;
    console.write(folded(text, static_cast<std::size_t>(width)));
    console.flush();
}

int do_help(const Console& console, const Words& words) {
    std::string topic;
    for (const std::string& word : words.topics)
        topic += (topic.empty() ? "" : " ") + word;
    const std::string text = help_text(topic);
    if (text.empty()) {
        std::vector<std::string> topics = command_names();
        topics.emplace_back("exit-codes");
        const std::string meant = did_you_mean(topic, topics);
        return code_of(usage_error(console, "no help for \"" + printable(topic) + "\"" + meant, ""));
    }
    write_help(console, text);
    return 0;
}

int do_help_option(const Console& console, const Tree& tree) {
    const std::string wanted = wanted_help(tree);
    if (!wanted.empty() && wanted != "all" && wanted != "json")
        return code_of(
            usage_error(console, "expected --help, --help=all or --help=json, not \"" + printable(wanted) + "\"", ""));
    if (wanted == "json") {
        console.write(help_as_json());
        console.flush();
    } else if (wanted == "all") {
        write_help(console, help_of_all(), console.width);
    } else {
        write_help(console, help_text(path_of(tree)));
    }
    return 0;
}

// A command whose output did not arrive has failed, whatever it did.
int delivered(const Console& console, int code) {
    console.flush();
    const int failure = console.write_error;
    if (failure == 0 || failure == EPIPE) return code;
    console.error(std::string("cannot write the output: ") + std::strerror(failure));
    if (code != 0) return code;
    const bool is_disk = failure == ENOSPC || failure == EDQUOT || failure == EFBIG || failure == EIO;
    return code_of(is_disk ? Exit::disk : Exit::failed);
}

// A standard stream that came closed must not become the first file or socket that is opened: what is written to it
// fails instead.
void hold_standard_streams() {
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
        if (::fcntl(fd, F_GETFD) < 0) (void)::open("/dev/null", O_RDONLY);
}

int run_words(const Console& console, const std::vector<std::string>& words, const server::TextMap& environment,
              const ServeFn& serve, const WorkerFn& sql_worker) {
    if (words.empty()) {
        std::fputs(help_text("").c_str(), console.err);
        return code_of(Exit::usage);
    }
    Words said;
    Tree tree;
    plant(tree, said);
    if (const WrongCommand wrong = wrong_command(tree, words); !wrong.text.empty())
        return code_of(usage_error(console, wrong.text, wrong.below));
    try {
        // CLI11 takes the words from the back.
        std::vector<std::string> reversed(words.rbegin(), words.rend());
        tree.app.parse(reversed);
    } catch (const CLI::CallForHelp&) {
        return do_help_option(console, tree);
    } catch (const CLI::CallForVersion&) {
        console.write("weir " WEIR_VERSION "\n");
        console.flush();
        return 0;
    } catch (const CLI::ParseError& failure) {
        return code_of(usage_error(console, explain(failure, tree), path_of(tree)));
    }
    if (tree.connector_worker->parsed()) return run_connector_worker();
    if (tree.worker->parsed()) return sql_worker(said.worker_fd, said.worker_dir);
    if (tree.completion->parsed() || tree.man->parsed() || tree.config_schema->parsed())
        return do_page(console, tree, said);
    if (tree.serve->parsed() || tree.config_check->parsed() || tree.config_print->parsed())
        return do_settings(console, tree, said, environment, serve);
    if (tree.help->parsed()) return do_help(console, said);
    if (tree.version->parsed()) {
        console.write("weir " WEIR_VERSION "\n");
        console.flush();
        return 0;
    }
    const Result<Exit> exit = run_command(console, tree, said, environment);
    if (!exit) return code_of(usage_error(console, exit.error().detail, path_of(tree)));
    return code_of(exit.value());
}

}  // namespace

int run_cli_on(const Console& console, const std::vector<std::string>& words, const server::TextMap& environment,
               const ServeFn& serve, const WorkerFn& sql_worker) {
    return delivered(console, run_words(console, words, environment, serve, sql_worker));
}

int run_cli(int argc, char** argv, const ServeFn& serve, const WorkerFn& sql_worker) {
    hold_standard_streams();
    os::name_this_thread("weir");  // started by /proc/self/exe, as a demo's server is, it would be "exe" to ps
    os::ignore_write_signals();
    os::RealClock clock;
    Console console;
    console.clock = &clock;
    console.out_is_terminal = isatty(STDOUT_FILENO) != 0;
    console.err_is_terminal = isatty(STDERR_FILENO) != 0;
    const std::vector<std::string> words(argv + std::min(argc, 1), argv + argc);
    return run_cli_on(console, words, server::process_environment(), serve, sql_worker);
}

}  // namespace weir::cli
