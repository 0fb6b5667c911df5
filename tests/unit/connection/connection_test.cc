#include "connection/connection.h"

#include "base/concat.h"
#include "base/encodings.h"
#include "connection/mqtt_address.h"
#include "connection/webhook.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::connection {
namespace {

TEST_CASE("a URL gives the kind, and an address that can be shown") {
    const auto shows = [](const char* url, Kind kind, const char* address) {
        const Connection made = test::ok(make_connection("c", url));
        CHECK(made.kind == kind);
        CHECK(made.address() == address);
    };
    shows("postgresql://weir@db.example/shop?sslpassword=x", Kind::postgresql, "postgresql://db.example/shop");
    shows("postgresql:///shop?host=/run/postgresql", Kind::postgresql, "postgresql:///shop");
    shows("https://hooks.example/T0/token?key=1", Kind::webhook, "https://hooks.example");
    shows("s3://KEY@bucket/a/b?endpoint=https://s3.example&region=eu", Kind::s3, "s3://bucket/a/b");
    shows("file:///var/export", Kind::folder, "file:///var/export");
    shows("rediss://u@[::1]:6380/2", Kind::redis, "rediss://[::1]:6380/2");
    shows("kafka://u@a:1,b:2?tls=true&mechanism=PLAIN", Kind::kafka, "kafka://a:1,b:2");
    shows("smtp://u@x@mail.example:587?from=a@x&to=b+c@x,d@x", Kind::smtp, "smtp://mail.example:587");
    shows("mqtts://u@[::1]:8884?version=3.1.1", Kind::mqtt, "mqtts://[::1]:8884");
    const Url url = test::ok(make_connection("c", "s3://a%40b@bucket?region=e%75")).parts;
    CHECK(url.user == "a@b");
    CHECK(url.option("region") == "eu");
    CHECK(url.option("endpoint").empty());
}

TEST_CASE("a wrong URL is refused without being repeated") {
    const auto refuses = [](const char* url, const char* why) {
        const Result<Connection> made = make_connection("c", url);
        REQUIRE_FALSE(made);
        CHECK(made.error().detail.find(why) != std::string::npos);
        CHECK(made.error().detail.find("hunter2") == std::string::npos);
    };
    refuses("postgresql://u:hunter2@db/shop", "secret_file");
    refuses("hunter2", "scheme");
    refuses("ftp://hunter2", "must begin with postgresql");
    refuses("https://a.example/hunter2 x", "without spaces");
    refuses("file://hunter2/x", "whole path");
    refuses("mongodb://db.example", "no database");
    refuses("mongodb://db.example/a?authMechanism=mongodb%2Daws", "MONGODB-AWS");
    refuses("redis://db.example/hunter2", "number of a database");
    refuses("s3://b?hunter2=1", "endpoint,region");
    refuses("s3://b?endpoint=s3.example", "endpoint such as");
    refuses("kafka://a?mechanism=GSSAPI", "PLAIN");
    refuses("http://", "no host");
    refuses("mqtt://h/hunter2", "no path");
    refuses("mqtt://a,b", "one host");
    refuses("mqtt://h:0", "one host");
    refuses("mqtt://h:65536", "one host");
    refuses("mqtt://h?version=3.1", "version=3.1.1");
    refuses("smtp://h?to=b@x", "sender's address");
    refuses("smtp://h?from=a@x%0D%0Ahunter2&to=b@x", "sender's address");
    refuses("smtps://h?from=a@x", "1 to 50 recipients");
    refuses("smtp://h?from=a@x&to=b@x,hunter2", "recipients");
    refuses("smtp://h?from=a@x&to=b@x%3E%0D%0ARCPT", "recipients");
    refuses("smtp://h?from=a@x&to=b@x&to=c@x", "only once");
    refuses("smtp://h?from=a@x&to=b@x&tls=no", "tls=unverified");
    refuses("smtp://h?from=a@x&to=b@x&tls=true&tls=false", "only once");
    refuses("smtp://u@h?from=a@x&to=b@x&tls=false", "both a user and tls=false");
    refuses("smtp://u@h?from=a@x&to=b@x&tls=unverified", "both a user and tls=unverified");
    refuses("smtps://h?from=a@x&to=b@x&tls=false", "unknown option");
    refuses("smtp://h/hunter2?from=a@x&to=b@x", "no path");
}

TEST_CASE("a broker has the port of its scheme, and a certificate means TLS") {
    const auto address_of = [](const char* url, const char* cert_file) {
        Connection broker = test::ok(make_connection("c", url));
        broker.cert_file = cert_file;
        broker.key_file = "/key";
        Connection in_process = test::ok(make_connection("c", url));
        in_process.set_options(broker.options());
        CHECK(in_process == broker);
        return mqtt_address(broker.parts.hosts, uses_mqtt_tls(broker)).value().text();
    };
    CHECK(address_of("mqtt://h", "") == "h:1883");
    CHECK(address_of("mqtts://[::1]/", "") == "[::1]:8883");
    CHECK(address_of("mqtt://h", "/cert") == "h:8883");
    CHECK(address_of("mqtts://h:443", "") == "h:443");
}

TEST_CASE("each option reaches a connector's process in its own field") {
    Connection sent;
    const auto check_passed = [&sent] {
        Connection received;
        received.set_options(sent.options());
        CHECK(received == sent);
    };
    check_passed();
    int count = 0;
    for (std::string* text : {&sent.ca_file, &sent.cert_file, &sent.key_file, &sent.kms_key_id, &sent.token,
                              &sent.oauth.token_url, &sent.oauth.id, &sent.oauth.secret, &sent.oauth.scope,
                              &sent.storage, &sent.storage_secret, &sent.registry, &sent.registry_secret}) {
        *text = std::to_string(++count) + ':' + '\0';
        check_passed();
    }
    for (bool* flag : {&sent.uses_environment, &sent.batches, &sent.signs_twice}) {
        *flag = !*flag;
        check_passed();
    }
    sent.outbound = Outbound{{"a.example:80"}, {{"n2", 7400}}};
    sent.credential_process = {"keys", "", "--json"};
    sent.list_every_ms = 60'000;
    sent.headers = {"A: b", "C: d"};
    sent.delivered = {404, 409};
    check_passed();
}

TEST_CASE("secrets are taken out of other programs' texts") {
    Connection hook = test::ok(make_connection("c", "https://hooks.example/T0/token?key=1"));
    hook.secret = "hid";
    CHECK(hook.without_secrets("no /T0/token?key=1 for hid, hid") == "no (hidden)?(hidden) for (hidden), (hidden)");
}

TEST_CASE("a secret is hidden in each form in which it is sent") {
    Connection house = test::ok(make_connection("c", "clickhouse://ann@db.example/shop"));
    house.secret = "s3>>>cret ???\"";
    const auto f = [&house](const std::string& form) {
        CAPTURE(form);
        CHECK(house.without_secrets("got: " + form + ", sorry") == "got: (hidden), sorry");
    };
    for (const std::string before : {"", "ann:", "bobby:", "default:", "user=ann\1auth=Bearer "}) {
        const std::string sent = to_base64(before + house.secret);
        f(sent);
        f("Basic%20" + percent_encoded(sent));
        std::string in_json;
        for (const char c : sent)
            in_json += c == '/' ? "\\/" : std::string(1, c);
        f(in_json);
        f(sent.substr(0, sent.size() - 7));
    }
    f(to_base64(concat('\0', "ann", '\0', house.secret)));
    f(to_base64("id:" + percent_encoded(house.secret)));
    f(percent_encoded(house.secret));
    const std::string harmless = "Code: 516. /var/lib/a+b 100% \\ " + to_base64("ann:another");
    CHECK(house.without_secrets(harmless) == harmless);

    Connection topics = test::ok(make_connection("c", "kafka://broker.example:9092"));
    topics.registry_secret = "ann:registry-word";
    CHECK(topics.without_secrets("Basic " + to_base64(topics.registry_secret) + " or registry-word") ==
          "Basic (hidden) or (hidden)");
}

TEST_CASE("a webhook's signature is the one that openssl computes") {
    const WebhookMessage message{"msg_1", "[1]"};
    CHECK(webhook_signature("key", message, 1'700'000'000) == "v1,MPgy3oRt/GiPNAsqYH7my3ssBS9+W01jmEssxq4jNcU=");
    CHECK(webhook_signature("whsec_a2V5", message, 1'700'000'000) == webhook_signature("key", message, 1'700'000'000));
}

TEST_CASE("a secret that is base64 signs as text, and also decoded") {
    const auto with = [](const char* secret) { return webhook_signature(secret, {"msg_1", "[1]"}, 1); };
    CHECK(with("a2V5") == with("whsec_YTJWNQ==") + ' ' + with("key"));
    CHECK(with("a-V5").find(' ') == std::string::npos);
}

TEST_CASE("a webhook's headers and template are checked, and its token is hidden") {
    Connection hook = make_connection("c", "https://hooks.example/a").value();
    const auto takes = [&hook](const std::string& header, const std::string& body) {
        hook.headers = {header};
        hook.alert_body = body;
        return check_webhook_settings(hook).has_value();
    };
    for (const char* header : {"A", ": b", "A b: c", "A: b\r\nC: d", "Host: x", "Webhook-Id: 1", "A: {{token}}"})
        CHECK_FALSE(takes(header, ""));
    for (const char* body : {"{", R"("{{nothing}}")", R"("{{token}}")", R"("{{text")", "{{", R"("\{{text}}")"})
        CHECK_FALSE(takes("A: b", body));
    hook.token_file = "/token";
    hook.token = "a\"b";
    CHECK(takes("A: {{token}}", R"({"a": {"b": {{rows}}}, "c": "\"{{ token }}"})"));
    CHECK(hook.without_secrets(R"(a"b or a\"b)") == "(hidden) or (hidden)");
    hook.delivered = {404, 409};
    hook.uses_environment = true;
    Connection passed = make_connection("c", hook.url).value();
    passed.set_options(hook.options());
    CHECK((passed.headers == hook.headers && passed.token == hook.token && passed.batches));
    CHECK((passed.delivered == hook.delivered && passed.uses_environment));
}

}  // namespace
}  // namespace weir::connection
