#include "cli/demo/own_server.h"

#include "base/number_text.h"
#include "cli/exit_code.h"
#include "server/settings.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <iterator>
#include <map>
#include <poll.h>
#include <signal.h>
#include <sstream>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr int stop_within_ms = 10'000;
constexpr std::size_t log_tail_bytes = 2000;

std::string read_whole(const std::string& path, std::size_t bytes_max) {
    std::string text;
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return text;
    text.resize(bytes_max);
    const ssize_t got = ::read(fd, text.data(), text.size());
    ::close(fd);
    text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    return text;
}

std::int64_t number_behind(std::string_view text, std::string_view word) {
    std::size_t at = text.find(word);
    if (at == std::string_view::npos) return 0;
    at = text.find_first_of("0123456789", at + word.size());
    return at == std::string_view::npos ? 0 : leading_number<std::int64_t>(text.substr(at));
}

struct Stat {
    int parent = 0;
    std::int64_t ticks = 0;
};

// /proc/PID/stat: the name stands in parentheses and may hold anything, so fields count from the last ')'.
Stat stat_of(int pid) {
    const std::string text = read_whole(concat("/proc/", pid, "/stat"), 4096);
    const std::size_t name_end = text.rfind(')');
    Stat stat;
    if (name_end == std::string::npos) return stat;
    std::istringstream rest(text.substr(name_end + 1));
    // [0] is field 3, the state.
    const std::vector<std::string> fields(std::istream_iterator<std::string>(rest), {});
    if (fields.size() < 15) return stat;
    const auto number = [&](std::size_t field) { return leading_number<std::int64_t>(fields[field - 3]); };
    stat.parent = static_cast<int>(number(4));
    // Own time, and that of children which have ended: queries that were killed count too.
    stat.ticks = number(14) + number(15) + number(16) + number(17);
    return stat;
}

ProcessUse use_of(int pid) {
    ProcessUse use;
    use.pid = pid;
    std::string line = read_whole(concat("/proc/", pid, "/cmdline"), 4096);
    const std::size_t end = line.find('\0');
    const std::string program = line.substr(0, end);
    use.name = program.substr(program.rfind('/') + 1);
    if (end != std::string::npos && end + 1 < line.size()) {
        use.name += " " + line.substr(end + 1, line.find('\0', end + 1) - end - 1);
    }
    use.cpu_ns = stat_of(pid).ticks * (1'000'000'000 / std::max(1L, sysconf(_SC_CLK_TCK)));
    const std::string status = read_whole(concat("/proc/", pid, "/status"), 8192);
    use.rss_bytes = number_behind(status, "VmRSS:") * 1024;
    use.rss_peak_bytes = number_behind(status, "VmHWM:") * 1024;
    return use;
}

// This process's, without what would give the server another settings file, API keys that nobody here knows, a
// certificate, a cluster, or other systems to write to.
std::vector<std::string> environment_of_own_server() {
    std::vector<std::string> variables;
    for (const auto& [name, value] : server::process_environment()) {
        const bool is_foreign = name == "WEIR_CONFIG" || name.starts_with("WEIR_AUTH_") ||
                                name.starts_with("WEIR_TLS_") || name.starts_with("WEIR_KAFKA_") ||
                                name.starts_with("WEIR_POSTGRES_") || name.starts_with("WEIR_CLUSTER_") ||
                                name.starts_with("WEIR_ALERTS_") || name == "WEIR_CONNECTIONS";
        if (!is_foreign) variables.push_back(name + "=" + value);
    }
    return variables;
}

// As exec wants them: null behind the last.
std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> pointers;
    pointers.reserve(texts.size() + 1);
    for (std::string& text : texts)
        pointers.push_back(text.data());
    pointers.push_back(nullptr);
    return pointers;
}

// Nothing but system calls between fork and exec: the parent's memory may be in any state.
[[noreturn]] void become_server(const char* program, char* const* arguments, char* const* environment, int log,
                                int parent) {
    setpgid(0, 0);  // Ctrl-C is for the measurement, which then stops its server in order
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent) _exit(126);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    signal(SIGPIPE, SIG_DFL);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    execve(program, arguments, environment);
    _exit(127);
}

}  // namespace

std::string ready_address(std::string_view log) {
    if (log.find("ready in") == std::string_view::npos) return {};
    const std::size_t start = log.find("http://");
    if (start == std::string_view::npos) return {};
    const std::size_t end = log.find_first_of("/ \"\r\n\t", start + 7);
    return std::string(log.substr(start, end - start));
}

std::vector<ProcessUse> processes_of(int pid) {
    std::multimap<int, int> children;
    std::error_code failure;
    for (std::filesystem::directory_iterator at("/proc", failure), end; !failure && at != end; at.increment(failure)) {
        if (const auto number = number_from<int>(at->path().filename().string()))
            children.emplace(stat_of(*number).parent, *number);
    }
    std::vector<ProcessUse> found{use_of(pid)};
    for (std::size_t i = 0; i < found.size(); ++i) {
        const auto [first, last] = children.equal_range(found[i].pid);
        for (auto child = first; child != last; ++child)
            found.push_back(use_of(child->second));
    }
    return found;
}

OwnServer::OwnServer(OwnServer&& other) noexcept
    : options_(std::move(other.options_)),
      dir_(std::move(other.dir_)),
      pid_(std::exchange(other.pid_, -1)),
      address_(std::move(other.address_)),
      kafka_address_(std::move(other.kafka_address_)),
      postgres_address_(std::move(other.postgres_address_)),
      give_up_us_(other.give_up_us_),
      is_stopping_(other.is_stopping_) {}

OwnServer::~OwnServer() {
    stop();
}

void OwnServer::ask_to_stop() {
    if (pid_ > 0 && !std::exchange(is_stopping_, true)) kill(pid_, SIGTERM);
}

void OwnServer::stop() {
    if (pid_ <= 0) return;
    ask_to_stop();
    for (int waited = 0; waited < stop_within_ms; waited += look_every_ms) {
        if (has_ended()) return;
        ::poll(nullptr, 0, look_every_ms);
    }
    kill(pid_, SIGKILL);
    waitpid(std::exchange(pid_, -1), nullptr, 0);
}

Status OwnServer::begin_again() {
    stop();
    options_.http_listen = address_.authority();
    if (!kafka_address_.empty()) options_.kafka_listen = kafka_address_;
    if (!postgres_address_.empty()) options_.postgres_listen = postgres_address_;
    return launch();
}

bool OwnServer::has_ended() {
    if (pid_ > 0 && waitpid(pid_, nullptr, WNOHANG) == pid_) pid_ = -1;
    return pid_ < 0;
}

std::string OwnServer::log_tail() const {
    const std::string text = read_whole(folder() + "/server.log", 1 << 20);
    return text.size() <= log_tail_bytes ? text : text.substr(text.size() - log_tail_bytes);
}

Result<OwnServer> OwnServer::start(const Options& options) {
    OwnServer server = TRY(begin(options));
    TRY(server.wait_until_ready());
    return server;
}

Result<OwnServer> OwnServer::begin(const Options& options) {
    OwnServer server(options, TRY(os::TempFolder::make(options.parent_dir, options.name)));
    TRY(server.launch());
    return server;
}

Status OwnServer::launch() {
    const std::string log_path = folder() + "/server.log";
    const int log = ::open(log_path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_APPEND | O_CLOEXEC, 0644);
    if (log < 0) return Error{Errc::io, log_path + ": " + std::strerror(errno), errno};
    const std::string data = options_.data_dir.empty() ? folder() + "/data" : options_.data_dir;
    std::vector<std::string> words{"weir", "serve", "--data", data, "--http", options_.http_listen};
    if (!options_.kafka_listen.empty()) words.insert(words.end(), {"--kafka", options_.kafka_listen});
    if (!options_.postgres_listen.empty()) words.insert(words.end(), {"--postgres", options_.postgres_listen});
    words.insert(words.end(), options_.arguments.begin(), options_.arguments.end());
    std::vector<std::string> variables = environment_of_own_server();
    const int parent = getpid();
    std::vector<char*> arguments = pointers_to(words);
    std::vector<char*> environment = pointers_to(variables);
    const int pid = fork();
    if (pid == 0) become_server(options_.program.c_str(), arguments.data(), environment.data(), log, parent);
    ::close(log);
    if (pid < 0) return Error{Errc::io, concat("fork: ", std::strerror(errno)), errno};
    pid_ = pid;
    is_stopping_ = false;
    give_up_us_ = options_.clock->monotonic_us() + options_.ready_within_ms * 1000;
    return {};
}

Result<bool> OwnServer::is_ready() {
    const std::string log = read_whole(folder() + "/server.log", 1 << 20);
    const std::string address = ready_address(log);
    if (!address.empty()) {
        const auto in_banner = [&log](const std::string& port) {
            const std::size_t line = log.find("\n  " + port + ' ');
            if (line == std::string::npos) return std::string();
            const std::size_t end = log.find('\n', line + 1), begin = log.rfind(' ', end) + 1;
            return log.substr(begin, end - begin);
        };
        kafka_address_ = in_banner("Kafka");
        postgres_address_ = in_banner("PostgreSQL");
        address_ = TRY(parse_server(address));
        return true;
    }
    int status = 0;
    if (pid_ < 0 || waitpid(pid_, &status, WNOHANG) == pid_) {
        pid_ = -1;
        const bool is_disk = WIFEXITED(status) && WEXITSTATUS(status) == code_of(Exit::disk);
        return make_error(is_disk ? Errc::disk_full : Errc::io, "the server ended before it was ready:\n", log_tail());
    }
    if (options_.clock->monotonic_us() > give_up_us_)
        return make_error(Errc::timed_out, "the server is not ready:\n", log_tail());
    return false;
}

Status OwnServer::wait_until_ready() {
    while (!TRY(is_ready()))
        ::poll(nullptr, 0, look_every_ms);
    return {};
}

}  // namespace weir::cli
