#include "cluster/founding.h"

#include "hellos.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <memory>

namespace weir::cluster {
namespace {

using test::hello_of;
using test::random_id;
using Act = Decision::Act;

const Members& three_nodes() {
    static const Members members = Members::parse("n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400").value();
    return members;
}

// Three nodes that all see each other, until a test says otherwise.
struct Three {
    Hello n1 = hello_of("n1", three_nodes()), n2 = hello_of("n2", three_nodes()), n3 = hello_of("n3", three_nodes());
    std::vector<std::string> down;  // by name: refuses connections, and was never heard
    std::vector<std::string> gone;  // was heard once
    Decision of(const Hello& own) const {
        std::vector<PeerStatus> peers;
        for (const Hello* hello : {&n1, &n2, &n3}) {
            if (hello->node == own.node) continue;
            const auto is_in = [hello](const std::vector<std::string>& names) {
                return std::ranges::find(names, hello->node) != names.end();
            };
            PeerStatus peer;
            peer.name = hello->node;
            peer.address = three_nodes().find(hello->node)->address.text();
            peer.is_connected = !is_in(down) && !is_in(gone);
            if (!peer.is_connected) peer.last_error = peer.address + ", connection refused";
            if (!is_in(down)) peer.hello = std::make_shared<const Hello>(*hello);
            peers.push_back(std::move(peer));
        }
        return decide_founding(own, peers);
    }
    void found_by(Hello& founder) {
        founder.cluster_id = random_id('c');
        founder.membership = {{1, founder.node, founder.directory_id}};
    }
};

void waits(const Decision& decision, std::string_view text) {
    INFO(decision.text());
    CHECK(decision.act == Act::wait);
    CHECK(decision.text() == text);
}
void refuses(const Decision& decision, std::string_view what, std::string_view to_do) {
    INFO(decision.text());
    CHECK(decision.act == Act::refuse);
    CHECK(decision.text().starts_with(what));
    CHECK(decision.text().find(to_do) != std::string::npos);
}

TEST_CASE("of three empty nodes the one with the smallest name founds, and the others join it") {
    Three t;
    CHECK(t.of(t.n1).act == Act::found);
    waits(t.of(t.n2), "n1 has not founded the cluster yet");
    waits(t.of(t.n3), "n1 has not founded the cluster yet");
    t.found_by(t.n1);
    CHECK(t.of(t.n1).act == Act::serve);
    for (const Hello* other : {&t.n2, &t.n3}) {
        CHECK(t.of(*other).act == Act::join);
        CHECK(t.of(*other).peer == "n1");
    }
}

TEST_CASE("an empty node founds nothing until every node of the list has answered") {
    Three t;
    t.down = {"n3"};
    waits(t.of(t.n1), "n3 has not answered: 10.0.0.3:7400, connection refused");
    waits(t.of(t.n2), "n3 has not answered: 10.0.0.3:7400, connection refused");
    t.down = {"n2", "n3"};
    waits(t.of(t.n1),
          "n2 has not answered: 10.0.0.2:7400, connection refused\n"
          "n3 has not answered: 10.0.0.3:7400, connection refused");
    // What it said over a link that is gone does not count: its directory may be another by now.
    t.down = {};
    t.gone = {"n3"};
    waits(t.of(t.n1), "n3 has not answered: 10.0.0.3:7400, connection refused");
}

TEST_CASE("the one node with data founds, whatever its name") {
    Three t;
    t.n3.is_empty = false;
    CHECK(t.of(t.n3).act == Act::found);
    waits(t.of(t.n1), "n3 has not founded the cluster yet");
    t.down = {"n1"};  // which might have data, too
    waits(t.of(t.n3), "n1 has not answered: 10.0.0.1:7400, connection refused");
    t.down = {};
    t.found_by(t.n3);
    CHECK(t.of(t.n1).act == Act::join);
    CHECK(t.of(t.n1).peer == "n3");
}

TEST_CASE("where several nodes have data none founds, and all name them") {
    Three t;
    t.n1.is_empty = t.n3.is_empty = false;
    for (const Hello* own : {&t.n1, &t.n2, &t.n3}) {
        const Decision decision = t.of(*own);
        CHECK(decision.act == Act::wait);
        CHECK(decision.text().starts_with("n1 and n3 have data, and a cluster can start with the data of only one"));
    }
    t.n2.is_empty = false;
    CHECK(t.of(t.n2).text().starts_with("n1, n2 and n3 have data"));
}

TEST_CASE("nodes with different lists found nothing, and each difference is told") {
    Three t;
    t.n2.members = Members::parse("n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.33:7400").value();
    waits(t.of(t.n1),
          "n2 lists n3 at 10.0.0.33:7400, and this node at 10.0.0.3:7400: start all nodes with the same list");
    CHECK(t.of(t.n2).act == Act::wait);
}

TEST_CASE("a refused node is named with the reason") {
    Three t;
    PeerStatus n2, n3;
    n2.name = "n2";
    n2.is_refused = true;
    n2.last_error = "limits.dedup_memory is 64 MiB on n2 and 128 MiB here: set the same value on all nodes";
    n2.hello = std::make_shared<const Hello>(t.n2);
    n3.name = "n3";
    n3.is_connected = true;
    n3.hello = std::make_shared<const Hello>(t.n3);
    waits(decide_founding(t.n1, {n2, n3}), n2.last_error);
}

TEST_CASE("a node whose list has no other founds at once") {
    const Hello alone = hello_of("n1", Members::parse("n1@127.0.0.1:7400").value());
    CHECK(decide_founding(alone, {}).act == Act::found);
}

TEST_CASE("a member serves without waiting for anybody") {
    Three t;
    t.found_by(t.n2);
    t.down = {"n1", "n3"};
    CHECK(t.of(t.n2).act == Act::serve);
    t.n2.membership.clear();  // it has founded and not written its log yet
    CHECK(t.of(t.n2).act == Act::serve);
}

TEST_CASE("a cluster that is down is still there: nobody founds another") {
    Three t;
    t.found_by(t.n1);
    t.gone = {"n1"};
    waits(t.of(t.n2), "n1 is in the cluster: 10.0.0.1:7400, connection refused");
    t.n3.cluster_id = t.n1.cluster_id;
    CHECK(t.of(t.n2).act == Act::join);
    CHECK(t.of(t.n2).peer == "n3");
}

TEST_CASE("a node with data of its own does not join a cluster") {
    Three t;
    t.found_by(t.n1);
    t.n2.is_empty = false;
    refuses(t.of(t.n2), "n2 has data of its own, and n1 is already in a cluster", "start it with an empty one");
}

TEST_CASE("two clusters in one list are for people to sort out") {
    Three t;
    t.found_by(t.n1);
    t.found_by(t.n3);
    t.n3.cluster_id = random_id('d');
    const Decision decision = t.of(t.n2);
    CHECK(decision.act == Act::wait);
    CHECK(decision.text().starts_with("n1 and n3 belong to different clusters"));
}

TEST_CASE("a wiped node waits for the command that lets it in again") {
    Three t;
    t.found_by(t.n1);
    t.n1.membership = {{1, "n1", random_id('1')}, {2, "n2", random_id('2')}, {3, "n3", random_id('3')}};
    t.n2.directory_id = random_id('a');
    const Decision wiped = t.of(t.n2);
    CHECK(wiped.act == Act::wait);
    CHECK(wiped.text().find("weir node replace n2") != std::string::npos);
    // The command has been run; one node has not applied its entry yet.
    t.n3.cluster_id = t.n1.cluster_id;
    t.n3.membership = t.n1.membership;
    t.n1.membership[1] = {4, "n2", random_id('a')};
    CHECK(t.of(t.n2).act == Act::join);
    t.n2.cluster_id = t.n1.cluster_id;
    CHECK(t.of(t.n2).act == Act::serve);
}

TEST_CASE("a directory that was replaced, or belongs to another node, does not serve") {
    Three t;
    t.found_by(t.n1);
    t.n1.membership = {{1, "n1", random_id('1')}, {4, "n2", random_id('a')}, {3, "n3", random_id('3')}};
    t.n2.cluster_id = t.n1.cluster_id;
    t.n2.membership = {{1, "n1", random_id('1')}, {2, "n2", random_id('2')}, {3, "n3", random_id('3')}};
    refuses(t.of(t.n2), "n2 has been replaced", "the directory that replaced it");
    t.n2.directory_id = random_id('3');
    refuses(t.of(t.n2), "this data directory belongs to n3, but the node was started as n2", "--node-id n3");
}

TEST_CASE("a directory that has forgotten its promises is refused") {
    const std::string a = random_id('a'), b = random_id('b');
    CHECK(check_promises("n2", "", "", false));
    CHECK(check_promises("n2", a, a, true));
    CHECK(check_promises("n2", a, a, false));
    CHECK(check_promises("n2", a, "", false));  // a first clustered start that ended early
    const auto refused = [](const std::string& in_identity, const std::string& in_log, bool is_in_cluster,
                            std::string_view why) {
        const Status checked = check_promises("n2", in_identity, in_log, is_in_cluster);
        REQUIRE_FALSE(checked);
        INFO(checked.error().detail);
        CHECK(checked.error().code == Errc::conflict);
        CHECK(checked.error().detail.find(why) != std::string::npos);
        CHECK(checked.error().detail.find("weir node replace n2") != std::string::npos);
    };
    refused(a, "", true, "its write-ahead log is new");
    refused("", a, true, "its weir.identity is older");
    refused("", a, false, "its weir.identity is older");
    refused(a, b, true, "come from different directories");
    refused(a, b, false, "come from different directories");
}

}  // namespace
}  // namespace weir::cluster
