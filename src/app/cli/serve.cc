// `weir serve`.
#include "base/limits.h"
#include "base/reason.h"
#include "cli/cli.h"
#include "cli/client/client.h"
#include "cli/console.h"
#include "cli/exit_code.h"
#include "cli/offline/restore.h"
#include "cli/port_holder.h"
#include "log/wal.h"
#include "net/socket.h"
#include "obs/log.h"
#include "obs/log_writer.h"
#include "os/address.h"
#include "os/clock.h"
#include "os/service_manager.h"
#include "os/signals.h"
#include "record/time.h"
#include "server/data_directory.h"
#include "server/node.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <poll.h>
#include <signal.h>
#include <string>
#include <sys/socket.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr int stop_look_every_ms = 2;
constexpr int interruption_look_every_ms = 250;

// A line for people; with log.format = "json" it is a line of the log like any other.
void say_or_log(obs::Level level, std::string_view event, const std::string& text) {
    if (obs::logs_json()) return obs::log(level, event, {{"message", text}});
    obs::write_log_line(concat(level == obs::Level::error ? "error: " : "", text, '\n'));
}

void print_banner(const server::Settings& settings, const std::string& http, const std::string& listeners) {
    const std::string url = (settings.door.tls ? "https://" : "http://") + http;
    if (obs::logs_json())
        return obs::log(
            obs::Level::info, "listening",
            {{"version", WEIR_VERSION}, {"node", settings.node_id}, {"data", settings.data_dir}, {"url", url}});
    const std::string server = url == default_server ? "" : " --server " + url;
    const bool wants_key = !settings.door.keys.empty();
    const char* const bearer = wants_key ? "-H \"Authorization: Bearer $WEIR_API_KEY\" " : "";
    const std::string keys =
        wants_key ? concat("  API keys   ", settings.door.keys.size(), "; without one nothing is served\n") : "";
    const std::string kind = settings.is_clustered() ? "node of a cluster, replicated" : "single node, durable";
    // With an id and a time, the first event gets no warning.
    const std::string event =
        R"({"event_id":"1","time":")" + record::format_rfc3339(os::RealClock().wall_ms()) + R"(","hello":"world"})";
    std::fprintf(stderr,
                 "weir %s  node %s  data %s  (%s)\n\n"
                 "  Page       %s/\n"
                 "  HTTP       %s/v1/streams/{name}/events\n"
                 "  SQL        %s/v1/sql\n"
                 "  Metrics    %s/metrics\n%s\n"
                 "  Try:  curl %s-d '%s' %s/v1/streams/test/events\n"
                 "        weir sql 'SELECT * FROM test'%s\n\n"
                 "  Ctrl-C to stop\n",
                 WEIR_VERSION, settings.node_id.c_str(), settings.data_dir.c_str(), kind.c_str(), url.c_str(),
                 url.c_str(), url.c_str(), url.c_str(), (listeners + keys).c_str(), bearer, event.c_str(), url.c_str(),
                 server.c_str());
}

// What named the folder, for an error about it.
std::string data_dir_source(const server::LoadedSettings& loaded) {
    const auto setting = std::ranges::find(loaded.effective, "node.data_dir", &server::EffectiveSetting::name);
    if (setting == loaded.effective.end() || setting->source.empty()) return "--data";
    return setting->origin == server::Origin::file ? setting->source + ": node.data_dir" : setting->source;
}

std::string try_doctor(const server::Settings& settings) {
    return "\n  try: weir doctor --data " + printable(settings.data_dir);
}

// How much room would do for a start, and for events to be taken.
std::string full_disk(const Error& error, const std::string& data_dir) {
    constexpr std::uint64_t wanted = log::WalOptions().file_bytes + limits::disk_reserve_bytes;
    std::error_code failed;
    const auto space = std::filesystem::space(data_dir, failed);
    const std::uint64_t free_bytes = failed ? 0 : space.available;
    if (free_bytes >= wanted) return error.detail;  // a quota, or a limit of files
    return concat("the disk of ", printable(data_dir), " is full, and a start has to write there: free ",
                  (wanted - free_bytes + limits::mib - 1) / limits::mib, " MiB, then start again");
}

std::string why_not_started(const Error& error, const server::Settings& settings) {
    if (error.code == Errc::disk_full) return full_disk(error, settings.data_dir);
    if (error.code == Errc::corrupt && error.reason != Reason::has_advice) return error.detail + try_doctor(settings);
    if (error.code == Errc::io && error.os_errno != EADDRINUSE)
        return error.detail + server::permission_advice(settings.data_dir);
    const std::string holder = error.os_errno == EADDRINUSE ? port_holder(settings.http_listen) : "";
    if (holder.empty()) return error.detail;
    const std::string port = settings.http_listen.substr(settings.http_listen.rfind(':') + 1);
    return concat("port ", port, " is in use by ", holder, "\n  try: stop it, or choose another address with --http");
}

os::ServiceManager service_manager() {
    const server::TextMap environment = server::process_environment();
    return {server::variable_of(environment, "NOTIFY_SOCKET"), server::variable_of(environment, "WATCHDOG_USEC"),
            server::variable_of(environment, "WATCHDOG_PID")};
}

// Whether the loop that owns all connections is alive: it closes a connection that ends without a request. That works
// with and without TLS, and is counted neither as a request nor as a failed handshake.
bool http_loop_runs(const std::string& http, int patience_ms) {
    const Result<os::HostPort> host_port = os::parse_host_port(http);
    os::SocketAddress address;
    if (!host_port || !os::parse_literal(host_port.value(), address)) return false;
    const net::Socket socket(::socket(address.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (socket.descriptor() < 0) return true;  // clients have used up the descriptors, which is no hang
    const timeval patience{patience_ms / 1000, static_cast<suseconds_t>(patience_ms % 1000) * 1000};
    ::setsockopt(socket.descriptor(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);  // limits connect()
    // Only a timeout is a hang: a firewall may refuse a machine's connections to itself.
    if (::connect(socket.descriptor(), address.get(), address.size) != 0) return errno != EINPROGRESS;
    ::shutdown(socket.descriptor(), SHUT_WR);
    pollfd closed{socket.descriptor(), POLLIN, 0};
    return ::poll(&closed, 1, patience_ms) == 1;
}

// The process: one node after the other. A node of a cluster that needs a copy is stopped, and the next one fetches it.
class Process {
  public:
    Process(server::LoadedSettings loaded, const server::ReadSettings& read_again, os::StopSignals& signals,
            Clock& clock, std::int64_t started_us)
        : loaded_(std::move(loaded)),
          read_again_(read_again),
          signals_(signals),
          clock_(clock),
          started_us_(started_us),
          // Three tries may fail before the manager restarts this process.
          watch_every_ms_(static_cast<int>(std::min<std::int64_t>(manager_.watchdog_ms() / 4, 60'000))) {
        starting_.pause = [this](int ms) { return pause(ms); };
        starting_.waits_for = [this](const std::string& what) {
            say_or_log(obs::Level::info, "waiting", "waiting: " + what);
            manager_.tell("READY=1\nSTATUS=waiting: " + what.substr(0, what.find('\n')));
        };
        starting_.interrupted = [this](const server::Interruption& why) { interrupted_start_ = why; };
    }

    int run() {
        const obs::LogWriter log_writer;
        for (;;) {  // each further round follows a copy, or a first damage
            auto started = server::Node::start(loaded_, read_again_, starting_, [this] { return take_reload(); });
            if (const auto why = std::exchange(interrupted_start_, std::nullopt)) {
                if (why->kind == server::Interruption::Kind::removed) return failed({Errc::conflict, why->why});
                get_copy(*why);
                continue;
            }
            if (!started && started.error().code == Errc::cancelled) return stopped();
            if (!started && (started.error().code != Errc::corrupt || !is_clustered() || !starting_.may_repair))
                return failed(started.error());
            if (!started) {
                get_copy({server::Interruption::Kind::damaged, started.error().detail});
                continue;
            }
            std::unique_ptr<server::Node> node = std::move(started).value();
            const auto interruption = watch(*node);
            if (!interruption) return failed(interruption.error());
            if (interruption.value() == nullptr) {
                manager_.tell("STOPPING=1\nSTATUS=finishing what is in flight");
                say_or_log(obs::Level::info, "stopping", "stopping: finishing what is in flight");
                node.reset();
                return stopped();
            }
            if (interruption.value()->kind == server::Interruption::Kind::removed)
                return failed({Errc::conflict, interruption.value()->why});
            get_copy(*interruption.value());
            loaded_ = node->settings();
            loaded_.settings.http_listen = node->http_address();  // the same port, also where any was asked for
            if (node->kafka_server() != nullptr) loaded_.settings.kafka.address = node->kafka_server()->address();
            if (const auto* port = node->postgres_server()) loaded_.settings.postgres.address = port->address();
        }
    }

  private:
    bool is_clustered() const { return loaded_.settings.is_clustered(); }

    // Until a signal asks for the end (null), or the node cannot go on.
    Result<std::shared_ptr<const server::Interruption>> watch(server::Node& node) {
        const postgres::Server* port = node.postgres_server();
        const std::string postgres = port == nullptr ? "" : "  PostgreSQL " + port->address().text() + '\n';
        print_banner(node.settings().settings, node.http_address(),
                     server::kafka_banner(node.kafka_server()) + postgres + server::tcp_banner(node.tcp_server()));
        // Nodes of a cluster wait for each other, so the start of one must not.
        manager_.tell(is_clustered() ? "READY=1\nSTATUS=joining the cluster" : "STATUS=recovering: reading the log");
        const int idle_ms = is_clustered() ? interruption_look_every_ms : watch_every_ms_ > 0 ? watch_every_ms_ : -1;
        const std::int64_t delay_ms = loaded_.settings.stop_delay_ms;
        std::optional<std::int64_t> stop_at_us;  // Kubernetes still sends clients here for a moment after its SIGTERM
        for (bool is_ready = false;;) {
            const int signal = TRY(signals_.wait(is_ready && !stop_at_us ? idle_ms : stop_look_every_ms));
            if (!is_ready && node.ready()) {
                is_ready = true;
                say_or_log(obs::Level::info, "ready",
                           concat("ready in ", (clock_.monotonic_us() - started_us_) / 1000, " ms"));
                const std::string scheme = loaded_.settings.door.tls ? "https://" : "http://";
                manager_.tell("READY=1\nSTATUS=serving " + scheme + node.http_address());
            }
            if (signal == SIGHUP) {
                node.reload();
            } else if (signal == SIGTERM && is_ready && !stop_at_us && delay_ms > 0) {
                stop_at_us = clock_.monotonic_us() + delay_ms * 1000;
                say_or_log(obs::Level::info, "stop_delayed", concat("stopping in ", delay_ms, " ms (node.stop_delay)"));
            } else if (signal != 0 || (stop_at_us && (clock_.monotonic_us() >= *stop_at_us || node.interruption()))) {
                return std::shared_ptr<const server::Interruption>();
            }
            if (auto interruption = node.interruption(); interruption && !stop_at_us) return interruption;
            if ((is_ready || is_clustered()) && is_watch_due() && http_loop_runs(node.http_address(), watch_every_ms_))
                manager_.tell("WATCHDOG=1");
        }
    }

    bool is_watch_due() {
        if (watch_every_ms_ <= 0 || clock_.monotonic_us() < next_watch_us_) return false;
        next_watch_us_ = clock_.monotonic_us() + watch_every_ms_ * std::int64_t{1000};
        return true;
    }

    bool pause(int ms) {
        if (is_watch_due()) manager_.tell("WATCHDOG=1");
        const auto signal = signals_.wait(ms);
        is_reload_due_ = is_reload_due_ || (signal && signal.value() == SIGHUP);
        return signal && signal.value() != 0 && signal.value() != SIGHUP;
    }

    // Whether SIGHUP came during the start. One that is still pending is left to watch(), and so is SIGTERM.
    bool take_reload() {
        sigset_t pending;
        return std::exchange(is_reload_due_, false) ||
               (::sigpending(&pending) == 0 && sigismember(&pending, SIGHUP) == 1);
    }

    // Damage that is still there after a copy is on the sender too, and is then treated as on a single node.
    void get_copy(const server::Interruption& after) {
        obs::log(obs::Level::warning, "needs_copy", {{"why", after.why}});
        starting_.after = after;
        is_reload_due_ = true;  // the old node may have been asked to reload while it stopped
        starting_.may_repair = starting_.may_repair && after.kind != server::Interruption::Kind::damaged;
        started_us_ = clock_.monotonic_us();
    }

    int failed(const Error& error) const {
        say_or_log(obs::Level::error, "failed", why_not_started(error, loaded_.settings));
        return code_of(exit_of(error.code));
    }

    static int stopped() {
        say_or_log(obs::Level::info, "stopped", "stopped");
        return code_of(Exit::ok);
    }

    server::LoadedSettings loaded_;
    const server::ReadSettings& read_again_;
    os::StopSignals& signals_;
    Clock& clock_;
    std::int64_t started_us_;
    const os::ServiceManager manager_ = service_manager();
    const int watch_every_ms_;
    std::int64_t next_watch_us_ = 0;
    server::Starting starting_;
    std::optional<server::Interruption> interrupted_start_;
    bool is_reload_due_ = false;
};

}  // namespace

int serve(const server::LoadedSettings& loaded, const server::ReadSettings& read_again) {
    os::RealClock clock;
    const std::int64_t started_us = clock.monotonic_us();
    os::ignore_write_signals();
    obs::set_log_json(loaded.settings.logs_json);
    server::use_log_level(loaded.settings);
    if (obs::logs_json())  // otherwise the caller has printed them
        for (const std::string& warning : loaded.warnings)
            obs::log(obs::Level::warning, "settings", {{"warning", warning}});
    // A signal ends this at once, and the next start begins it again.
    if (const Status restored = restore_if_empty({.clock = &clock}, loaded.settings); !restored) {
        say_or_log(obs::Level::error, "failed", "archive.restore: " + printable(restored.error().detail));
        return code_of(Exit::failed);
    }
    auto signals = os::StopSignals::take({SIGHUP});  // before any thread: they inherit the mask
    if (!signals) {
        say_or_log(obs::Level::error, "failed", signals.error().detail);
        return code_of(Exit::failed);
    }
    std::error_code ignored;
    if (const auto facts = std::filesystem::status(loaded.settings.data_dir, ignored);
        std::filesystem::exists(facts) && !std::filesystem::is_directory(facts)) {
        say_or_log(
            obs::Level::error, "failed",
            concat(data_dir_source(loaded), ' ', printable(loaded.settings.data_dir), " is a file, not a folder"));
        return code_of(Exit::usage);
    }
    const std::string as_damage =
        ", as a damaged file can make it, such as a cut data.mdb or view.db-shm" + try_doctor(loaded.settings) + '\n';
    os::say_at_crash("error: reading memory that is not there ended this process" + as_damage,
                     "error: a check that failed ended this process" + as_damage);
    return Process(loaded, read_again, signals.value(), clock, started_us).run();
}

}  // namespace weir::cli
