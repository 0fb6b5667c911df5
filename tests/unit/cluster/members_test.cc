#include "cluster/members.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cluster {
namespace {

TEST_CASE("a list of nodes is read in any order and written in one") {
    const auto is = [](std::string_view list, const char* want) {
        INFO(list);
        const auto members = Members::parse(list);
        REQUIRE(members);
        CHECK(members.value().text() == want);
        CHECK(Members::parse(members.value().text()).value() == members.value());
    };
    is("n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400", "n1@10.0.0.1:7400,n2@10.0.0.2:7400,n3@10.0.0.3:7400");
    is(" c@db3.example:1 ,\n b@[fd00::2]:2, a@localhost:3,", "a@localhost:3,b@[fd00::2]:2,c@db3.example:1");
    is("only@127.0.0.1:7400", "only@127.0.0.1:7400");
    const Members three = Members::parse("a@h:1,b@h:2,c@h:3").value();
    CHECK(three.find("b")->address.port == 2);
    CHECK(three.find("d") == nullptr);
}

TEST_CASE("a mistake in the list of nodes is named, with its place") {
    const auto says = [](const std::vector<std::string>& items, std::int64_t position, std::string_view why) {
        const auto members = Members::parse(items);
        REQUIRE_FALSE(members);
        CHECK(members.error().code == Errc::invalid_argument);
        CHECK(members.error().position == position);
        INFO(members.error().detail);
        CHECK(members.error().detail.find(why) != std::string::npos);
    };
    const std::string a = "n1@10.0.0.1:7400", b = "n2@10.0.0.2:7400", c = "n3@10.0.0.3:7400";
    says({a, "10.0.0.2:7400", c}, 1, "\"10.0.0.2:7400\" has no name: write NAME@HOST:PORT");
    says({a, b, "n 3@10.0.0.3:7400"}, 2, "needs a name of 1 to 64 of the letters");
    says({"@10.0.0.1:7400", b, c}, 0, "needs a name");
    says({std::string(65, 'n') + "@10.0.0.1:7400", b, c}, 0, "needs a name");
    says({a, b, "n3@10.0.0.3"}, 2, "has no port");
    says({a, b, "n3@10.0.0.3:0"}, 2, "has port 0");
    says({a, b, "n3@10.0.0.3:74000"}, 2, "needs an address such as");
    says({a, b, "n3@fd00::3:7400"}, 2, "an IPv6 address without brackets");
    says({a, b, "n3@"}, 2, "has no port");
    says({a, b, "n3@0.0.0.0:7400"}, 2, "stands for all");
    says({a, b, "n3@[::]:7400"}, 2, "stands for all");
    says({a, b, "n3@" + std::string(300, 'h') + ":1"}, 2, "longer than");
    says({a, b, "n1@10.0.0.3:7400"}, 2, "has the same name as \"n1@10.0.0.1:7400\"");
    says({a, b, "n3@10.0.0.2:7400"}, 2, "has the same address as \"n2@10.0.0.2:7400\"");
    says({a, b, "n3\x1b[2J@10.0.0.2:7400"}, 2, "\"n3?[2J@10.0.0.2:7400\"");
    says({}, -1, "lists no node");
    std::vector<std::string> many;
    for (int i = 1; i <= 17; i++)
        many.push_back("n" + std::to_string(i) + "@10.0.0.1:" + std::to_string(i));
    says(many, -1, "lists more than 16 nodes");
    CHECK(Members::parse(std::vector<std::string>{a, b, c}).value().can_found());
    CHECK(!Members::parse(std::vector<std::string>{a, b}).value().can_found());
}

TEST_CASE("lists are compared as sets, and each difference is a sentence") {
    const Members ours = Members::parse("n1@a:1,n2@b:1,n3@c:1").value();
    const auto are = [&ours](std::string_view theirs, const std::vector<std::string>& want) {
        CHECK(differences(ours, Members::parse(theirs).value(), "n2") == want);
    };
    are("n3@c:1,n1@a:1,n2@b:1", {});
    are("n1@a:1,n2@b:1,n3@c:2", {"n2 lists n3 at c:2, and this node at c:1"});
    are("n1@a:1,n2@b:1,n4@c:1", {"n2 does not list n3@c:1", "n2 lists n4@c:1, and this node does not"});
    are("n2@b:1", {"n2 does not list n1@a:1", "n2 does not list n3@c:1"});
}

}  // namespace
}  // namespace weir::cluster
