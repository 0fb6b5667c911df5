#include "cluster/links.h"

#include "cluster/detail/connection.h"
#include "hellos.h"
#include "os/clock.h"
#include "support/reserved_port.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <poll.h>
#include <utility>

namespace weir::cluster {
namespace {

using namespace std::chrono_literals;
using test::hello_of;
using test::random_id;

constexpr std::int64_t an_hour_ms = 3'600'000;
constexpr std::int64_t long_ms = 60'000;  // no test waits for it

// What the links told.
struct Told {
    std::map<std::string, Link> links;  // open now
    std::vector<std::string> story;     // "+n2", "-n2", "~n2"
    std::vector<std::string> reasons;   // of "-"
    std::vector<std::pair<Link, Message>> messages;
    std::vector<IncomingCall> calls;
    std::vector<Result<std::string>> answers;
};

// What one node's links have told up to now: heard->story is locked until the end of its expression.
class Heard {
  public:
    struct Locked {
        std::unique_lock<std::mutex> lock;
        Told* told;
        Told* operator->() const { return told; }
    };
    Locked operator->() { return {std::unique_lock(mutex_), &told_}; }
    Told copy() { return *operator->().told; }

    template <class IsSo>
    bool wait(IsSo&& is_so) {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(lock, 60s, [&] { return is_so(std::as_const(told_)); });
    }
    template <class Change>
    void note(Change&& change) {
        {
            const std::lock_guard lock(mutex_);
            change(told_);
        }
        changed_.notify_all();
    }
    AnswerCallback answer() {
        return [this](Result<std::string> result) {
            note([&](Told& told) { told.answers.push_back(std::move(result)); });
        };
    }

  private:
    std::mutex mutex_;
    std::condition_variable changed_;
    Told told_;
};

struct SkippingClock final : os::RealClock {
    std::int64_t monotonic_us() override { return os::RealClock::monotonic_us() + skipped_ms * 1000; }
    std::atomic<std::int64_t> skipped_ms{0};
};

struct TestNode {
    std::string name;
    weir::test::ReservedPort port;  // also while the node does not listen
    std::string address;
    std::unique_ptr<Listener> listener;
    Heard heard;
    std::unique_ptr<Links> links;  // dies first
};

// Three nodes with real sockets on loopback; ports are the kernel's choice.
struct TestCluster {
    SkippingClock clock;
    TestNode n1{"n1", {}, {}, {}, {}, {}}, n2{"n2", {}, {}, {}, {}, {}}, n3{"n3", {}, {}, {}, {}, {}};
    Members members;
    LinksOptions options;             // of all; hello and members come from here
    std::atomic<bool> echoes = true;  // calls are answered with their own bytes

    TestCluster() {
        std::string list;
        for (TestNode* node : {&n1, &n2, &n3}) {
            Result<Listener> listener = Listener::open("127.0.0.1:" + std::to_string(node->port.number()));
            REQUIRE(listener);
            node->listener = std::make_unique<Listener>(std::move(listener).value());
            node->address = node->listener->address();
            list += node->name + '@' + node->address + ',';
        }
        members = Members::parse(list).value();
        options.secret = "a secret of all three";
        options.silence_ms = long_ms;
    }

    void start(TestNode& node, std::function<void(LinksOptions&)> change = nullptr) {
        LinksOptions own = options;
        own.hello = hello_of(node.name, members);
        if (change) change(own);
        Heard& heard = node.heard;
        LinkEvents events;
        events.connected = [&heard](const Link& link, const Hello& hello) {
            heard.note([&](Told& told) {
                told.links[link.peer] = link;
                told.story.push_back('+' + hello.node);
            });
        };
        events.changed = [&heard](const Link&, const Hello& hello) {
            heard.note([&](Told& told) { told.story.push_back('~' + hello.node); });
        };
        events.disconnected = [&heard](const Link& link, const std::string& why) {
            heard.note([&](Told& told) {
                told.links.erase(link.peer);
                told.story.push_back('-' + link.peer);
                told.reasons.push_back(why);
            });
        };
        events.received = [&heard](const Link& link, Message message) {
            heard.note([&](Told& told) { told.messages.emplace_back(link, std::move(message)); });
        };
        events.called = [this, &node](IncomingCall call) {
            if (echoes) {
                std::string bytes = call.request.bytes;
                node.links->answer(call, std::move(bytes));
            }
            node.heard.note([&](Told& told) { told.calls.push_back(std::move(call)); });
        };
        if (node.listener == nullptr) {
            Result<Listener> again = Listener::open(node.address);
            REQUIRE(again);
            node.listener = std::make_unique<Listener>(std::move(again).value());
        }
        Result<std::unique_ptr<Links>> links = Links::open(own, std::move(*node.listener), events, clock);
        node.listener.reset();
        REQUIRE(links);
        node.links = std::move(links).value();
        node.links->start();
    }
    void start_all() {
        for (TestNode* node : {&n1, &n2, &n3})
            start(*node);
        for (TestNode* node : {&n1, &n2, &n3})
            REQUIRE(node->heard.wait([&](const Told& now) { return now.links.size() == 2; }));
    }
    Link link(TestNode& from, const TestNode& to) {
        Link found;
        REQUIRE(from.heard.wait([&](const Told& now) {
            const auto at = now.links.find(to.name);
            if (at != now.links.end()) found = at->second;
            return at != now.links.end();
        }));
        return found;
    }
};

PeerStatus status_of(const TestNode& node, std::string_view peer) {
    const std::vector<PeerStatus> all = node.links->status();
    const auto found = std::ranges::find(all, peer, &PeerStatus::name);
    REQUIRE(found != all.end());
    return *found;
}

// A node whose socket a test drives by hand, from the handshake on.
class HandNode {
  public:
    HandNode(const TestCluster& cluster, const TestNode& as, const TestNode& to)
        : own_(std::make_shared<const Hello>(hello_of(as.name, cluster.members))) {
        os::SocketAddress address;
        REQUIRE(os::parse_literal(os::parse_host_port(to.address).value(), address));
        Result<std::unique_ptr<Connection>> dialed = Connection::dial(
            address,
            {own_, to.name, cluster.options.secret, long_ms, tls::Context::shared_secret(cluster.options.secret)});
        REQUIRE(dialed);
        connection_ = std::move(dialed).value();
        wait(POLLOUT);
        REQUIRE(connection_->finish_connect());
        for (bool is_over = false; !is_over;) {
            REQUIRE(connection_->flush());
            wait(POLLIN);
            REQUIRE(connection_->receive());
            const Result<bool> greeted = connection_->greet();
            REQUIRE(greeted);
            is_over = greeted.value();
        }
        REQUIRE(connection_->flush());
    }
    void send(Frame frame) {
        connection_->writer().add(std::move(frame));
        REQUIRE(connection_->flush());
    }
    // Until the other side closes.
    void read_to_end() {
        for (;;) {
            wait(POLLIN);
            if (!connection_->receive()) return;
            for (;;) {
                const auto frame = connection_->next();
                REQUIRE(frame);
                if (!frame.value()) break;
            }
        }
    }

  private:
    void wait(short events) {
        pollfd waits{connection_->socket(), events, 0};
        REQUIRE(::poll(&waits, 1, 60'000) == 1);
    }
    std::shared_ptr<const Hello> own_;
    std::unique_ptr<Connection> connection_;
};

TEST_CASE("three nodes find each other, and say what they are") {
    TestCluster t;
    t.start_all();
    for (TestNode* node : {&t.n1, &t.n2, &t.n3}) {
        for (const PeerStatus& peer : node->links->status()) {
            CHECK(peer.is_connected);
            CHECK(peer.address == t.members.find(peer.name)->address.text());
            CHECK(peer.last_error.empty());
            CHECK(peer.last_contact_ms >= 0);
            REQUIRE(peer.hello != nullptr);
            CHECK(*peer.hello == hello_of(peer.name, t.members));
        }
    }
    CHECK(t.link(t.n1, t.n2).session != t.link(t.n1, t.n3).session);
}

TEST_CASE("messages arrive in order, whole and from whom they are, both ways") {
    TestCluster t;
    t.start_all();
    constexpr std::size_t count = 3'000;
    const Link to_n2 = t.link(t.n1, t.n2), to_n1 = t.link(t.n2, t.n1);
    for (std::size_t i = 0; i < count; ++i) {
        const std::size_t bytes = i % 500 == 0 ? 200'000 : i % 100;
        REQUIRE(t.n1.links->send(to_n2, {1, ShardId(2), std::to_string(i) + ' ' + std::string(bytes, 'x')}));
        REQUIRE(t.n2.links->send(to_n1, {2, ShardId(3), std::to_string(i) + ' '}));
    }
    for (TestNode* node : {&t.n1, &t.n2}) {
        REQUIRE(node->heard.wait([&](const Told& now) { return now.messages.size() == count; }));
        const Told told = node->heard.copy();
        for (std::size_t i = 0; i < count; ++i) {
            const auto& [link, message] = told.messages[i];
            REQUIRE(message.bytes.starts_with(std::to_string(i) + ' '));
            REQUIRE(link.peer == (node == &t.n1 ? "n2" : "n1"));
            REQUIRE(message.kind == (node == &t.n1 ? 2 : 1));
            REQUIRE(message.shard == ShardId(node == &t.n1 ? 3 : 2));
        }
    }
    CHECK(t.n3.heard->messages.empty());
}

TEST_CASE("the largest entry passes, though it exceeds the bound of the queue", "[large]") {
    TestCluster t;
    t.start_all();
    const std::string large(link_bytes_max, 'e');
    REQUIRE(t.n1.links->send(t.link(t.n1, t.n3), {1, ShardId(), large}));
    REQUIRE(t.n3.heard.wait([&](const Told& now) { return !now.messages.empty(); }));
    CHECK(t.n3.heard->messages.front().second.bytes == large);
}

TEST_CASE("a call brings the answer, or the error, that the other node gave") {
    TestCluster t;
    t.start_all();
    REQUIRE(t.n3.links->call("n1", {5, ShardId(1), "question"}, long_ms, t.n3.heard.answer()));
    REQUIRE(t.n3.heard.wait([&](const Told& now) { return now.answers.size() == 1; }));
    CHECK(t.n3.heard->answers[0].value() == "question");
    CHECK(t.n1.heard->calls.at(0).request.kind == 5);
    CHECK(t.n1.heard->calls.at(0).link.peer == "n3");

    t.echoes = false;
    REQUIRE(t.n3.links->call("n2", {6, ShardId(), ""}, long_ms, t.n3.heard.answer()));
    REQUIRE(t.n2.heard.wait([&](const Told& now) { return now.calls.size() == 1; }));
    t.n2.links->answer(t.n2.heard->calls[0], Error{Errc::not_leader, "n1 leads"});
    REQUIRE(t.n3.heard.wait([&](const Told& now) { return now.answers.size() == 2; }));
    CHECK(t.n3.heard->answers[1].error().code == Errc::not_leader);
    CHECK(t.n3.heard->answers[1].error().detail == "n1 leads");

    CHECK(t.n3.links->call("n4", {}, 1, nullptr).error().code == Errc::not_found);
    CHECK(t.n3.links->call("n3", {}, 1, nullptr).error().code == Errc::not_found);
    CHECK(t.n3.links->call("n1", {0, ShardId(), std::string(link_bytes_max + 1, 'x')}, 1, nullptr).error().code ==
          Errc::too_large);
}

TEST_CASE("a call always ends, and says whether the other node may have got it") {
    TestCluster t;
    t.echoes = false;
    t.start(t.n1);
    REQUIRE(t.n1.links->call("n2", {}, long_ms, t.n1.heard.answer()));
    REQUIRE(t.n1.heard.wait([&](const Told& now) { return now.answers.size() == 1; }));
    CHECK(t.n1.heard->answers[0].error().code == Errc::overloaded);
    CHECK(t.n1.heard->answers[0].error().detail.starts_with("n2 is not connected: "));

    t.start(t.n2);
    t.link(t.n1, t.n2);
    REQUIRE(t.n1.links->call("n2", {}, 1, t.n1.heard.answer()));  // nobody answers it
    REQUIRE(t.n1.heard.wait([&](const Told& now) { return now.answers.size() == 2; }));
    CHECK(t.n1.heard->answers[1].error().code == Errc::timed_out);

    REQUIRE(t.n1.links->call("n2", {1, ShardId(), ""}, long_ms, t.n1.heard.answer()));
    REQUIRE(t.n2.heard.wait([&](const Told& now) { return !now.calls.empty() && now.calls.back().request.kind == 1; }));
    t.n2.links.reset();
    REQUIRE(t.n1.heard.wait([&](const Told& now) { return now.answers.size() == 3; }));
    CHECK(t.n1.heard->answers[2].error().code == Errc::timed_out);

    REQUIRE(t.n1.links->call("n3", {}, long_ms, t.n1.heard.answer()));
    t.n1.links.reset();  // what is open when the links end has ended, too
    CHECK(t.n1.heard->answers.size() == 4);
}

TEST_CASE("calls without an answer have a bound, and its end is told at once") {
    TestCluster t;
    t.echoes = false;
    t.options.call_bytes_max = 100'000;
    t.start_all();
    const Message request{0, ShardId(), std::string(60'000, 'x')};
    REQUIRE(t.n1.links->call("n2", request, long_ms, t.n1.heard.answer()));
    CHECK(t.n1.links->call("n2", request, long_ms, nullptr).error().code == Errc::overloaded);
    CHECK(t.n1.links->call("n3", request, long_ms, t.n1.heard.answer()));  // each peer has its own
    REQUIRE(t.n2.heard.wait([&](const Told& now) { return now.calls.size() == 1; }));
    t.n2.links->answer(t.n2.heard->calls[0], std::string("done"));
    REQUIRE(t.n1.heard.wait([&](const Told& now) { return now.answers.size() == 1; }));
    CHECK(t.n1.links->call("n2", request, long_ms, t.n1.heard.answer()));
}

TEST_CASE("a node that comes up is connected without waiting for anybody's next attempt") {
    TestCluster t;
    t.options.retry_ms_min = t.options.retry_ms_max = an_hour_ms;
    // n2 dials n3 and is dialed by n1. The others have tried in vain: their ports listened to nobody.
    t.n2.listener.reset();
    for (TestNode* node : {&t.n1, &t.n3}) {
        t.start(*node);
        REQUIRE(node->links->call("n2", {}, long_ms, node->heard.answer()));
    }
    for (const TestNode* node : {&t.n1, &t.n3}) {
        while (status_of(*node, "n2").last_error.find("refused") == std::string::npos)
            std::this_thread::yield();
        CHECK(status_of(*node, "n2").last_error == t.n2.address + ", connection refused");
    }
    t.start(t.n2);
    for (TestNode* node : {&t.n1, &t.n3})
        t.link(*node, t.n2);
}

TEST_CASE("nothing of an old connection arrives after a new one has begun") {
    TestCluster t;
    t.options.retry_ms_max = t.options.retry_ms_min;
    t.start(t.n1);
    t.start(t.n2);
    std::uint64_t sent = 0;
    for (int round = 0; round < 30; ++round) {
        const Link old = t.link(t.n1, t.n2);
        for (int i = 0; i < 200; ++i)
            t.n1.links->send(old, {0, ShardId(), std::to_string(++sent) + ' ' + std::string(5'000, 'x')});
        {
            const HandNode other(t, t.n1, t.n2);  // n2 takes it for n1 and drops the link to it
            REQUIRE(t.n1.heard.wait([&](const Told& now) {
                const auto link = now.links.find("n2");
                return link == now.links.end() || link->second.session != old.session;
            }));
        }
        CHECK_FALSE(t.n1.links->send(old, {0, ShardId(), "0 late"}));
    }
    REQUIRE(t.n1.links->send(t.link(t.n1, t.n2), {0, ShardId(), std::to_string(++sent) + " last"}));
    REQUIRE(t.n2.heard.wait(
        [&](const Told& now) { return !now.messages.empty() && now.messages.back().second.bytes.ends_with("last"); }));
    std::uint64_t last = 0, session = 0;
    const Told told = t.n2.heard.copy();
    for (const auto& [link, message] : told.messages) {
        const std::uint64_t number = std::stoull(message.bytes);
        REQUIRE(number > last);
        REQUIRE(link.session >= session);
        last = number;
        session = link.session;
    }
    CHECK(std::ranges::count(told.story, "+n1") >= 30);
    // A link ends before the next one begins.
    for (std::size_t i = 0; i < told.story.size(); ++i)
        CHECK(told.story[i] == (i % 2 == 0 ? "+n1" : "-n1"));
}

TEST_CASE("a peer that says nothing is given up") {
    TestCluster t;
    t.start(t.n2);
    HandNode silent(t, t.n1, t.n2);
    t.link(t.n2, t.n1);
    t.clock.skipped_ms = long_ms;  // a short silence_ms would also limit the handshake
    REQUIRE(t.n2.heard.wait([&](const Told& now) { return now.story.size() == 2; }));
    CHECK(t.n2.heard->story == std::vector<std::string>{"+n1", "-n1"});
    CHECK(t.n2.heard->reasons.front().find("silent for 60000 ms") != std::string::npos);
    silent.read_to_end();
}

TEST_CASE("signs of life keep a link without messages, and carry the other node's clock") {
    TestCluster t;
    t.options.keepalive_ms = 10;
    t.options.silence_ms = 5'000;
    struct LateClock final : os::RealClock {
        std::int64_t wall_ms() override { return os::RealClock::wall_ms() + an_hour_ms; }
    } late;
    t.start(t.n1);
    LinksOptions own = t.options;
    own.hello = hello_of("n2", t.members);
    Result<std::unique_ptr<Links>> links = Links::open(own, std::move(*t.n2.listener), {}, late);
    REQUIRE(links);
    links.value()->start();
    while (status_of(t.n1, "n2").clock_ahead_ms < an_hour_ms / 2)
        std::this_thread::yield();
    CHECK(status_of(t.n1, "n2").clock_ahead_ms < 2 * an_hour_ms);
}

TEST_CASE("messages beyond the bound are dropped while a peer takes nothing") {
    TestCluster t;
    t.options.message_bytes_max = 1 << 20;
    t.start(t.n2);
    const HandNode deaf(t, t.n1, t.n2);
    const Link link = t.link(t.n2, t.n1);
    std::size_t taken = 0;
    // The queue can be full before the socket is. Until both are, a request is sent and times out.
    Errc told = Errc::timed_out;
    for (std::size_t asked = 0; told == Errc::timed_out; ++asked) {
        REQUIRE(asked < 10'000);
        while (t.n2.links->send(link, {0, ShardId(), std::string(100'000, 'x')}))
            REQUIRE(++taken < 10'000);  // a gigabyte: no kernel holds that much for us
        REQUIRE(t.n2.links->call("n1", {0, ShardId(), "behind all that"}, 1, t.n2.heard.answer()));
        REQUIRE(t.n2.heard.wait([&](const Told& now) { return now.answers.size() > asked; }));
        told = t.n2.heard->answers[asked].error().code;
    }
    CHECK(taken >= 10);
    CHECK(told == Errc::overloaded);  // it was not sent
}

TEST_CASE("nodes that cannot work together are not connected, and both know why") {
    const auto is_refused = [](std::function<void(LinksOptions&)> change, std::string_view at_n1,
                               std::string_view at_n2, bool knows_hello) {
        TestCluster t;
        t.start(t.n1);
        t.start(t.n2, std::move(change));
        const auto told = [&](const TestNode& node, std::string_view peer, std::string_view why) {
            while (!status_of(node, peer).is_refused)
                std::this_thread::yield();
            const PeerStatus status = status_of(node, peer);
            INFO(status.last_error);
            CHECK(status.last_error.find(why) != std::string::npos);
            CHECK((status.hello != nullptr) == knows_hello);
        };
        told(t.n1, "n2", at_n1);
        told(t.n2, "n1", at_n2);
        CHECK(t.n1.heard->story.empty());
        CHECK(t.n2.heard->story.empty());
    };
    is_refused([](LinksOptions& options) { options.secret = "another"; }, "have different secrets",
               "have different secrets", false);
    is_refused([](LinksOptions& options) { options.hello.dedup_memory_bytes = 64 << 20; },
               "limits.dedup_memory is 64 MiB on n2 and 128 MiB here",
               "limits.dedup_memory is 128 MiB on n1 and 64 MiB here", true);
}

TEST_CASE("links without a secret carry frames in both directions") {
    TestCluster t;
    t.options.secret.clear();
    t.start_all();
    const std::string bytes(300'000, 'x');
    REQUIRE(t.n1.links->call("n2", {1, ShardId(), bytes}, long_ms, t.n1.heard.answer()));
    REQUIRE(t.n1.heard.wait([](const Told& now) { return !now.answers.empty(); }));
    CHECK(t.n1.heard->answers[0].value() == bytes);
}

TEST_CASE("a node with a secret begins with TLS, and tells why it refuses one without") {
    TestCluster t;
    t.start(t.n1);
    const int listener = t.n3.listener->release();
    pollfd waits{listener, POLLIN, 0};
    REQUIRE(::poll(&waits, 1, 60'000) == 1);
    const int socket = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    char first = 0;
    CHECK(::recv(socket, &first, 1, 0) == 1);
    CHECK(tls::begins_handshake({&first, 1}));
    ::close(socket);
    ::close(listener);

    t.start(t.n2, [](LinksOptions& options) { options.secret.clear(); });
    while (status_of(t.n1, "n2").last_error.find("have different secrets") == std::string::npos)
        std::this_thread::yield();
    CHECK(t.n1.heard->story.empty());
}

TEST_CASE("a node that says something new of itself is heard at once") {
    TestCluster t;
    t.start_all();
    Hello founded = hello_of("n1", t.members);
    founded.cluster_id = random_id('c');
    founded.membership = {{1, "n1", founded.directory_id}};
    t.n1.links->set_hello(founded);
    for (TestNode* node : {&t.n2, &t.n3}) {
        REQUIRE(node->heard.wait([&](const Told& now) { return now.story.back() == "~n1"; }));
        CHECK(*status_of(*node, "n1").hello == founded);
    }
    Hello other = hello_of("n2", t.members);
    other.cluster_id = random_id('d');
    t.n2.links->set_hello(other);
    REQUIRE(t.n1.heard.wait([&](const Told& now) { return now.story.back() == "-n2"; }));
    CHECK(t.n1.heard->reasons.back().starts_with("n2 belongs to another cluster"));
}

TEST_CASE("strangers neither learn nor disturb anything") {
    TestCluster t;
    t.start(t.n1);
    os::SocketAddress address;
    REQUIRE(os::parse_literal(os::parse_host_port(t.n1.address).value(), address));
    std::vector<int> strangers;
    for (int i = 0; i < 40; ++i) {  // more than are listened to at once
        strangers.push_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
        REQUIRE(::connect(strangers.back(), address.get(), address.size) == 0);
        if (i % 2 == 0) REQUIRE(::send(strangers.back(), "GET / HTTP/1.1\r\n\r\n", 18, MSG_NOSIGNAL) == 18);
    }
    t.start(t.n2);
    t.link(t.n1, t.n2);
    for (const int stranger : strangers) {
        std::string heard;
        char byte = 0;
        while (heard.size() < 100 && ::recv(stranger, &byte, 1, MSG_DONTWAIT) == 1)
            heard += byte;
        CHECK(heard.size() <= 7);  // a TLS alert
        ::close(stranger);
    }
}

TEST_CASE("a port that cannot be listened on is told with what to do") {
    const Result<Listener> first = Listener::open("127.0.0.1:0");
    REQUIRE(first);
    const Result<Listener> second = Listener::open(first.value().address());
    REQUIRE_FALSE(second);
    CHECK(second.error().code == Errc::io);
    CHECK(second.error().detail.find("choose another with --peer") != std::string::npos);
    CHECK(Listener::open("nowhere").error().code == Errc::invalid_argument);
}

TEST_CASE("links are not started without a secret where others can reach them, nor outside of the list") {
    os::RealClock clock;
    const auto fails = [&clock](const char* name, const char* list, std::string_view why) {
        LinksOptions options;
        options.hello = hello_of(name, Members::parse(list).value());
        Result<Listener> listener = Listener::open("127.0.0.1:0");
        REQUIRE(listener);
        const auto links = Links::open(options, std::move(listener).value(), {}, clock);
        REQUIRE_FALSE(links);
        CHECK(links.error().code == Errc::invalid_argument);
        CHECK(links.error().detail.find(why) != std::string::npos);
    };
    fails("n4", "n1@127.0.0.1:1,n2@127.0.0.1:2,n3@127.0.0.1:3", "this node is called n4");
    fails("n1", "n1@127.0.0.1:1,n2@10.0.0.2:2,n3@127.0.0.1:3", "set cluster.secret_file");
}

}  // namespace
}  // namespace weir::cluster
