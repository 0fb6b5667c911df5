#include "net/loop.h"

#include "net/proxy_header.h"
#include "os/inbox.h"
#include "os/real_disk.h"
#include "support/certificate.h"
#include "support/ok.h"
#include "support/temp_dir.h"
#include "tls/session.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <string>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::net {
namespace {

constexpr std::string_view proxy_line = "PROXY TCP4 192.0.2.7 10.0.0.1 4000 514\r\n";

constexpr std::size_t much_bytes = 16 * limits::mib;  // more than a socket takes at once

struct HandClock final : Clock {
    std::int64_t wall_ms() override { return 0; }
    std::int64_t monotonic_us() override { return us; }
    std::atomic<std::int64_t> us{0};
};

// Greets a client with its address, and sends back what it sends. "TLS?" asks for TLS, and "much" for two
// large sends, after which it finishes. "bye" makes it finish at once.
class Echo final : public Protocol {
  public:
    explicit Echo(PortOptions port = {}, tls::ContextPtr certificate = nullptr) {
        Bound bound = test::ok(bind_port({"127.0.0.1", 0}, true));
        address = bound.address;
        loop = test::ok(Loop::open({2, std::move(certificate)}, *this, clock));
        loop->serve(std::move(bound), port);
        thread = std::jthread([this] { loop->run(); });
    }
    ~Echo() override {
        loop->stop(0);
        if (thread.joinable()) thread.join();
    }
    // The next refusal or datagram.
    std::string heard() {
        std::vector<std::string> all;
        notes_.wait_for(std::chrono::seconds(20));
        notes_.drain(all);
        return all.empty() ? "(nothing)" : all.front();
    }

    // Moves the clock on, and returns when the loop has acted on that.
    void pass_seconds(std::int64_t seconds) {
        await_ticks();
        clock.us += seconds * 1'000'000;
        await_ticks();
    }

    std::atomic<int> closed{0};
    os::FilePart part;  // of "file"
    HandClock clock;
    std::atomic<std::size_t> read_bytes{read_bytes_max};
    os::HostPort address;
    std::unique_ptr<Loop> loop;
    std::jthread thread;

  private:
    void on_open(Connection& connection) override { connection.write(connection.peer().host_port().host + ' '); }
    void on_bytes(Connection& connection, std::string_view bytes) override {
        if (bytes == "much") {
            for (const char letter : {'a', 'b'})
                queued_ += connection.send(std::string(much_bytes, letter)) == Sent::queued ? 1 : 0;
            return;
        }
        if (bytes == "file") {
            connection.write_file(part);
            connection.write("between");
            connection.write_file(part);
            return connection.finish();
        }
        if (bytes == "bye") return connection.finish();
        if (bytes != "TLS?") return connection.write(bytes);
        if (!connection.start_tls("S")) connection.write("too early ");
    }
    void on_sent(Connection& connection, bool is_ok) override {
        if (is_ok && --queued_ == 0) connection.finish();
    }
    std::size_t next_read_bytes() const override { return read_bytes; }
    void on_end(Connection& connection, bool /*is_cut*/) override { connection.finish(); }
    void on_progress(Connection& connection) override { connection.set_reading(connection.unsent_bytes() == 0); }
    void on_refused(Connection&, Refusal, const std::string& why) override { notes_.post(std::string(why)); }
    void on_closed(Connection&) override { ++closed; }
    void on_tick() override { ticks_.post(1); }
    void on_datagram(std::size_t, std::string_view bytes, const os::SocketAddress&) override {
        notes_.post(std::string(bytes));
    }
    void on_drain() override {}

    void await_ticks() {
        ticks_.drain();
        for (std::size_t count = 0; count < 3; count += ticks_.drain().size())
            ticks_.wait_for(std::chrono::seconds(20));
    }

    os::Inbox<std::string> notes_{0};
    os::Inbox<int> ticks_{0};
    int queued_ = 0;
};

class Peer {
  public:
    explicit Peer(const os::HostPort& to, int type = SOCK_STREAM) : socket_(::socket(AF_INET, type, 0)) {
        os::SocketAddress address;
        REQUIRE(os::parse_literal(to, address));
        const timeval limit{20, 0};
        ::setsockopt(socket_.descriptor(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        REQUIRE(::connect(socket_.descriptor(), address.get(), address.size) == 0);
    }
    void send(std::string_view bytes) const { ::send(socket_.descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL); }
    void end() const { ::shutdown(socket_.descriptor(), SHUT_WR); }
    std::string some() const {  // "" at the end
        std::array<char, 4096> bytes{};
        const ssize_t size = TEMP_FAILURE_RETRY(::recv(socket_.descriptor(), bytes.data(), bytes.size(), 0));
        return {bytes.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
    }
    std::string rest() const {
        std::string all;
        for (std::string next = some(); !next.empty(); next = some())
            all += next;
        return all;
    }

  private:
    Socket socket_;
};

// Sends `out` before the handshake, and "hello" after it. Returns all that comes back inside TLS.
std::string hello_over_tls(const Peer& peer, const std::string& trusted, std::string out) {
    const auto session = tls::Session::connect(test::ok(tls::Context::client(trusted)), "localhost");
    std::string in, heard;
    while (!test::ok(session->handshake())) {
        peer.send(std::exchange(out, {}) + session->take_output());
        in = peer.some();
        REQUIRE_FALSE(in.empty());
        session->feed(in);
    }
    REQUIRE(session->write("hello"));
    session->close();
    peer.send(session->take_output());
    in = peer.rest();
    session->feed(in);
    std::array<char, 64> plain{};
    while (const std::size_t size = test::ok(session->read(plain)))
        heard.append(plain.data(), size);
    CHECK(session->has_ended());
    return heard;
}

TEST_CASE("All that was written arrives before the end, and a stop closes what is still open") {
    Echo echo;
    const Peer peer(echo.address), idle(echo.address);
    CHECK(idle.some() == "127.0.0.1 ");
    CHECK(Peer(echo.address).rest().empty());
    CHECK(echo.heard() == "more than 2 connections");
    const std::string large(4 * limits::mib, 'x');
    const std::jthread sender([&] {
        peer.send(large);
        peer.end();
    });
    CHECK(peer.rest().size() == large.size() + 10);
    echo.loop->stop(10);
    echo.thread.join();
    CHECK(idle.rest().empty());
}

TEST_CASE("Sends that have to wait keep their order, and each is reported") {
    Echo echo;
    const Peer peer(echo.address);
    CHECK(peer.some() == "127.0.0.1 ");
    peer.send("much");
    const bool is_whole = peer.rest() == std::string(much_bytes, 'a') + std::string(much_bytes, 'b');
    CHECK(is_whole);
}

TEST_CASE("Parts of a file keep their place in the output, and a part beyond its end closes the connection") {
    std::string content;
    for (int number = 0; content.size() < much_bytes; ++number)
        content += std::to_string(number);
    const test::TempDir folder;
    const auto disk = os::make_real_disk();
    const std::shared_ptr<os::File> file = test::ok(disk->open(folder.file("part"), os::OpenMode::create));
    REQUIRE(file->write_at(0, std::array{std::string_view(content)}));
    const bool is_there = GENERATE(true, false);
    Echo echo;
    echo.loop->post([&] { echo.part = {file, 3, content.size() - (is_there ? 5 : 0)}; });
    echo.pass_seconds(0);
    const Peer peer(echo.address);
    CHECK(peer.some() == "127.0.0.1 ");
    peer.send("file");
    const std::string wanted = content.substr(3, content.size() - 5), got = peer.rest();
    const bool is_right = is_there ? got == wanted + "between" + wanted : content.substr(3).starts_with(got);
    CHECK(is_right);
}

// limit: Sending: the rest of a body that was refused early
TEST_CASE("A client that is still uploading keeps its finished connection, within limits") {
    const auto seconds_kept = [](bool awaits_uploads, std::int64_t gap_s, std::int64_t first_gap_s) {
        Echo echo({.awaits_uploads = awaits_uploads});
        const Peer peer(echo.address);
        peer.send("bye");
        CHECK(peer.rest() == "127.0.0.1 ");
        echo.pass_seconds(first_gap_s);
        for (int gaps = 0; echo.closed == 0 && gaps < 2; gaps++) {
            peer.send("more");
            echo.pass_seconds(gap_s);
        }
        return echo.closed == 0 ? -1 : echo.clock.us / 1'000'000;
    };
    CHECK(seconds_kept(true, 9, 1) == -1);
    CHECK(seconds_kept(true, 11, 1) == 12);
    CHECK(seconds_kept(true, 9, 3) == 3);
    CHECK(seconds_kept(false, 9, 1) == 10);
}

TEST_CASE("No other program can bind a UDP port that is served") {
    Echo echo;
    os::SocketAddress address;
    for (const char* host : {"127.0.0.1", "0.0.0.0"}) {
        REQUIRE(os::parse_literal({host, echo.address.port}, address));
        const Socket other(::socket(AF_INET, SOCK_DGRAM, 0));
        const int on = 1;
        for (const int option : {SO_REUSEADDR, SO_REUSEPORT})
            ::setsockopt(other.descriptor(), SOL_SOCKET, option, &on, sizeof on);
        CHECK(::bind(other.descriptor(), address.get(), address.size) != 0);
    }
    Peer(echo.address, SOCK_DGRAM).send("hello");
    CHECK(echo.heard() == "hello");
}

TEST_CASE("A PROXY header may come in pieces, but must come in time") {
    Echo echo({.has_proxy_header = true});
    const Peer late(echo.address), peer(echo.address);
    for (const char c : std::string(proxy_line) + "hello")
        peer.send({&c, 1});
    peer.end();
    CHECK(peer.rest() == "192.0.2.7 hello");
    echo.clock.us = 11'000'000;
    CHECK(echo.heard() == "no PROXY protocol header within 10 s");
    CHECK(late.rest().empty());
}

TEST_CASE("A PROXY header comes before TLS") {
    const test::TempDir dir;
    const test::CertificateFiles files = test::make_certificate(dir.path() + "/a", "localhost");
    const tls::ContextPtr certificate = test::ok(tls::Context::server(files.cert, files.key));
    Echo echo({.uses_tls = true, .has_proxy_header = true}, certificate);
    const Peer peer(echo.address);
    CHECK(hello_over_tls(peer, files.cert, std::string(proxy_line)) == "192.0.2.7 hello");

    Echo direct({.uses_tls = true}, certificate);
    Peer(direct.address).send(proxy_line);
    CHECK(direct.heard() == unexpected_proxy_header);
}

TEST_CASE("A protocol can begin TLS on a plain connection, unless the client has sent more") {
    const test::TempDir dir;
    const test::CertificateFiles files = test::make_certificate(dir.path() + "/a", "localhost");
    Echo echo({}, test::ok(tls::Context::server(files.cert, files.key)));
    const Peer peer(echo.address), hasty(echo.address);
    CHECK(peer.some() == "127.0.0.1 ");
    peer.send("TLS?");
    CHECK(peer.some() == "S");
    CHECK(hello_over_tls(peer, files.cert, {}) == "hello");

    echo.read_bytes = 4;
    hasty.send("TLS?more");
    hasty.end();
    CHECK(hasty.rest() == "127.0.0.1 too early more");
}

}  // namespace
}  // namespace weir::net
