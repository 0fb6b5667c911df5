#include "tls/session.h"

#include "support/certificate.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <array>

namespace weir::tls {
namespace {

using test::ok;

struct Pair {
    Pair(ContextPtr of_server, ContextPtr of_client, const std::string& host)
        : server(Session::accept(std::move(of_server))), client(Session::connect(std::move(of_client), host)) {}

    // Stops before the client's last message is sent.
    void begin() {
        (void)client->handshake();
        const std::string hello = client->take_output();
        CHECK(begins_handshake(hello));
        server->feed(hello);
        at_server = server->handshake();
        const std::string reply = server->take_output();
        client->feed(reply);
        at_client = client->handshake();
    }
    void finish() {
        const std::string last = client->take_output();
        server->feed(last);
        at_server = server->handshake();
    }
    void shake() {
        begin();
        finish();
    }

    std::unique_ptr<Session> server, client;
    Result<bool> at_server = false, at_client = false;
};

struct Contexts {
    test::TempDir dir;
    test::CertificateFiles files = test::make_certificate(dir.file("a"), "a.test");
    ContextPtr server = ok(Context::server(files.cert, files.key));
    ContextPtr client = ok(Context::client(files.cert));
};

std::string read_all(Session& session) {
    std::string text;
    std::array<char, 1000> piece{};
    while (const std::size_t size = ok(session.read(piece)))
        text.append(piece.data(), size);
    return text;
}

TEST_CASE("plaintext arrives unchanged, however the ciphertext is cut") {
    const Contexts contexts;
    Pair pair(contexts.server, contexts.client, "a.test");
    pair.shake();
    REQUIRE(ok(pair.at_server));
    REQUIRE(ok(pair.at_client));
    CHECK(pair.server->take_output().empty());
    std::string text;
    for (int i = 0; i < 10'000; ++i)
        text += "line " + std::to_string(i) + '\n';
    for (const std::size_t step : {std::size_t{7}, std::size_t{16'384}, text.size() * 2}) {
        ok(pair.client->write(text));
        const std::string ciphertext = pair.client->take_output();
        CHECK(ciphertext.find("line 1") == std::string::npos);
        std::string got;
        for (std::size_t at = 0; at < ciphertext.size(); at += step) {
            pair.server->feed(std::string_view(ciphertext).substr(at, step));
            got += read_all(*pair.server);
        }
        CHECK(got == text);
    }
}

TEST_CASE("data that comes with the end of the handshake is read without another feed") {
    const Contexts contexts;
    Pair pair(contexts.server, contexts.client, "127.0.0.1");
    pair.begin();
    ok(pair.client->write("early"));
    pair.finish();
    REQUIRE(ok(pair.at_server));
    CHECK(read_all(*pair.server) == "early");
}

TEST_CASE("an end that has closed its side can still read") {
    const Contexts contexts;
    Pair pair(contexts.server, contexts.client, "a.test");
    pair.shake();
    ok(pair.client->write("question"));
    pair.client->close();
    CHECK_FALSE(pair.client->write("more"));
    const std::string question = pair.client->take_output();
    pair.server->feed(question);
    CHECK(read_all(*pair.server) == "question");
    CHECK(pair.server->has_ended());
    ok(pair.server->write("answer"));
    const std::string answer = pair.server->take_output();
    pair.client->feed(answer);
    CHECK(read_all(*pair.client) == "answer");
    CHECK_FALSE(pair.client->has_ended());
}

TEST_CASE("a changed record ends the session, after the records before it") {
    const Contexts contexts;
    Pair pair(contexts.server, contexts.client, "a.test");
    pair.shake();
    ok(pair.client->write("good"));
    ok(pair.client->write("bad"));
    std::string ciphertext = pair.client->take_output();
    ciphertext.back() = static_cast<char>(ciphertext.back() ^ 1);
    pair.server->feed(ciphertext);
    std::array<char, 100> out{};
    CHECK(ok(pair.server->read(out)) == 4);
    CHECK_FALSE(pair.server->read(out));
    CHECK_FALSE(pair.server->write("x"));
}

TEST_CASE("a client refuses a certificate of another name, of an unknown issuer, or an expired one") {
    const Contexts contexts;
    const auto old = test::make_certificate(contexts.dir.file("old"), "old.test", test::certificate_from_s + 1);
    const auto says = [](const ContextPtr& server, const ContextPtr& client, const char* host, const char* want) {
        Pair pair(server, client, host);
        pair.shake();
        REQUIRE_FALSE(pair.at_client);
        CHECK(pair.at_client.error().code == Errc::unauthorised);
        CHECK(pair.at_client.error().detail == std::string("the server's certificate is not trusted: ") + want);
        CHECK_FALSE(pair.at_server);
    };
    says(contexts.server, contexts.client, "b.test", "hostname mismatch");
    says(contexts.server, contexts.client, "127.0.0.2", "IP address mismatch");
    says(contexts.server, ok(Context::client(old.cert)), "a.test", "self-signed certificate");
    says(ok(Context::server(old.cert, old.key)), ok(Context::client(old.cert)), "old.test", "certificate has expired");
    CHECK_FALSE(Session::connect(contexts.client, "")->handshake());
}

TEST_CASE("a shared secret takes the place of certificates") {
    const ContextPtr one = Context::shared_secret("one");
    Pair same(one, Context::shared_secret("one"), "");
    same.shake();
    CHECK(ok(same.at_server));
    CHECK(ok(same.at_client));

    Pair other(one, Context::shared_secret("two"), "");
    other.shake();
    REQUIRE_FALSE(other.at_server);
    REQUIRE_FALSE(other.at_client);
    CHECK(other.at_server.error().code == Errc::unauthorised);
    CHECK(other.at_client.error().code == Errc::unauthorised);

    const Contexts contexts;
    Pair server_without(contexts.server, one, "");
    server_without.shake();
    CHECK_FALSE(server_without.at_client);
    Pair client_without(one, contexts.client, "a.test");
    client_without.shake();
    CHECK_FALSE(client_without.at_server);
}

TEST_CASE("what is not a TLS handshake fails, and so does one without an end") {
    const Contexts contexts;
    const auto plain = Session::accept(contexts.server);
    plain->feed("GET / HTTP/1.1\r\n\r\n");
    CHECK(plain->handshake().error().detail == "the other end does not use TLS");

    const auto endless = Session::accept(contexts.server);
    // Two records with the beginning of a ClientHello of 100,000 bytes.
    const std::string head("\x16\x03\x01\x40\x00", 5);
    const std::string bytes =
        head + std::string("\x01\x01\x86\xa0", 4) + std::string(16'380, 'x') + head + std::string(16'384, 'x');
    endless->feed(bytes);
    CHECK(endless->handshake().error().detail == "the TLS handshake is larger than 16 KiB");
}

}  // namespace
}  // namespace weir::tls
