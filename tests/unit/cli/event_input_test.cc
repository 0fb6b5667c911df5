#include "cli/produce/event_input.h"

#include "record/compress.h"
#include "support/packed.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdio>
#include <thread>
#include <unistd.h>
#include <vector>

namespace weir::cli {
namespace {

using ::weir::test::gzipped;

// Through a pipe, whose writer is a thread: the bytes may be more than it holds.
struct Fed {
    explicit Fed(std::string bytes, const InputOptions& options = {}) {
        int fds[2];
        REQUIRE(pipe(fds) == 0);
        input = std::make_unique<EventInput>(EventInput::of_descriptor(fds[0], "test", options));
        writer = std::thread([fd = fds[1], bytes = std::move(bytes)] {
            for (std::size_t at = 0; at < bytes.size();) {
                const ssize_t n = write(fd, bytes.data() + at, bytes.size() - at);
                if (n <= 0) break;
                at += static_cast<std::size_t>(n);
            }
            close(fd);
        });
    }
    ~Fed() { writer.join(); }
    std::unique_ptr<EventInput> input;
    std::thread writer;
};

std::optional<LineBatch> taken(EventInput& input, std::int64_t events_max, std::size_t bytes_max, bool take_less) {
    auto batch = input.take(events_max, bytes_max, take_less);
    REQUIRE(batch);
    return std::move(batch).value();
}

std::vector<LineBatch> all_batches(const std::string& bytes, std::int64_t lines_max, std::size_t bytes_max, bool& ok) {
    Fed fed(bytes);
    std::vector<LineBatch> batches;
    ok = true;
    for (;;) {
        while (auto batch = taken(*fed.input, lines_max, bytes_max, false))
            batches.push_back(*batch);
        if (fed.input->is_at_end()) break;
        if (const Status read = fed.input->read_some(); !read) {
            ok = false;
            while (auto batch = taken(*fed.input, lines_max, bytes_max, true))
                batches.push_back(*batch);
            break;
        }
    }
    // Lets the writer end.
    char rest[4096];
    while (read(fed.input->fd(), rest, sizeof rest) > 0) {
    }
    return batches;
}

TEST_CASE("lines are cut into batches by number, and blank ones are no events") {
    bool ok = false;
    const auto batches = all_batches("a\n\r\nb\nc\n  \nd\ne", 2, 1000, ok);
    REQUIRE(batches.size() == 3);
    CHECK(batches[0].body == "a\nb\n");
    CHECK(batches[0].lines == std::vector<std::int64_t>{1, 3});
    CHECK(batches[1].lines == std::vector<std::int64_t>{4, 6});
    CHECK(batches[2].body == "e\n");
    for (const std::string nothing : {"", "\n\n"}) {
        CHECK(all_batches(nothing, 10, 10, ok).empty());
        CHECK(ok);
    }
}

TEST_CASE("gzip is told by its first bytes; members may follow one another") {
    std::string text;
    for (int i = 0; i < 50'000; ++i)
        text += "{\"line\":" + std::to_string(i) + "}\n";
    for (const std::string& bytes : {gzipped(text), gzipped(text.substr(0, 1000)) + gzipped(text.substr(1000)),
                                     gzipped(text) + std::string(512, '\0'), text}) {
        bool ok = false;
        std::string joined;
        std::int64_t events = 0;
        for (const LineBatch& batch : all_batches(bytes, 1000, 1 << 20, ok)) {
            joined += batch.body;
            events += static_cast<std::int64_t>(batch.lines.size());
        }
        CHECK(ok);
        CHECK(events == 50'000);
        CHECK(joined == text);
    }
    bool ok = false;
    CHECK(all_batches(gzipped(""), 10, 10, ok).empty());
    CHECK(ok);
}

TEST_CASE("broken gzip is an error, and what came before it is there") {
    std::string text;
    for (int i = 0; i < 50'000; ++i)
        text += "{\"line\":" + std::to_string(i * 7919 % 10'007) + "}\n";
    const std::string whole = gzipped(text);
    bool ok = true;
    const auto batches = all_batches(whole.substr(0, whole.size() / 2), 1000, 1 << 20, ok);
    CHECK_FALSE(ok);
    CHECK(batches.size() > 5);
    all_batches(whole.substr(0, whole.size() - 1), 1000, 1 << 20, ok);
    CHECK_FALSE(ok);
    all_batches(std::string("\x1f\x8b") + "not gzip at all", 1000, 1 << 20, ok);
    CHECK_FALSE(ok);
    all_batches(whole + "tail", 1000, 1 << 20, ok);
    CHECK_FALSE(ok);
}

TEST_CASE("a quiet pipe gives what it has when asked for less") {
    int fds[2];
    REQUIRE(pipe(fds) == 0);
    EventInput input = EventInput::of_descriptor(fds[0], "test");
    REQUIRE(write(fds[1], "a\nb\nhalf", 8) == 8);
    REQUIRE(input.read_some());
    CHECK_FALSE(taken(input, 10, 1000, false));
    const auto batch = taken(input, 10, 1000, true);
    REQUIRE(batch);
    CHECK(batch->body == "a\nb\n");
    CHECK_FALSE(taken(input, 10, 1000, true));
    close(fds[1]);
    REQUIRE(input.read_some());
    CHECK(input.is_at_end());
    const auto last = taken(input, 10, 1000, false);
    REQUIRE(last);
    CHECK(last->body == "half\n");
    CHECK(last->lines == std::vector<std::int64_t>{3});
}

TEST_CASE("zstd is told by its first bytes, too; frames may follow one another") {
    const auto packed = [](std::string_view in) {
        std::string out;
        REQUIRE(record::deflate(record::Codec::zstd, in, out));
        return out;
    };
    std::string text;
    for (int i = 0; i < 100'000; ++i)
        text += "{\"n\":" + std::to_string(i) + "}\n";
    const auto unpacked = [](const std::string& bytes, bool& ok) {
        std::string all;
        for (const LineBatch& batch : all_batches(bytes, 1000, 1 << 20, ok))
            all += batch.body;
        return all;
    };
    bool ok = false;
    const std::string whole = packed(text);
    for (const std::string& bytes : {whole, packed(text.substr(0, 1000)) + packed(text.substr(1000))}) {
        CHECK((unpacked(bytes, ok) == text));
        CHECK(ok);
    }
    CHECK(unpacked("(", ok) == "(\n");  // the mark's first byte, and no more
    CHECK(ok);
    for (const std::string& broken : {whole.substr(0, whole.size() / 2), whole + "x", whole.substr(0, 5)}) {
        CHECK(text.starts_with(unpacked(broken, ok)));
        CHECK_FALSE(ok);
    }
}

TEST_CASE("what no request may hold is left out and counted, and the lines behind it are sent") {
    const auto read_all = [](const std::string& text, EventFormat format) {
        Fed fed(text, {.format = format});
        std::string body;
        while (true) {
            while (auto batch = taken(*fed.input, 10, 1 << 20, false))
                body += batch->body;
            if (fed.input->is_at_end()) break;
            REQUIRE(fed.input->read_some());
        }
        const auto left_out = fed.input->left_out();
        REQUIRE(left_out.contains("too_large"));
        CHECK(left_out.at("too_large").count == 1);
        CHECK(left_out.at("too_large").first_line == 2);
        return body;
    };
    CHECK(read_all("a\n" + std::string(EventLines::event_bytes_max + 1'000'000, 'x') + "\nb\n", EventFormat::ndjson) ==
          "a\nb\n");
    const std::string wide(11'000'000, '\x01');  // as JSON six bytes each
    CHECK(read_all("one\n" + wide + "\ntwo", EventFormat::raw) == "{\"message\":\"one\"}\n{\"message\":\"two\"}\n");
    CHECK(read_all("a\n" + wide + "\ntwo\n", EventFormat::csv) == "{\"a\":\"two\"}\n");
}

std::string file_of(const std::string& text) {
    char path[] = "/tmp/weir-input-test-XXXXXX";
    const int fd = mkstemp(path);
    REQUIRE(fd >= 0);
    REQUIRE(write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()));
    close(fd);
    return path;
}

TEST_CASE("several files are read one behind the other; a batch is of one, and lines count from its first") {
    const std::vector<std::string> paths{file_of("a\nb\nhalf"), file_of(""), file_of(gzipped("c\nd\n"))};
    auto opened = EventInput::open(paths);
    REQUIRE(opened);
    EventInput& input = opened.value();
    CHECK(input.bytes_total() == static_cast<std::int64_t>(8 + gzipped("c\nd\n").size()));
    // Read on before anything is taken: nothing of the first file goes.
    for (int i = 0; i < 5; ++i)
        REQUIRE(input.read_some());
    std::string got;
    while (true) {
        while (auto batch = taken(input, 2, 1000, false))
            got += batch->file.substr(batch->file.size() - 6) + ":" + std::to_string(batch->lines[0]) + " " +
                   batch->body + "|";
        if (input.is_at_end()) break;
        REQUIRE(input.read_some());
    }
    const auto end_of = [&](std::size_t i) { return paths[i].substr(paths[i].size() - 6); };
    CHECK(got == end_of(0) + ":1 a\nb\n|" + end_of(0) + ":3 half\n|" + end_of(2) + ":1 c\nd\n|");
    CHECK(input.bytes_read() == input.bytes_total());
    CHECK(input.bytes_made() == 9 + 4);
    for (const std::string& path : paths)
        unlink(path.c_str());
    CHECK(EventInput::open({"-", "-"}).error().code == Errc::invalid_argument);
    CHECK_FALSE(EventInput::open({"/dev/null", "/nonexistent"}));
}

TEST_CASE("rows that cannot be sent are left out and counted; how a file is read is told with its name") {
    const std::string path = file_of("a,b\n1,2\n1,2,3\n4,5\n6,7,8\n");
    auto opened = EventInput::open({path}, {.format = EventFormat::csv});
    REQUIRE(opened);
    while (!opened.value().is_at_end())
        REQUIRE(opened.value().read_some());
    const auto batch = taken(opened.value(), 100, 1000, true);
    REQUIRE(batch);
    CHECK(batch->body == "{\"a\":1,\"b\":2}\n{\"a\":4,\"b\":5}\n");
    CHECK(batch->lines == std::vector<std::int64_t>{2, 4});
    const LeftOut left = opened.value().left_out().at("bad_csv");
    CHECK(left.count == 2);
    CHECK(left.first_line == 3);
    CHECK(left.why == "3 fields, and the header has 2; not sent");
    CHECK(opened.value().take_notes() ==
          std::vector<std::string>{path + ": UTF-8, fields separated by ',', header in line 1"});
    unlink(path.c_str());
    const std::string wrong = file_of("a\n\"x\\\"y\"\n");
    auto bad = EventInput::open({wrong}, {.format = EventFormat::csv});
    Status read;
    while (read && !bad.value().is_at_end())
        read = bad.value().read_some();
    REQUIRE_FALSE(read);
    CHECK(read.error().detail.starts_with(wrong + ": line 2: a quote after a backslash"));
    unlink(wrong.c_str());
}

TEST_CASE("a file that is named as a table is JSON if it begins as JSON") {
    for (const std::string text : {"{\"a\":1}\n", "[\n  {\"a\":1}\n]", "a,b\n1,2\n", "[a],b\n1,2\n"}) {
        const std::string made = file_of(text), path = made + ".csv";
        REQUIRE(std::rename(made.c_str(), path.c_str()) == 0);
        CHECK(event_format_of({path}) == (text.ends_with("1,2\n") ? EventFormat::csv : EventFormat::ndjson));
        unlink(path.c_str());
    }
}

TEST_CASE("what a spreadsheet saves as Unicode text is read, packed or not") {
    std::string table("\xFF\xFE");
    for (const char c : std::string("id\tcity\r\nx\tBern\r\n"))
        table += {c, '\0'};
    for (const std::string& bytes : {table, gzipped(table)}) {
        const Fed fed(bytes, {.format = EventFormat::csv});
        while (!fed.input->is_at_end())
            REQUIRE(fed.input->read_some());
        CHECK(taken(*fed.input, 100, 1000, true)->body == "{\"id\":\"x\",\"city\":\"Bern\"}\n");
    }
    const Fed cut("\xFF\xFE{");
    Status read;
    while (read && !cut.input->is_at_end())
        read = cut.input->read_some();
    CHECK(read.error().detail == "test: line 1 is not UTF-16, which the byte order mark names. Correct that line");
}

TEST_CASE("a file that is not there") {
    const auto opened = EventInput::open({"/nonexistent/events.ndjson"});
    REQUIRE_FALSE(opened);
    CHECK(opened.error().code == Errc::not_found);
}

}  // namespace
}  // namespace weir::cli
