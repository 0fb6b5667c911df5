#include "tcp/server.h"

#include "support/fake_catalog.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cerrno>
#include <poll.h>
#include <thread>
#include <unistd.h>

namespace weir::tcp {
namespace {

class Client {
  public:
    Client(const os::HostPort& to, int type) : socket_(::socket(AF_INET, type | SOCK_CLOEXEC, 0)) {
        os::SocketAddress address;
        REQUIRE(os::parse_literal(to, address));
        const timeval limit{20, 0};
        ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        REQUIRE(::connect(socket_, address.get(), address.size) == 0);
    }
    ~Client() { ::close(socket_); }
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    bool send(std::string_view bytes) const {
        return ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
    }
    // Sends copies of `bytes` until the server has not read for a while. Returns how many bytes were sent.
    std::size_t fill(std::string_view bytes) const {
        std::size_t sent = 0;
        for (pollfd waits{socket_, POLLOUT, 0}; sent < limits::gib && ::poll(&waits, 1, 300) == 1;) {
            const std::string_view rest = bytes.substr(sent % bytes.size());
            const ssize_t size = ::send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
            REQUIRE(size > 0);
            sent += static_cast<std::size_t>(size);
        }
        return sent;
    }
    void end() const { ::shutdown(socket_, SHUT_WR); }
    bool has_input(int ms) const {
        pollfd waits{socket_, POLLIN, 0};
        return ::poll(&waits, 1, ms) == 1;
    }
    std::string line() const {  // "" at the end
        std::string text;
        char c = 0;
        errno = 0;
        while (TEMP_FAILURE_RETRY(::recv(socket_, &c, 1, 0)) == 1 && c != '\n')
            text += c;
        return errno == EAGAIN ? "(silence)" : text;
    }
    std::string last_line() const {
        std::string last;
        for (std::string next = line(); !next.empty() && last != "(silence)"; next = line())
            last = next;
        return last;
    }

  private:
    int socket_;
};

struct Served {
    explicit Served(Format format, Options options = {}, const char* from = "127.0.0.0/8", bool is_proxied = false) {
        options.listeners = {{{"127.0.0.1", 0}, "clicks", format, {test::ok(Network::parse(from))}, false, is_proxied}};
        door = test::ok(Server::open(std::move(options), {catalog, metrics, clock}, ledger));
        door->start();
    }
    Client client(int type = SOCK_STREAM) const { return {door->listeners()[0].address, type}; }
    // The clock moves meanwhile, so that retries become due.
    void wait_for(const char* metric, double least, const obs::Labels& labels = {}) {
        for (int i = 0; i < 20'000 && metrics.read(metric, labels).value < least; ++i) {
            clock.us += 1000;
            ::poll(nullptr, 0, 1);
        }
        REQUIRE(metrics.read(metric, labels).value >= least);
    }
    std::string stored() {
        door->stop(20'000);
        std::string all;
        for (const std::string& body : shard.bodies)
            all += body;
        CHECK(ledger.bytes(intake::Account::bodies) == 0);
        return all;
    }
    void fail_first(Errc code) {
        shard.reply = [code, is_first = true](const replica::IngestRequest&) mutable {
            replica::IngestOutcome outcome;
            if (std::exchange(is_first, false)) outcome.status = Error{code, "a \"reason\""};
            return outcome;
        };
    }

    test::FakeCatalog catalog;
    test::FakeShard& shard = catalog.shard;
    test::FakeClock clock;
    obs::Metrics metrics;
    intake::Ledger ledger;
    std::unique_ptr<Server> door;
};

TEST_CASE("Lines are acknowledged when they are stored, counted from the start of the connection") {
    Served served(Format::lines);
    served.shard.hold = true;
    const Client client = served.client();
    client.send("{}\n\nnot JSON\n{\"n\":");
    while (served.shard.held() == 0)
        std::this_thread::yield();
    CHECK_FALSE(client.has_input(50));
    served.shard.hold = false;
    served.shard.release();
    CHECK(client.line() == R"({"received":3})");
    client.send("1}");
    client.end();
    CHECK(client.last_line() == R"({"received":4})");
    CHECK(served.stored() == "{}\n\nnot JSON\n{\"n\":1}\n");
}

TEST_CASE("While nothing can be stored, reading stops and nothing is lost") {
    Served served(Format::lines);
    served.shard.full = true;
    const std::string line = R"({"event_id":")" + std::string(20'000, 'x') + "\"}\n";
    const Client client = served.client();
    const std::size_t sent = client.fill(line);
    CHECK(served.ledger.bytes(intake::Account::bodies) < 4 * limits::mib);
    served.wait_for("weir_tcp_retries_total", 2);
    served.shard.full = false;
    client.end();
    const std::size_t lines = (sent + line.size() - 1) / line.size();
    served.wait_for("weir_tcp_lines_total", static_cast<double>(lines));
    CHECK(client.last_line() == "{\"received\":" + std::to_string(lines) + '}');
    CHECK(served.stored().size() == sent + (sent % line.size() > 0 ? 1 : 0));
}

TEST_CASE("An unknown outcome ends a connection of lines, and repeats syslog") {
    Served lines(Format::lines), syslog(Format::syslog);
    lines.fail_first(Errc::timed_out);
    const Client client = lines.client();
    client.send("{}\n");
    CHECK(client.last_line() == R"({"received":0,"error":"outcome_unknown","detail":"a \"reason\""})");
    CHECK(lines.stored() == "{}\n");

    syslog.fail_first(Errc::timed_out);
    syslog.client().send("hello\n");
    syslog.wait_for("weir_tcp_lines_total", 1);
    const std::string both = syslog.stored();
    CHECK(both.substr(0, both.size() / 2) == both.substr(both.size() / 2));
}

TEST_CASE("A client that closes with an answer unread is reported") {
    Served served(Format::lines);
    {
        const Client client = served.client();
        client.send("{}\n");
        REQUIRE(client.has_input(20'000));
    }
    served.wait_for("weir_tcp_resets_total", 1);
}

TEST_CASE("Syslog connections that have ended are closed while their messages wait") {
    Served served(Format::syslog);
    served.shard.full = true;
    const Client client = served.client();
    client.send("a\nb\n");
    client.end();
    served.wait_for("weir_tcp_retries_total", 3);
    CHECK(client.line().empty());
    served.shard.full = false;
    served.wait_for("weir_tcp_lines_total", 2);
    CHECK(served.metrics.read("weir_tcp_dropped_total").value == 0);
}

TEST_CASE("Senders outside `from`, beyond the limit, or that speak HTTP store nothing") {
    Served elsewhere(Format::syslog, {}, "10.0.0.0/8");
    const Client stranger = elsewhere.client();
    stranger.send("hello\n");
    CHECK(stranger.line().empty());
    elsewhere.client(SOCK_DGRAM).send("hello");
    elsewhere.wait_for("weir_tcp_refused_total", 2, {{"reason", "address"}});
    CHECK(elsewhere.stored().empty());

    Options one;
    one.connections_max = 1;
    Served served(Format::lines, one);
    const Client browser = served.client();
    CHECK(served.client().line().empty());
    browser.send("POST / HTTP/1.1\r\nHost: localhost\r\n\r\n{}\n");
    CHECK(browser.last_line() == R"({"received":0,"error":"unsupported","detail":"this port takes lines, not HTTP"})");
    browser.end();
    CHECK(served.stored().empty());
}

TEST_CASE("A PROXY header names the source where it is expected, and is refused elsewhere") {
    using namespace std::string_literals;
    const std::string text = "PROXY TCP4 192.0.2.7 10.0.0.1 4000 514\r\n";
    const std::string binary = "\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x07\x0a\0\0\x01\x0f\xa0\x02\x02"s;
    for (const std::string& header : {text, binary}) {
        Served proxied(Format::syslog, {}, "127.0.0.1", true);
        proxied.client().send(header + "<13>by TCP\n");
        proxied.client(SOCK_DGRAM).send(header + "<13>by UDP");
        proxied.client().send("<13>not through the proxy\n");
        proxied.wait_for("weir_tcp_lines_total", 2);
        proxied.wait_for("weir_tcp_refused_total", 1, {{"reason", "protocol"}});
        const std::string stored = proxied.stored();
        CHECK(std::ranges::count(stored, '\n') == 2);
        for (const std::string message : {"by TCP", "by UDP"})
            CHECK(stored.find(R"("source":"192.0.2.7","facility":"user","severity":"notice","message":")" + message) !=
                  std::string::npos);

        for (const Format format : {Format::lines, Format::syslog}) {
            Served direct(format);
            const Client client = direct.client();
            client.send(header + "{}\n");
            CHECK(client.last_line().ends_with("set proxy_protocol = true\"}"));
            client.end();
            if (format == Format::syslog) direct.client(SOCK_DGRAM).send(header + "<13>x");
            direct.wait_for("weir_tcp_refused_total", format == Format::syslog ? 2 : 1, {{"reason", "protocol"}});
            CHECK(direct.stored().empty());
        }
    }
}

TEST_CASE("While memory is short, short lines pass and a long one that stalls gives way") {
    Options options;
    options.memory.body_bytes_max = 10'000;
    Served served(Format::lines, options);
    const Client stalled = served.client(), small = served.client(), large = served.client();
    stalled.send(std::string(20'000, ' '));
    while (served.ledger.bytes(intake::Account::bodies) < 20'000)
        std::this_thread::yield();
    small.send("{}\n");
    CHECK(small.line() == R"({"received":1})");
    served.clock.advance_s(31);
    CHECK(stalled.last_line().starts_with(R"({"received":0,"error":"overloaded")"));
    large.send(std::string(200'000, ' ') + "{}\n");
    CHECK(large.line() == R"({"received":1})");
}

TEST_CASE("UDP that cannot be stored is dropped and counted") {
    Options options;
    options.memory.body_bytes_max = 10'000;
    Served served(Format::syslog, options);
    served.shard.full = true;
    const Client client = served.client(SOCK_DGRAM);
    for (int i = 0; i < 3; ++i)
        client.send(std::string(40'000, 'x'));
    served.wait_for("weir_tcp_dropped_total", 1);
    served.shard.full = false;
    served.wait_for("weir_tcp_lines_total", 2);
}

TEST_CASE("A stop stores what has arrived, and acknowledges it") {
    Served served(Format::lines);
    served.shard.hold = true;
    const Client client = served.client();
    client.send("{}\n{\"unfinished\"");
    while (served.shard.held() == 0)
        std::this_thread::yield();
    const std::jthread stopper([&] { served.door->stop(20'000); });
    CHECK_FALSE(client.has_input(50));
    served.shard.release();
    CHECK(client.last_line() == R"({"received":1})");
}

TEST_CASE("A stop does not wait for ever, and counts the syslog that it gives up") {
    Served served(Format::syslog);
    served.shard.full = true;
    served.client().send("a\nb\n");
    served.wait_for("weir_tcp_retries_total", 1);
    served.door->stop(10);
    CHECK(served.metrics.read("weir_tcp_dropped_total").value == 2);
}

TEST_CASE("A port that is in use is reported with what to do") {
    Served served(Format::lines);
    Options options;
    options.listeners = served.door->listeners();
    const auto second = Server::open(options, {served.catalog, served.metrics, served.clock}, served.ledger);
    REQUIRE_FALSE(second);
    CHECK(second.error().detail.ends_with(
        "Address already in use; stop the program that has this port, or choose another"));
}

}  // namespace
}  // namespace weir::tcp
