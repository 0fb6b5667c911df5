#include "cli/produce/produce.h"

#include "capture.h"
#include "fake_server.h"
#include "support/packed.h"
#include "support/reserved_port.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <fcntl.h>
#include <map>
#include <set>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

std::int64_t lines_in(const std::string& body) {
    return std::ranges::count(body, '\n');
}

test::FakeReply stored(const test::FakeRequest& request, const std::string& index = "0:1") {
    test::FakeReply reply;
    reply.body = "{\"stream\":\"s\",\"accepted\":" + std::to_string(lines_in(request.body)) +
                 ",\"duplicates\":0,\"rejected\":0,\"errors\":[],\"duplicate_of\":[],\"applied_index\":\"" + index +
                 "\"}";
    return reply;
}

test::FakeReply later(int retry_after_s, const std::string& code, const std::string& detail) {
    test::FakeReply reply;
    reply.status = 503;
    reply.headers = "Retry-After: " + std::to_string(retry_after_s) + "\r\n";
    reply.body = R"({"code":")" + code + R"(","detail":")" + detail + "\"}";
    return reply;
}

// An unlinked file with `text`, opened for reading.
EventInput input_of(const std::string& text) {
    char path[] = "/tmp/weir-produce-test-XXXXXX";
    const int fd = mkostemp(path, O_CLOEXEC);
    REQUIRE(fd >= 0);
    unlink(path);
    REQUIRE(write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()));
    lseek(fd, 0, SEEK_SET);
    return EventInput::of_descriptor(fd, "test");
}

// A refusal that comes before the end of the input was read is reported with "at least".
EventInput read_to_its_end(const std::string& text) {
    EventInput input = input_of(text);
    while (!input.is_at_end())
        REQUIRE(input.read_some());
    return input;
}

std::string lines(int count) {
    std::string text;
    for (int i = 0; i < count; ++i)
        text += "{\"n\":" + std::to_string(i) + "}\n";
    return text;
}

// Returns the Idempotency-Keys of the requests, and checks that each always comes with the same body.
std::set<std::string> keys_of_batches(const std::vector<test::FakeRequest>& requests) {
    std::map<std::string, std::string> bodies;
    std::set<std::string> keys;
    for (const test::FakeRequest& request : requests) {
        const std::size_t at = request.head.find("Idempotency-Key: ");
        REQUIRE(at != std::string::npos);
        const std::string key = request.head.substr(at, request.head.find('\r', at) - at);
        CHECK(bodies.try_emplace(key, request.body).first->second == request.body);
        keys.insert(key);
    }
    return keys;
}

struct RanProduce {
    Exit exit;
    std::string out;
    std::string err;
    std::vector<test::FakeRequest> seen;
    std::string stored;  // bodies that the handler answered 200, in order
};

ProduceOptions quick() {
    ProduceOptions options;
    options.stream = "s";
    options.batch_lines = 10;
    options.format = OutputFormat::json;
    options.retry_for_ms = 5'000;
    return options;
}

RanProduce ran_produce(EventInput input, const ProduceOptions& options, const test::FakeServer::Handler& handler) {
    std::string kept;
    RanProduce result{};
    {
        test::FakeServer server([&](const test::FakeRequest& request) {
            test::FakeReply reply = handler(request);
            if (reply.status == 200 && !reply.hang_up_before) kept += request.body;
            return reply;
        });
        test::Capture capture;
        result.exit = run_produce(capture.console, server.choice(), std::move(input), options);
        result.out = capture.out();
        result.err = capture.err();
        result.seen = server.seen();
    }
    result.stored = kept;
    return result;
}

RanProduce ran_produce(const std::string& text, const ProduceOptions& options,
                       const test::FakeServer::Handler& handler) {
    return ran_produce(input_of(text), options, handler);
}

bool says(const std::string& document, const std::string& key, std::int64_t value) {
    const std::string want = "\"" + key + "\":" + std::to_string(value);
    const std::size_t at = document.find(want);
    return at != std::string::npos && (document[at + want.size()] < '0' || document[at + want.size()] > '9');
}

TEST_CASE("everything arrives, in order, in batches") {
    const RanProduce r =
        ran_produce(lines(95), quick(), [](const test::FakeRequest& request) { return stored(request, "0:12"); });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(95));
    CHECK(r.seen.size() == 10);
    CHECK(r.seen[0].target == "/v1/streams/s/events");
    CHECK(says(r.out, "accepted", 95));
    CHECK(says(r.out, "lines", 95));
    CHECK(says(r.out, "batches", 10));
    CHECK(says(r.out, "bytes", static_cast<std::int64_t>(lines(95).size())));
    CHECK(r.out.find("\"applied_index\":\"0:12\"") != std::string::npos);
    CHECK(r.out.ends_with("}\n"));
}

TEST_CASE("a file is read no further ahead than one read and the requests on their way") {
    const std::string line = "{\"text\":\"" + std::string(1000, 'x') + "\"}\n";
    std::string text;
    while (text.size() < 2'000'000)
        text += line;
    EventInput input = input_of(text);
    std::int64_t received = 0, ahead_max = 0;
    {
        test::FakeServer server([&, fd = input.fd()](const test::FakeRequest& request) {
            received += static_cast<std::int64_t>(request.body.size());
            ahead_max = std::max<std::int64_t>(ahead_max, lseek(fd, 0, SEEK_CUR) - received);
            return stored(request);
        });
        test::Capture capture;
        CHECK(run_produce(capture.console, server.choice(), std::move(input), quick()) == Exit::ok);
    }
    CHECK(received == static_cast<std::int64_t>(text.size()));
    CHECK(ahead_max < 600'000);
}

TEST_CASE("a gzip file that is cut off is a failure, whatever arrived, and half a line is not sent") {
    // Stored, not compressed: where the text is cut is known.
    const std::string out = ::weir::test::gzipped(lines(20), 0);
    const std::size_t half_a_line = out.find("{\"n\":15}") + 3;
    for (const std::size_t kept : {half_a_line, half_a_line + 5, out.size() - 1}) {
        const RanProduce r =
            ran_produce(out.substr(0, kept), quick(), [](const test::FakeRequest& request) { return stored(request); });
        INFO(kept << r.err);
        CHECK(r.exit == Exit::failed);
        CHECK(r.stored == lines(kept == out.size() - 1 ? 20 : 15));
        CHECK(r.err.find("error: test: the gzip file is cut off\n") != std::string::npos);
    }
    // A broken input wins over rejected lines too.
    const RanProduce rejected = ran_produce(out.substr(0, half_a_line), quick(), [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.body = R"({"accepted":1,"duplicates":0,"rejected":9,"errors":[]})";
        return reply;
    });
    CHECK(rejected.exit == Exit::failed);
    CHECK(rejected.err.find("more, reasons not listed here; see: weir sql 'SELECT") != std::string::npos);
}

TEST_CASE("with a rate, requests are small enough to be one, and none is sent before its time") {
    ProduceOptions options = quick();
    options.events_per_s = 20;
    os::RealClock watch;
    const std::int64_t began_us = watch.monotonic_us();
    const RanProduce r =
        ran_produce(lines(8), options, [](const test::FakeRequest& request) { return stored(request); });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(8));
    CHECK(r.seen.size() == 4);
    // 8 events; the last two wait for nothing, and a request may make up for 100 ms.
    CHECK(watch.monotonic_us() - began_us >= 200'000);
}

TEST_CASE("a rate slower than --retry-for is no lack of progress") {
    ProduceOptions options = quick();
    options.events_per_s = 5;  // 100 ms and more between two
    options.retry_for_ms = 20;
    const RanProduce r =
        ran_produce(lines(3), options, [](const test::FakeRequest& request) { return stored(request); });
    INFO(r.err);
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(3));
}

TEST_CASE("a rate slower than --retry-for is none either once a server that had gone is back") {
    ProduceOptions options = quick();
    options.events_per_s = 0.4;
    options.retry_for_ms = 2'000;
    const RanProduce r = ran_produce(lines(1), options, [first = true](const test::FakeRequest& request) mutable {
        test::FakeReply reply = stored(request);
        reply.hang_up_before = std::exchange(first, false);
        return reply;
    });
    INFO(r.err);
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(1));
}

TEST_CASE("no events is no failure") {
    const RanProduce r = ran_produce("\n\n", quick(), [](const test::FakeRequest& request) { return stored(request); });
    CHECK(r.exit == Exit::ok);
    CHECK(r.seen.empty());
    CHECK(says(r.out, "accepted", 0));
}

TEST_CASE("blank lines are counted nowhere, and keep the numbers of the others") {
    const std::string text = "\xef\xbb\xbf\n\n{\"n\":0}\n \r\n{\"n\":1}\n\n\t\n\n";
    for (const std::int64_t batch_lines : {1, 3, 100}) {
        ProduceOptions options = quick();
        options.batch_lines = batch_lines;
        const RanProduce r = ran_produce(text, options, [](const test::FakeRequest& request) {
            test::FakeReply reply = stored(request);
            const std::size_t at = request.body.find("{\"n\":1}");
            if (at == std::string::npos) return reply;
            const auto index = std::ranges::count(request.body.substr(0, at), '\n');
            reply.body = R"({"accepted":0,"duplicates":0,"rejected":1,"errors":[{"index":)" + std::to_string(index) +
                         R"(,"code":"bad","message":"no"}]})";
            return reply;
        });
        INFO(r.err);
        CHECK(says(r.out, "lines", 2));
        CHECK(says(r.out, "bytes", 16));
        CHECK(r.err.starts_with("line 5: bad: no\n"));
        const RanProduce refused = ran_produce(text, options, [](const test::FakeRequest&) {
            test::FakeReply reply;
            reply.status = 403;
            reply.body = R"({"code":"forbidden","detail":"no"})";
            return reply;
        });
        CHECK(says(refused.out, "unsent", 2));
    }
}

TEST_CASE("rejected lines: partial, with the file's line numbers and the reasons") {
    const RanProduce r = ran_produce(lines(20), quick(), [first = true](const test::FakeRequest&) mutable {
        test::FakeReply reply;
        reply.body =
            R"({"accepted":7,"duplicates":1,"rejected":2,"errors":[{"index":3,"code":"malformed_json","message":"no }"},)"
            R"({"index":5,"code":"wrong_type","message":"bytes"}]})";
        if (!first)
            reply.body =
                R"({"accepted":7,"duplicates":0,"rejected":3,"errors":[{"index":0,"code":"wrong_type","message":"bytes"}]})";
        first = false;
        return reply;
    });
    CHECK(r.exit == Exit::partial);
    CHECK(says(r.out, "accepted", 14));
    CHECK(says(r.out, "duplicates", 1));
    CHECK(says(r.out, "rejected", 5));
    CHECK(says(r.out, "malformed_json", 1));
    CHECK(says(r.out, "wrong_type", 2));
    CHECK(says(r.out, "rejected_unlisted", 2));
    CHECK(r.err.find("line 4: malformed_json: no }") != std::string::npos);
    CHECK(r.err.find("line 11: wrong_type: bytes") != std::string::npos);
}

TEST_CASE("everything rejected is a failure") {
    const RanProduce r = ran_produce(lines(10), quick(), [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.status = 400;
        reply.body = R"({"accepted":0,"duplicates":0,"rejected":10,"errors":[]})";
        return reply;
    });
    CHECK(r.exit == Exit::failed);
    CHECK(says(r.out, "rejected", 10));
}

TEST_CASE("a JSON array is sent event by event, and a rejection names the line of its file") {
    const auto reject_second = [](const test::FakeRequest& request) {
        test::FakeReply reply;
        reply.body = R"({"accepted":)" + std::to_string(lines_in(request.body) - 1) +
                     R"(,"duplicates":0,"rejected":1,"errors":[{"index":1,"code":"wrong_type","message":"n"}]})";
        return reply;
    };
    const RanProduce r = ran_produce("[\n  {\n    \"a\": 1\n  },\n  {\"a\": 2}\n]\n", quick(), reject_second);
    CHECK(r.exit == Exit::partial);
    REQUIRE(r.seen.size() == 1);
    CHECK(r.seen[0].body == "{\"a\": 1}\n{\"a\": 2}\n");
    CHECK(r.err.find("line 5: wrong_type: n\n") != std::string::npos);
}

TEST_CASE("503: the batch and those behind it are sent again, in order") {
    ProduceOptions options = quick();
    int count = 0;
    const RanProduce r = ran_produce(lines(60), options, [&](const test::FakeRequest& request) {
        ++count;
        // The third request and all that were on their way with it.
        if (count >= 3 && count <= 6) {
            test::FakeReply busy;
            busy.status = 503;
            busy.headers = "Retry-After: 0\r\n";
            busy.body = R"({"code":"overloaded","detail":"full"})";
            return busy;
        }
        return stored(request);
    });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(60));
    CHECK(says(r.out, "accepted", 60));
    CHECK(says(r.out, "resent_batches", 4));
    CHECK(says(r.out, "out_of_order", 0));
}

TEST_CASE("503 in the middle while others behind it are stored: nothing doubles, and it is told") {
    int count = 0;
    const RanProduce r = ran_produce(lines(40), quick(), [&](const test::FakeRequest& request) {
        if (++count == 2) {
            test::FakeReply busy;
            busy.status = 503;
            busy.headers = "Retry-After: 0\r\n";
            return busy;
        }
        return stored(request);
    });
    CHECK(r.exit == Exit::ok);
    CHECK(says(r.out, "accepted", 40));
    CHECK(r.stored.size() == lines(40).size());
    // Whether others were on their way already is a matter of scheduling; what is counted is what was seen.
    CHECK((says(r.out, "out_of_order", 2) || says(r.out, "out_of_order", 1) || says(r.out, "out_of_order", 0)));
}

TEST_CASE("a cut connection: what is unanswered is sent again, with its key") {
    int count = 0;
    const RanProduce r = ran_produce(lines(60), quick(), [&](const test::FakeRequest& request) {
        test::FakeReply reply = stored(request);
        if (++count == 3) reply.hang_up_before = true;
        return reply;
    });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(60));
    CHECK(says(r.out, "accepted", 60));
    CHECK(r.seen.size() > 6);
    CHECK(keys_of_batches(r.seen).size() == 6);
}

TEST_CASE("409: a request whose first attempt still runs is sent again, and another run has other keys") {
    int count = 0;
    const RanProduce first = ran_produce(lines(20), quick(), [&](const test::FakeRequest& request) {
        if (++count > 1) return stored(request);
        test::FakeReply running = later(0, "idempotency_key_in_use", "still in progress");
        running.status = 409;
        return running;
    });
    CHECK(first.exit == Exit::ok);
    CHECK(says(first.out, "accepted", 20));
    CHECK(says(first.out, "out_of_order", 0));
    const RanProduce second =
        ran_produce(lines(20), quick(), [](const test::FakeRequest& request) { return stored(request); });
    std::set<std::string> keys = keys_of_batches(first.seen);
    keys.merge(keys_of_batches(second.seen));
    CHECK(keys.size() == 4);
}

TEST_CASE("Connection: close promises that nothing behind was looked at") {
    int count = 0;
    const RanProduce r = ran_produce(lines(60), quick(), [&](const test::FakeRequest& request) {
        test::FakeReply reply = stored(request);
        reply.hang_up_after = ++count % 2 == 0;
        return reply;
    });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(60));
}

TEST_CASE("408: what came too slowly was not stored, and is sent again") {
    int count = 0;
    const RanProduce r = ran_produce(lines(20), quick(), [&](const test::FakeRequest& request) {
        if (++count > 1) return stored(request);
        test::FakeReply slow;
        slow.status = 408;
        slow.headers = "Retry-After: 0\r\n";
        slow.body = R"({"code":"request_timeout","detail":"the body came slower than 64 KiB a second"})";
        slow.hang_up_after = true;
        return slow;
    });
    CHECK(r.exit == Exit::ok);
    CHECK(r.stored == lines(20));
    CHECK(says(r.out, "accepted", 20));
}

TEST_CASE("504: fate unknown, sent again with its key") {
    int count = 0;
    const RanProduce r = ran_produce(lines(20), quick(), [&](const test::FakeRequest& request) {
        if (++count == 1) {
            test::FakeReply unknown;
            unknown.status = 504;
            unknown.headers = "Retry-After: 0\r\n";
            unknown.body = R"({"code":"outcome_unknown","detail":"?"})";
            return unknown;
        }
        return stored(request);
    });
    CHECK(r.exit == Exit::ok);
    CHECK(says(r.out, "accepted", 20));
    CHECK(keys_of_batches(r.seen).size() == 2);
}

TEST_CASE("a proxy whose node is away: waited for once there was a good answer, and told before") {
    const auto away = [](int status) {
        test::FakeReply reply;
        reply.status = status;
        reply.headers = "Content-Type: text/html\r\nRetry-After: 0\r\n";
        reply.body = "<html><h1>Bad Gateway</h1></html>";
        reply.hang_up_after = true;
        return reply;
    };
    ProduceOptions options = quick();
    options.in_flight = 1;
    for (const int status : {502, 504}) {
        int count = 0;
        const RanProduce r = ran_produce(lines(30), options, [&](const test::FakeRequest& request) {
            ++count;
            return count == 2 || count == 3 ? away(status) : stored(request);
        });
        INFO(status << r.err);
        CHECK(r.exit == Exit::ok);
        CHECK(r.stored == lines(30));
        CHECK(keys_of_batches(r.seen).size() == 3);
    }
    const RanProduce never = ran_produce(lines(30), options, [&](const test::FakeRequest&) { return away(502); });
    const std::string why = " (502), but the server behind it does not\n";
    CHECK(never.exit == Exit::unreachable);
    CHECK(never.seen.size() == 1);
    CHECK(never.err.find(why) != std::string::npos);
    options.retry_for_ms = 300;
    const RanProduce gone =
        ran_produce(lines(30), options, [&, first = true](const test::FakeRequest& request) mutable {
            test::FakeReply reply = std::exchange(first, false) ? stored(request) : away(502);
            if (reply.status == 502) reply.headers = "Content-Type: text/html\r\n";
            return reply;
        });
    CHECK(gone.exit == Exit::unreachable);
    CHECK(gone.err.find("no progress for 300 ms: a proxy answers at ") != std::string::npos);
    CHECK(gone.err.find(why) != std::string::npos);
}

TEST_CASE("an answer in many pieces") {
    const RanProduce r = ran_produce(lines(30), quick(), [](const test::FakeRequest& request) {
        test::FakeReply reply = stored(request);
        reply.pieces = 40;
        return reply;
    });
    CHECK(r.exit == Exit::ok);
    CHECK(says(r.out, "accepted", 30));
}

TEST_CASE("a refusal that waiting does not help ends it") {
    int count = 0;
    const RanProduce r = ran_produce(read_to_its_end(lines(60)), quick(), [&](const test::FakeRequest& request) {
        if (++count == 1) return stored(request);
        test::FakeReply refused;
        refused.status = 404;
        refused.body = R"({"code":"not_found","detail":"no stream s, and new ones are not allowed"})";
        return refused;
    });
    CHECK(r.err.ends_with("error: no stream s, and new ones are not allowed\n  50 events were not stored\n"));
    CHECK(r.exit == Exit::not_found);
    CHECK(says(r.out, "accepted", 10));
    CHECK(says(r.out, "unsent", 50));
    CHECK(r.err.find("no stream s") != std::string::npos);
    const RanProduce none = ran_produce(lines(60), quick(), [](const test::FakeRequest&) {
        test::FakeReply refused;
        refused.status = 404;
        return refused;
    });
    CHECK(none.exit == Exit::failed);
    CHECK(none.err.find("answered 404 and is not weir") != std::string::npos);
}

TEST_CASE("what was on its way behind a final refusal is counted as it was answered") {
    int count = 0;
    const RanProduce r = ran_produce(read_to_its_end(lines(40)), quick(), [&](const test::FakeRequest& request) {
        test::FakeReply reply = stored(request);
        if (++count == 2) {
            reply.status = 413;
            reply.body = R"({"code":"too_large","detail":"too many columns"})";
        } else if (count == 4) {
            reply.hang_up_before = true;
        }
        return reply;
    });
    CHECK(r.exit == Exit::failed);
    CHECK(says(r.out, "accepted", 20));
    CHECK(says(r.out, "unsent", 20));
    CHECK(
        r.err.ends_with("error: too many columns\n"
                        "  10 events were not stored\n  10 events have no answer, and may be stored\n"));
}

TEST_CASE("retries end when nothing moves for --retry-for, and the server's reason is told") {
    ProduceOptions options = quick();
    options.retry_for_ms = 50;
    for (const bool closes : {false, true}) {
        const RanProduce r = ran_produce(lines(20), options, [&](const test::FakeRequest&) {
            test::FakeReply busy = later(0, "disk_full", "the disk is full");
            busy.hang_up_after = closes;
            return busy;
        });
        INFO(closes << r.err);
        CHECK(r.exit == Exit::disk);
        CHECK(says(r.out, "unsent", 20));
        CHECK(r.err == "error: no progress for 50 ms: the disk is full\n  20 events were not stored\n");
    }
}

// Stands still until the second request, which proves that the client has read a refusal. Otherwise a slow first answer
// would use up --retry-for before a progress line could show the reason.
class RefusalClock final : public os::RealClock {
  public:
    std::int64_t monotonic_us() override {
        const std::int64_t began_us = began_us_;
        return began_us < 0 ? 0 : os::RealClock::monotonic_us() - began_us;
    }
    test::FakeReply refuse(const std::string& why) {
        if (++requests_ == 2) began_us_ = os::RealClock::monotonic_us();
        return later(requests_ == 1 ? 0 : 1, "recovering", why);
    }

  private:
    int requests_ = 0;
    std::atomic<std::int64_t> began_us_{-1};
};

TEST_CASE("the progress line says what the server waits for, also when it closes after each answer") {
    RefusalClock clock;
    test::FakeServer server([&](const test::FakeRequest&) {
        test::FakeReply busy = clock.refuse("the log is read");
        busy.hang_up_after = true;
        return busy;
    });
    test::Capture capture;
    capture.console.clock = &clock;
    capture.console.err_is_terminal = true;
    ProduceOptions options = quick();
    options.retry_for_ms = 300;
    CHECK(run_produce(capture.console, server.choice(), input_of(lines(5)), options) == Exit::conflict);
    CHECK(capture.err().find("  waiting: the log is read\033[K") != std::string::npos);
}

TEST_CASE("the progress line does not wrap") {
    RefusalClock clock;
    test::FakeServer server([&](const test::FakeRequest&) { return clock.refuse(std::string(100, 'o')); });
    test::Capture capture;
    capture.console.clock = &clock;
    capture.console.err_is_terminal = true;
    ProduceOptions options = quick();
    options.retry_for_ms = 300;
    CHECK(run_produce(capture.console, server.choice(), input_of(lines(5)), options) == Exit::conflict);
    const std::string err = capture.err();
    const std::size_t waits = err.find("  waiting: ooo");
    REQUIRE(waits != std::string::npos);
    const std::size_t begin = err.rfind('\r', waits) + 1;
    CHECK(err.find("\033[K", waits) - begin == 79);
}

TEST_CASE("the progress line tells what is answered, not what was read") {
    int count = 0;
    test::FakeServer server([&](const test::FakeRequest& request) {
        return ++count == 1 ? stored(request) : later(1, "overloaded", "full");
    });
    test::Capture capture;
    capture.console.err_is_terminal = true;
    ProduceOptions options = quick();
    options.batch_lines = 5;
    options.in_flight = 1;
    options.retry_for_ms = 500;
    CHECK(run_produce(capture.console, server.choice(), input_of(lines(10)), options) == Exit::failed);
    CHECK(capture.err().find("] 50 %  5 events  ") != std::string::npos);
    CHECK(capture.err().find("100 %") == std::string::npos);
}

TEST_CASE("who gives up half way says why, whatever was stored or rejected: 7 would have a script go on") {
    ProduceOptions options = quick();
    options.retry_for_ms = 50;
    options.in_flight = 1;
    for (const std::string end : {"gone", "full"}) {
        int count = 0;
        const RanProduce r = ran_produce(lines(30), options, [&](const test::FakeRequest&) {
            test::FakeReply reply;
            if (++count == 1) {
                reply.body = R"({"accepted":9,"duplicates":0,"rejected":1,"errors":[]})";
            } else if (end == "gone") {
                reply.hang_up_before = true;
            } else {
                reply = later(0, "disk_full", "no room");
            }
            return reply;
        });
        INFO(end << r.err);
        CHECK(r.exit == (end == "gone" ? Exit::unreachable : Exit::disk));
        CHECK(says(r.out, "accepted", 9));
        CHECK(says(r.out, "rejected", 1));
        CHECK((r.err.find(" events have no answer, and may be stored") != std::string::npos) == (end == "gone"));
        if (end == "full") CHECK(r.err.find(" events were not stored") != std::string::npos);
    }
}

TEST_CASE("nobody there at the start: exit 3 at once") {
    const weir::test::ReservedPort port;
    const ServerChoice choice{{"127.0.0.1", port.number(), ""}, ""};
    test::Capture capture;
    CHECK(run_produce(capture.console, choice, input_of(lines(10)), quick()) == Exit::unreachable);
    CHECK(capture.err().find("try: weir serve") != std::string::npos);
    CHECK(says(capture.out(), "unsent", 10));
}

TEST_CASE("lines of a live pipe go out before it ends, and a stop is obeyed") {
    int fds[2];
    int stop[2];
    REQUIRE(pipe(fds) == 0);
    REQUIRE(pipe(stop) == 0);
    REQUIRE(write(fds[1], "{\"a\":1}\nhalf", 12) == 12);
    test::FakeServer server([&](const test::FakeRequest& request) {
        // The pipe is still open: the line came without its company. Now stop.
        CHECK(write(stop[1], "x", 1) == 1);
        return stored(request);
    });
    test::Capture capture;
    ProduceOptions options = quick();
    options.stop_fd = stop[0];
    CHECK(run_produce(capture.console, server.choice(), EventInput::of_descriptor(fds[0], "pipe"), options) ==
          Exit::interrupted);
    CHECK(says(capture.out(), "accepted", 1));
    CHECK(capture.err().ends_with("\ninterrupted\n"));
    for (const int fd : {fds[1], stop[0], stop[1]})
        close(fd);
}

TEST_CASE("a terminal sees progress, a file does not") {
    test::FakeServer server([](const test::FakeRequest& request) { return stored(request); });
    test::Capture capture;
    ProduceOptions options = quick();
    options.format = OutputFormat::table;
    CHECK(run_produce(capture.console, server.choice(), input_of(lines(5)), options) == Exit::ok);
    CHECK(capture.err().find('\r') == std::string::npos);
    CHECK(capture.out().empty());
    CHECK(capture.err().find("5 accepted, 0 duplicates, 0 rejected") == 0);
    options.format = OutputFormat::csv;
    test::Capture csv;
    CHECK(run_produce(csv.console, server.choice(), input_of(lines(5)), options) == Exit::ok);
    CHECK(csv.out().starts_with("accepted,duplicates,rejected,lines,"));
    CHECK(csv.out().find("\n5,0,0,5,") != std::string::npos);
}

TEST_CASE("a dry run says in every request that it is one, and so does its summary") {
    ProduceOptions options = quick();
    options.dry_run = true;
    const RanProduce r =
        ran_produce(lines(15), options, [](const test::FakeRequest& request) { return stored(request); });
    CHECK(r.exit == Exit::ok);
    REQUIRE(r.seen.size() == 2);
    for (const test::FakeRequest& request : r.seen)
        CHECK(request.target == "/v1/streams/s/events?dry_run=true");
    CHECK(r.err.starts_with("dry run, nothing was stored: 15 accepted, "));
    CHECK(r.out.find("\"dry_run\":true") != std::string::npos);
}

}  // namespace
}  // namespace weir::cli
