#include "cli/client/node_command.h"

#include "capture.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

constexpr const char* one_node_away = R"({"leader":"n2","outlook":"If one more node fails, writes stop.",
  "elections":[{"time":"2026-01-01T00:00:09.000Z","term":3,"leader":"n2","reason":"n1 was lost"},
               {"time":"2026-01-01T00:00:00.000Z","term":2,"leader":"n1","reason":"the cluster started"}],
  "nodes":[{"name":"n1","role":"away","address":"a:1","version":"1","voter":true,"applied":9000,"lag_entries":1200,
            "lag_ms":-1,"last_contact_ms":4200,"problem":"connection refused"},
           {"name":"n2","role":"leader","address":"b:1","version":"1","voter":true,"applied":10200,"lag_entries":0,
            "lag_ms":0,"last_contact_ms":0},
           {"name":"n3","role":"follower","address":"c:1","version":"1","voter":true,"applied":10195,"lag_entries":5,
            "lag_ms":300,"last_contact_ms":20}]})";

// Nodes n1, n2, ... from "ROLE" or "ROLE!" (no voter); each has applied more than the one before.
std::string cluster_with_roles(const std::vector<std::string>& roles) {
    std::string nodes;
    for (std::size_t i = 0; i < roles.size(); ++i) {
        nodes += std::string(i == 0 ? "" : ",") + R"({"name":"n)" + std::to_string(i + 1) + R"(","role":")" +
                 roles[i].substr(0, roles[i].find('!')) + R"(","applied":)" + std::to_string(i) + R"(,"voter":)" +
                 (roles[i].ends_with('!') ? "false}" : "true}");
    }
    return R"({"nodes":[)" + nodes + "]}";
}

test::FakeServer::Handler cluster_that_answers(std::string cluster, int status = 200,
                                               std::string body = R"({"message":"Done."})") {
    return [cluster = std::move(cluster), status, body = std::move(body)](const test::FakeRequest& request) {
        test::FakeReply reply;
        reply.status = request.method == "GET" ? 200 : status;
        reply.body = request.method == "GET" ? cluster : body;
        return reply;
    };
}

TEST_CASE("node ls shows roles, lag, the last election and the outlook") {
    test::FakeServer server(cluster_that_answers(one_node_away));
    Client client(server.choice());
    test::Capture table, csv;
    CHECK(run_node_list(table.console, client, OutputFormat::table) == Exit::ok);
    CHECK(table.out() ==
          "cluster: 2 of 3 nodes up   leader n2\n"
          "If one more node fails, writes stop.\n"
          "last election: n2 at 2026-01-01T00:00:09.000Z, term 3 (n1 was lost)\n"
          "\n"
          "node  role      address  version  lag (entries)  lag (time)  last contact\n"
          "----  --------  -------  -------  -------------  ----------  ------------\n"
          "n1    away      a:1      1                1,200           ?         4.2 s\n"
          "n2    leader    b:1      1                    0       0.0 s         0.0 s\n"
          "n3    follower  c:1      1                    5       0.3 s         0.0 s\n"
          "n1: connection refused\n");
    CHECK(run_node_list(csv.console, client, OutputFormat::csv) == Exit::ok);
    CHECK(
        csv.out().starts_with("name,role,address,version,voter,applied,lag_entries,lag_ms,last_contact_ms,problem,"
                              "change,warning\n"
                              "n1,away,a:1,1,true,9000,1200,,4200,connection refused,,\n"));
}

TEST_CASE("a cluster accepts writes with a leader and a majority of its voters") {
    const auto f = [](const std::vector<std::string>& roles, Exit want) {
        INFO(cluster_with_roles(roles));
        test::FakeServer server(cluster_that_answers(cluster_with_roles(roles)));
        Client client(server.choice());
        test::Capture capture;
        CHECK(run_node_list(capture.console, client, OutputFormat::table) == want);
    };
    f({"leader"}, Exit::ok);
    f({"leader", "follower", "away"}, Exit::ok);
    f({"leader", "copying!", "away!"}, Exit::ok);
    f({"leader", "away", "away"}, Exit::conflict);
    f({"follower", "follower", "away"}, Exit::conflict);
    for (const char* body : {"", "[]", R"({"nodes":1})"})
        CHECK_FALSE(parse_cluster(body));
}

TEST_CASE("transfer-leader without a name picks the voting follower that has applied the most") {
    const auto f = [](const std::vector<std::string>& roles, const std::string& want) {
        test::FakeServer server(cluster_that_answers(cluster_with_roles(roles)));
        Client client(server.choice());
        test::Capture capture;
        CHECK(run_node_transfer_leader(capture.console, client, "") == (want.empty() ? Exit::conflict : Exit::ok));
        CHECK(server.seen().back().target == (want.empty() ? "/v1/cluster" : "/v1/cluster/nodes/" + want + "/lead"));
    };
    f({"follower", "follower", "leader"}, "n2");
    f({"leader", "follower", "away"}, "n2");
    f({"follower", "leader", "follower!"}, "n1");
    f({"leader", "copying!", "away"}, "");
    f({"leader"}, "");
}

TEST_CASE("node replace repeats what the server says, with the exit code of its status") {
    const auto f = [](int status, const char* body, Exit want, const char* says) {
        test::FakeServer server(cluster_that_answers("", status, body));
        Client client(server.choice());
        test::Capture capture;
        CHECK(run_node_replace(capture.console, client, "n/3") == want);
        CHECK(server.seen().back().target == "/v1/cluster/nodes/n%2F3/replace");
        CHECK(capture.err() == says);
    };
    f(200, R"({"message":"n3 may join."})", Exit::ok, "n3 may join.\n");
    f(404, R"({"code":"not_found","detail":"no such node"})", Exit::not_found, "error: no such node\n");
    f(409, R"({"code":"conflict","detail":"it has data"})", Exit::conflict, "error: it has data\n");
    f(503, R"({"code":"overloaded","detail":"no majority"})", Exit::conflict, "error: no majority\n");
}

}  // namespace
}  // namespace weir::cli
