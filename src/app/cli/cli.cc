#include "cli/cli.h"

#include "cli/command.h"
#include "cli/help.h"
#include "os/clock.h"
#include "os/signals.h"
#include "os/thread.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <unistd.h>

namespace weir::cli {
namespace {

int usage_error(const Console& console, const std::string& text, const std::string& command) {
    return code_of(console.fail(Exit::usage, text, command.empty() ? "weir --help" : "weir " + command + " --help"));
}

// A command whose output did not arrive has failed, whatever it did.
int delivered(const Console& console, int code) {
    console.flush();
    const int failure = console.write_error;
    if (failure == 0 || failure == EPIPE) return code;
    console.error(concat("cannot write the output: ", std::strerror(failure)));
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
    using Wish = ParsedWords::Wish;
    const std::unique_ptr<Command> weir = declare_commands();
    const ParsedWords parsed = parse_words(*weir, words);
    if (parsed.wish == Wish::wrong) return usage_error(console, parsed.text, parsed.path);
    if (parsed.wish == Wish::version) return code_of(print_text(console, "weir " WEIR_VERSION "\n"));
    if (parsed.wish == Wish::help) return code_of(print_help(console, parsed.path, parsed.text));
    const Command& command = *parsed.command;
    if (!command.action) {
        std::fputs(help_text("").c_str(), console.err);
        return code_of(Exit::usage);
    }
    Console own = console;
    own.wants_json = command.shared.output == "json";
    const Result<Exit> exit = command.action({own, command, parsed.path, environment, serve, sql_worker});
    console.write_error = own.write_error;
    return exit ? code_of(exit.value()) : usage_error(console, exit.error().detail, parsed.path);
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
