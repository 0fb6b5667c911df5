#include "postgres/server.h"

#include "auth/activity.h"
#include "catalog/catalog.h"
#include "net/loop.h"
#include "obs/log.h"
#include "os/clock.h"
#include "os/snapshot.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "postgres/login.h"
#include "postgres/session.h"
#include "statement/context.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <utility>

namespace weir::postgres {
namespace {

constexpr std::size_t query_threads = 4, quick_threads = 2, session_threads = 2;
constexpr std::size_t free_buffer_bytes = 128 << 10;  // a connection pays for more out of Commons::memory
constexpr std::size_t read_ahead_bytes = 16 << 10;    // while a session is at work, so that its end is noticed
constexpr std::int64_t login_us_max = 60'000'000, stall_us_max = 600'000'000;
constexpr std::int64_t limit_warning_every_us = 60'000'000;

struct Client {
    explicit Client(Budget& memory) : buffers(memory) {}

    net::Connection* connection = nullptr;  // null: it has closed, and a thread still has the session
    std::uint64_t id = 0;
    std::int32_t pid = 0, secret = 0;
    int negotiations = 0;  // requests for TLS or GSSAPI
    std::int64_t started_at_ms = 0;
    std::int64_t since_us = 0;  // of the connection, or of the last time that all output had left
    std::string input;
    Share buffers;
    bool uses_tls = false, has_ended = false;
    bool is_gathering = false;  // the messages of a batch, until the next tick at most
    std::optional<Login> login;
    std::unique_ptr<Session> session;  // after the login
    Session::Need need = Session::Need::input;
    enum class Place : std::uint8_t { loop, queue, thread } place = Place::loop;
    std::optional<statement::Write> write;  // whose turn it has
    // Of the session, when the loop last had it.
    std::string application;
    BackendState state = BackendState::idle;
    std::size_t portals = 0;
    std::int64_t held_rows = 0;
};

class Port final : public Server, private net::Protocol {
  public:
    Port(Options options, const statement::Context& statements, obs::Metrics& metrics, os::Disk& disk)
        : options_(std::move(options)),
          requires_tls_(options_.listener.uses_tls && options_.certificate != nullptr),
          is_careful_(statements.is_careful),
          clock_(statements.clock),
          catalog_(statements.catalog),
          auth_(options_.keys, metrics, clock_, &statements.auth.activity()),
          space_{disk, options_.spool_folder, {options_.listener.spool_bytes}, {options_.files_max / 5}},
          planning_(statements, disk),
          commons_{statements, clock_, space_, planning_, options_.listener.timeout_ms, clock_.wall_ms()},
          refused_(
              metrics.counter("weir_postgres_refused_total", "Connections that ended without a login, by an error.")),
          session_count_(metrics.gauge("weir_postgres_sessions", "Open sessions on the PostgreSQL port.")),
          spool_bytes_(
              metrics.gauge("weir_postgres_spool_bytes", "Results that wait in files for PostgreSQL clients.")) {
        commons_.statements =
            metrics.counter("weir_postgres_statements_total", "Statements run on the PostgreSQL port.");
        commons_.errors =
            metrics.counter("weir_postgres_errors_total", "Statements that failed on the PostgreSQL port.");
        commons_.planned = metrics.counter("weir_postgres_planned_total",
                                           "Statements that ran from a kept plan on the PostgreSQL port.");
        commons_.rows = metrics.counter("weir_postgres_rows_total", "Rows sent to PostgreSQL clients.");
        for (const auto& [pool, kind] :
             {std::pair(&queries_, Engine::Kind::query), std::pair(&quick_, Engine::Kind::quick),
              std::pair(&writers_, Engine::Kind::write)})
            for (std::size_t i = 0; i < pool->count(); ++i)
                engines_[pool].emplace_back(statements, space_, backends_, kind);
    }
    ~Port() override { stop(0); }

    std::size_t connection_limit() const { return options_.files_max / 5 * 4; }

    Status listen() {
        Result<net::Bound> bound = net::bind_port(options_.listener.address.value_or(os::HostPort()), false);
        if (!bound) return make_error(bound.error().code, "postgres.listen: ", bound.error().detail);
        address_ = bound.value().address;
        loop_ = TRY(net::Loop::open({connection_limit(), options_.certificate}, *this, clock_));
        loop_->serve(std::move(bound).value(), {});
        return {};
    }

    void start() override {
        thread_ = os::start_thread("weir-postgres", [this] { loop_->run(); });
    }
    const os::HostPort& address() const override { return address_; }

    void change(std::vector<auth::ApiKey> keys, tls::ContextPtr certificate) override {
        if (certificate != nullptr) loop_->set_certificate(std::move(certificate));
        loop_->post([this, now = std::move(keys)] {
            for (auto& [id, client] : clients_)
                if (client.session && !auth::is_still_valid(client.session->caller().name, options_.keys, now))
                    end(client, {"57P01", "terminating connection because its key was revoked or changed"});
            options_.keys = now;
            auth_.change(now);
        });
    }

    void stop(std::int64_t drain_ms) override {
        if (!thread_.joinable()) return;
        loop_->stop(drain_ms);
        thread_.join();
        for (auto& [id, client] : clients_)
            if (client.session) client.session->has_left = true;
        queries_.stop();
        quick_.stop();
        writers_.stop();
        others_.stop();
    }

    query::OwnedRows sessions() const override { return *shown_.get(); }

  private:
    void on_open(net::Connection& connection) override {
        Client& client = clients_.try_emplace(connection.id(), commons_.memory).first->second;
        client.connection = &connection;
        client.id = connection.id();
        client.pid = static_cast<std::int32_t>((first_pid_ + connection.id()) % INT32_MAX) + 1;
        client.secret = static_cast<std::int32_t>(os::random_u64());
        client.started_at_ms = clock_.wall_ms();
        client.since_us = clock_.monotonic_us();
    }

    void on_bytes(net::Connection& connection, std::string_view bytes) override {
        clients_.at(connection.id()).input += bytes;
    }

    void on_end(net::Connection& connection, bool /*is_cut*/) override {
        Client& client = clients_.at(connection.id());
        client.has_ended = true;
        if (client.session) client.session->has_left = true;
    }

    void on_progress(net::Connection& connection) override { step(clients_.at(connection.id())); }
    void on_refused(net::Connection& connection, net::Refusal reason, const std::string& /*why*/) override {
        refused_.add();
        const std::int64_t now_us = clock_.monotonic_us();
        if (reason != net::Refusal::connections || now_us < next_limit_warning_us_) return;
        next_limit_warning_us_ = now_us + limit_warning_every_us;
        obs::log(obs::Level::warning, "too_many_connections",
                 {{"port", "postgres"},
                  {"limit", std::to_string(connection_limit())},
                  {"peer", connection.peer().host_port().text()},
                  {"try", "find the client that leaks connections, or raise the limit of open files"}});
    }

    void on_closed(net::Connection& connection) override {
        const auto found = clients_.find(connection.id());
        if (found == clients_.end()) return;
        Client& client = found->second;
        has_changed_ = true;
        client.connection = nullptr;
        std::erase(queue_, &client);
        if (client.place == Client::Place::thread)
            client.session->has_left = true;
        else
            clients_.erase(found);
    }

    void on_tick() override {
        const std::int64_t now_us = clock_.monotonic_us();
        for (auto& [id, client] : clients_) {
            if (client.connection == nullptr) continue;
            if (client.session && client.connection->unsent_bytes() == 0) client.since_us = now_us;
            if (now_us - client.since_us > (client.session ? stall_us_max : login_us_max)) client.connection->close();
            if (!client.session || !client.connection->is_open()) continue;
            const Backend& backend = *client.session->backend();
            if (backend.is_terminated)
                end(client, {"57P01", "terminating connection due to administrator command"});
            else if (client.place == Client::Place::loop &&
                     (client.need == Session::Need::pause || client.is_gathering))
                lend(client, nullptr);
            if (client.place != Client::Place::queue) continue;
            if (!backend.is_cancelled && now_us < client.session->deadline_us()) continue;
            std::erase(queue_, &client);
            lend(client, nullptr);  // the session reports it
        }
        spool_bytes_.set(static_cast<double>(space_.file_bytes.used));
        if (has_changed_) show_sessions();
    }

    void on_drain() override {
        is_draining_ = true;
        for (auto& [id, client] : clients_) {
            if (client.connection != nullptr && !client.session) client.connection->close();
            step(client);
        }
    }

    void step(Client& client) {
        if (client.connection == nullptr || !client.connection->is_open()) return;
        net::Connection& connection = *client.connection;
        if (!client.session) {
            if (auto done = log_in(client); !done) {
                refused_.add();
                return end(client, done.error());
            }
            if (!client.session) return client.has_ended ? connection.finish() : connection.set_reading(true);
        }
        const bool is_here = client.place == Client::Place::loop;
        if (is_here && client.need == Session::Need::input) client.session->input += std::exchange(client.input, {});
        const std::size_t held = (is_here ? client.session->input.size() : 0) + connection.unsent_bytes();
        if (is_here && !client.buffers.resize(held > free_buffer_bytes ? held : 0))
            return end(client, {"53200", "large messages of all sessions take too much memory; try again later"});
        const bool is_paused = is_here && client.need == Session::Need::pause;  // until the next tick
        if (is_paused || (is_here && client.need == Session::Need::input && !client.session->has_input())) {
            if (is_draining_ && connection.unsent_bytes() == 0)
                return end(client, {"57P01", "terminating connection because the server is stopping"});
            if (is_paused) return connection.set_reading(client.input.size() < read_ahead_bytes);
            return client.has_ended ? connection.finish() : connection.set_reading(true);
        }
        const bool waits_for_client = is_here && connection.unsent_bytes() > 0;
        connection.set_reading(!waits_for_client && client.input.size() < read_ahead_bytes);
        if (!is_here || waits_for_client) return;
        client.since_us = clock_.monotonic_us();
        if (client.need == Session::Need::end) return connection.finish();
        using Need = Session::Need;
        if (client.need == Need::input) {
            client.is_gathering = !client.has_ended && !is_draining_ && client.session->gathers_batch();
            if (client.is_gathering) return;
            // Two changes of threads cost more than a look-up.
            if (client.session->is_quick())
                return on_returned(client.id, client.session->advance(nullptr, true), false);
        }
        if (client.need != Need::engine && client.need != Need::turn && client.need != Need::write)
            return lend(client, nullptr);
        client.place = Client::Place::queue;
        queue_.push_back(&client);
        start_writes();
        start_queries();
        if (client.need == Need::engine && std::erase(queue_, &client) > 0) lend(client, &quick_);
    }

    Checked<> log_in(Client& client) {
        while (!client.session && client.connection->is_open()) {
            const std::size_t size = TRY(message_size(client.input, client.login.has_value(), login_bytes_max));
            if (size == 0) break;
            const std::string bytes = client.input.substr(0, size);
            client.input.erase(0, size);
            if (!client.login) {
                TRY(on_startup(client, TRY(parse_startup(bytes))));
                continue;
            }
            std::string out;
            auto caller = TRY(read_password(auth_, *client.login, bytes, peer_of(client), out));
            if (!out.empty()) client.connection->write(out);
            if (!caller) continue;
            begin_session(client, *client.login, std::move(*caller));
            client.login.reset();
        }
        return {};
    }

    Checked<> on_startup(Client& client, const Startup& startup) {
        net::Connection& connection = *client.connection;
        if (startup.kind == Startup::Kind::cancel) {
            cancel(startup);
            connection.finish();
        } else if (startup.kind != Startup::Kind::session) {
            if (client.uses_tls || ++client.negotiations > 2)
                return Problem{"08P01", "encryption was negotiated already"};
            client.uses_tls = startup.kind == Startup::Kind::tls && requires_tls_;
            if (!client.uses_tls)
                connection.write("N");
            else if (!client.input.empty() || !connection.start_tls("S"))
                return Problem{"08P01", "received unencrypted data after SSL request"};
        } else {
            if (requires_tls_ && !client.uses_tls)
                return Problem{"28000",
                               "this server requires TLS; connect with sslmode=verify-full or sslmode=require"};
            std::string out;
            Login login = TRY(read_login(startup, out));
            if (auth_.has_keys() && options_.listener.uses_scram)
                ask_for_scram(login, catalog_.home().fingerprint_key().seed, out);
            else if (auth_.has_keys())
                ask_for_password(out);
            connection.write(out);
            if (auth_.has_keys())
                client.login = std::move(login);
            else
                begin_session(client, login, TRY(identify(auth_, login, {}, peer_of(client))));
        }
        return {};
    }

    static std::string peer_of(const Client& client) { return client.connection->peer().host_port().text(); }

    void begin_session(Client& client, const Login& login, auth::Caller caller) {
        auto backend = std::make_shared<Backend>();
        backend->pid = client.pid;
        backend->key = caller.name;
        backend->user = login.user;
        backend->database = login.database;
        backend->peer = client.connection->peer().host_port();
        backend->started_at_ms = client.started_at_ms;
        Variables variables = login.variables;
        const auth::ApiKey* api_key = auth_.key_named(caller.name);
        if (options_.listener.is_strict || (api_key != nullptr && api_key->is_strict)) variables.begin_strict();
        if (caller.careful.value_or(is_careful_)) {
            caller.careful = true;
            variables.begin_careful();
        }
        client.session =
            std::make_unique<Session>(commons_, std::move(caller), std::move(backend), std::move(variables));
        list_backends();  // at once, because the session may look for itself
        std::string& out = client.session->output;
        put_message(out, 'R', std::string_view("\0\0\0\0", 4));
        std::string key;
        put32(key, client.pid);
        put32(key, client.secret);
        put_message(out, 'K', key);
        client.session->warn_of_initial_settings();
        client.session->put_ready();
        client.application = client.session->application();
        has_changed_ = true;
        client.connection->write_owned(std::exchange(out, {}));
    }

    void cancel(const Startup& request) {
        for (auto& [id, client] : clients_) {
            if (!client.session || client.pid != request.pid || client.secret != request.secret) continue;
            if (client.place != Client::Place::loop || client.need != Session::Need::input ||
                client.session->is_copying())
                client.session->backend()->is_cancelled = true;
        }
    }

    // The key with the fewest running statements goes first, and no key gets the last thread if it has one already.
    void start_queries() {
        while (!queue_.empty() && running_.size() < query_threads) {
            const auto running_of = [this](const Client* one) {
                return one->need == Session::Need::write ? SIZE_MAX : running_.count(one->session->caller().name);
            };
            const auto next = std::ranges::min_element(queue_, {}, running_of);
            if ((*next)->need == Session::Need::write) return;
            if (running_.size() + 1 == query_threads && running_of(*next) > 0) return;
            Client& client = **next;
            queue_.erase(next);
            running_.insert(client.session->caller().name);
            lend(client, &queries_);
        }
    }

    void start_writes() {
        std::erase_if(queue_, [this](Client* client) {
            if (client->need != Session::Need::write || !write_turns_.may_begin(client->session->write())) return false;
            write_turns_.begin(client->write.emplace(client->session->write()));
            lend(*client, &writers_);
            return true;
        });
    }

    // `engines` is the pool of threads that have one, or null.
    void lend(Client& client, os::TaskPool* engines) {
        client.place = Client::Place::thread;
        client.is_gathering = false;
        has_changed_ = true;
        (engines != nullptr ? *engines : others_).post([this, session = client.session.get(), id = client.id, engines] {
            const bool has_turn = engines == &queries_;
            Engine* engine = engines != nullptr ? &engines_.at(engines)[os::TaskPool::thread_index()] : nullptr;
            if (engine != nullptr) engine->begin_turn();
            const Session::Need need = session->advance(engine);
            loop_->post([this, id, need, has_turn] { on_returned(id, need, has_turn); });
        });
    }

    void on_returned(std::uint64_t id, Session::Need need, bool had_turn) {
        Client& client = clients_.at(id);
        Session& session = *client.session;
        if (had_turn) running_.erase(running_.find(session.caller().name));
        if (const auto write = std::exchange(client.write, std::nullopt)) write_turns_.end(*write);
        has_changed_ = true;
        client.place = Client::Place::loop;
        client.need = need;
        client.application = session.application();
        client.state = session.state();
        client.portals = session.portal_count();
        client.held_rows = session.held_rows();
        if (need == Session::Need::input && client.input.empty() && !session.is_copying())
            session.backend()->is_cancelled = false;
        if (client.connection == nullptr) {
            clients_.erase(id);
        } else {
            if (!session.output.empty()) client.connection->write_owned(std::exchange(session.output, {}));
            step(client);
        }
        start_writes();
        start_queries();
    }

    void end(Client& client, Problem problem) {
        if (client.session && client.place != Client::Place::thread) problem.message += client.session->copy_progress();
        if (client.session) client.session->has_left = true;
        if (client.connection == nullptr) return;
        if (std::erase(queue_, &client) > 0) client.place = Client::Place::loop;
        std::string out;
        put_problem(out, "FATAL", problem);
        client.connection->write(out);
        client.connection->finish();
    }

    void list_backends() {
        Backends::List list;
        for (const auto& [id, client] : clients_)
            if (client.session && client.connection != nullptr) list.push_back(client.session->backend());
        backends_.set(std::move(list));
    }

    void show_sessions() {
        list_backends();
        const auto text = query::text_or_null;
        const auto number = query::number_or_null;
        auto rows = std::make_shared<query::OwnedRows>();
        for (const auto& [id, client] : clients_) {
            if (!client.session || client.connection == nullptr) continue;
            const bool is_idle = client.place == Client::Place::loop && client.need == Session::Need::input;
            const auth::Caller& caller = client.session->caller();
            rows->push_back({number(client.pid), text(caller.name), text(caller.peer), text(client.application),
                             number(client.uses_tls ? 1 : 0), number(client.started_at_ms),
                             text(is_idle                                ? enum_name(client.state)
                                  : client.place == Client::Place::queue ? "waiting"
                                                                         : "active"),
                             number(static_cast<std::int64_t>(client.portals)), number(client.held_rows)});
        }
        session_count_.set(static_cast<double>(rows->size()));
        shown_.set(std::move(rows));
        has_changed_ = false;
    }

    Options options_;
    const bool requires_tls_;
    const bool is_careful_;  // the setting
    Clock& clock_;
    catalog::Catalog& catalog_;
    auth::Authenticator auth_;
    SpoolSpace space_;
    SharedPlanning planning_;
    Commons commons_;
    Backends backends_;
    // Behind a load balancer, a client may cancel on another node, where its pid must not be another session's.
    const std::uint64_t first_pid_ = os::random_u64() % 1'000'000'000;
    std::int64_t next_limit_warning_us_ = 0;
    obs::Counter refused_;
    obs::Gauge session_count_, spool_bytes_;
    os::HostPort address_;
    std::map<std::uint64_t, Client> clients_;  // by the id of their connection
    std::deque<Client*> queue_;                // those that wait for an engine
    std::multiset<std::string> running_;       // the keys of those that have one
    statement::WriteTurns write_turns_;
    bool is_draining_ = false, has_changed_ = false;
    os::Snapshot<query::OwnedRows> shown_{std::make_shared<const query::OwnedRows>()};
    std::map<const os::TaskPool*, std::deque<Engine>> engines_;  // one for each thread
    std::unique_ptr<net::Loop> loop_;
    os::TaskPool queries_{"weir-pg-query", {.threads = query_threads, .starts_on_demand = true}};
    os::TaskPool quick_{"weir-pg-quick", {.threads = quick_threads, .starts_on_demand = true}};
    os::TaskPool writers_{"weir-pg-write", {.threads = statement::WriteTurns::threads, .starts_on_demand = true}};
    os::TaskPool others_{"weir-pg-session", {.threads = session_threads, .starts_on_demand = true}};
    std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<Server>> Server::open(Options options, const statement::Context& statements,
                                             obs::Metrics& metrics, os::Disk& disk) {
    auto port = std::make_unique<Port>(std::move(options), statements, metrics, disk);
    TRY(port->listen());
    return std::unique_ptr<Server>(std::move(port));
}

query::ServerTable sessions_table(std::function<const Server*()> server) {
    return {"sys.postgres_sessions", query::RowsFrom::this_node,
            query::typed_columns("pid INTEGER, key TEXT, client TEXT, application TEXT, tls BOOLEAN, "
                                 "started_at TIMESTAMP, state TEXT, cursors INTEGER, held_rows INTEGER"),
            [server = std::move(server)] { return server() != nullptr ? server()->sessions() : query::OwnedRows(); }};
}

}  // namespace weir::postgres
