#include "connect/follower.h"

#include "connect/follow/file_content.h"
#include "connect/follow/file_names.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

// "Compressed" is gzip's two bytes, the text, and a $ as its end.
Unpacked unpack_for_test(int descriptor, const std::string& /*name*/) {
    std::string text(1 << 16, '\0');
    text.resize(static_cast<std::size_t>(::read(descriptor, text.data(), text.size())));
    ::close(descriptor);
    if (!text.ends_with('$')) return [] { return Result<std::string>(Error{Errc::corrupt, "cut off"}); };
    return [rest = text.substr(2, text.size() - 3)]() mutable { return Result<std::string>(std::exchange(rest, {})); };
}

struct FollowedLog {
    explicit FollowedLog(std::string wanted = "app.log") : pattern(std::move(wanted)) { restart(); }

    void append(const std::string& name, const std::string& text) const {
        std::ofstream(dir.file(name), std::ios::app) << text;
    }
    std::string text_of(const std::string& name) const {
        std::ifstream in(dir.file(name));
        return {std::istreambuf_iterator<char>(in), {}};
    }
    void rename(const std::string& from, const std::string& to) const {
        std::filesystem::rename(dir.file(from), dir.file(to));
    }
    void remove(const std::string& name) const { std::filesystem::remove(dir.file(name)); }
    void copy(const std::string& from, const std::string& to) const { append(to, text_of(from)); }
    void pack(const std::string& from, const std::string& to) const { append(to, "\x1f\x8b" + text_of(from) + '$'); }
    void truncate() const { std::filesystem::resize_file(dir.file("app.log"), 0); }

    void restart() {
        const std::string position = follower ? follower->position() : "";
        follower.emplace(test::ok(Follower::open(
            {.is_wanted = [this](const std::string& path) { return matches_pattern(pattern, path); },
             .is_table = [](const std::string& path) { return path.ends_with(".csv"); },
             .open = [this](const std::string& path) { return Result<int>(::open(dir.file(path).c_str(), O_RDONLY)); },
             .unpack = unpack_for_test,
             .on_problem =
                 [this](const std::string& path, const std::string& why) {
                     problems += path + ": " + why + '\n';
                     return Status();
                 }},
            position)));
    }

    Status look() {
        std::vector<adapters::StoredFile> listing;
        for (const auto& entry : std::filesystem::directory_iterator(dir.path())) {
            listing.push_back(adapters::describe_file(entry.path()).value_or(adapters::StoredFile()));
            listing.back().path = entry.path().filename();
            listing.back().changed_ms = 0;  // so that the order follows from the names
        }
        return follower->look(listing, now_ms);
    }

    // All that is new, after `wait_ms`.
    std::string news(std::int64_t wait_ms = 0) {
        std::string text;
        const auto take = [&](const Appended& piece) {
            text += piece.text;
            table_head = piece.table_head;
            return Status();
        };
        for (int round = 0; round < 5; round++, now_ms += std::exchange(wait_ms, 0)) {
            test::ok(look());
            while (test::ok(follower->read(2, take))) {
            }
        }
        return text;
    }

    const test::TempDir dir;
    const std::string pattern;
    std::optional<Follower> follower;
    std::int64_t now_ms = 0;
    std::string problems, table_head;
};

TEST_CASE("follow: a line waits for its end, until its file is rotated and quiet") {
    FollowedLog log;
    log.append("app.log", "a\no2,12");
    CHECK(log.news(Follower::quiet_ms) == "a\n");
    log.restart();
    log.append("app.log", "34.50\nlast");
    CHECK(log.news() == "o2,1234.50\n");
    log.rename("app.log", "app.log.1");
    CHECK(log.news().empty());
    CHECK(log.news(Follower::quiet_ms) == "last");
}

TEST_CASE("follow: each kind of rotation gives each line once, also when all lines are equal") {
    for (const std::string kind : {"rename", "copytruncate", "compress", "copytruncate and compress"})
        for (const bool is_down : {false, true})
            for (const std::string pattern : {"app.log", "app.log*"}) {
                INFO(kind << (is_down ? ", down, " : ", ") << pattern);
                FollowedLog log(pattern);
                log.append("app.log", "x\nx\n");
                CHECK(log.news() == "x\nx\n");
                log.append("app.log", "x\nx\nx\n");
                if (kind.starts_with("copytruncate")) {
                    log.copy("app.log", "app.log.1");
                    log.truncate();
                } else {
                    log.rename("app.log", "app.log.1");
                }
                if (kind.ends_with("compress")) {
                    log.pack("app.log.1", "app.log.1.gz");
                    log.remove("app.log.1");
                }
                log.append("app.log", "x\n");
                if (is_down) log.restart();
                CHECK(log.news(Follower::quiet_ms) == "x\nx\nx\nx\n");
                log.restart();
                CHECK(log.news(Follower::quiet_ms).empty());
                CHECK(log.problems.empty());
            }
}

TEST_CASE("follow: a truncated file that has grown past its position with equal lines") {
    FollowedLog log;
    log.append("app.log", "x\n");
    CHECK(log.news() == "x\n");
    log.append("app.log", "x\nx\n");
    log.copy("app.log", "app.log.1");
    log.truncate();
    log.append("app.log", "x\nx\n");
    log.restart();
    CHECK(log.news() == "x\nx\nx\nx\n");

    log.copy("app.log", "app.log-20260131");
    log.truncate();
    log.append("app.log", "x\nx\nx\n");
    log.restart();
    CHECK(log.news(Follower::quiet_ms) == "x\nx\nx\n");
    CHECK(log.problems.starts_with("app.log-20260131: all lines are equal"));
}

TEST_CASE("follow: a short file with the same first line does not take the position of another") {
    FollowedLog log;
    log.append("app.log", "x\na\n");
    CHECK(log.news() == "x\na\n");
    log.append("app.log.2", "x\n");
    log.append("app.log.1", "x\na\nb\n");
    log.truncate();
    CHECK(log.news() == "b\nx\n");
}

TEST_CASE("follow: an empty file that is gone does not take the successor of another") {
    FollowedLog log;
    log.append("app.log", "");
    CHECK(log.news().empty());
    log.rename("app.log", "app.log.1");
    log.append("app.log", "a\n");
    CHECK(log.news() == "a\n");
    log.remove("app.log.1");
    log.pack("app.log", "app.log.1.gz");
    log.remove("app.log");
    log.restart();
    CHECK(log.news().empty());
}

TEST_CASE("follow: a copy of a file that is not truncated is never read") {
    FollowedLog log;
    log.append("app.log", "a\nb\n");
    CHECK(log.news() == "a\nb\n");
    log.copy("app.log", "app.log.1");
    CHECK(log.news(Follower::quiet_ms).empty());
    log.remove("app.log");
    CHECK(log.news(Follower::quiet_ms).empty());
}

TEST_CASE("follow: a rotation that is seen step by step") {
    FollowedLog log;
    log.append("app.log", "a\nb\n");
    CHECK(log.news() == "a\nb\n");
    log.copy("app.log", "app.log.1");
    log.append("app.log", "c\n");  // the copy lacks it
    CHECK(log.news() == "c\n");
    log.truncate();
    log.append("app.log", std::string(6, '\0') + "d\n");
    CHECK(log.news() == "d\n");
    log.append("app.log.1.gz", "\x1f\x8b" + log.text_of("app.log.1"));
    CHECK(log.news().empty());
    log.append("app.log.1.gz", "$");
    CHECK(log.news().empty());
    log.remove("app.log.1");
    CHECK(log.news(Follower::quiet_ms).empty());
    CHECK(log.problems.empty());
}

TEST_CASE("follow: files from before the start stay unread, and those of two unseen rotations are read in order") {
    FollowedLog log;
    log.append("app.log.1", "old\n");
    log.append("app.log", "a\n");
    CHECK(log.news() == "a\n");
    log.append("app.log", "b\n");
    log.pack("app.log.1", "app.log.3.gz");
    log.remove("app.log.1");
    log.pack("app.log", "app.log.2.gz");
    log.remove("app.log");
    log.append("app.log.1", "c\n");
    log.append("app.log", "d\n");
    log.append("app.log.bak", "a\n");
    log.restart();
    CHECK(log.news() == "b\nc\nd\n");
    CHECK(log.problems.empty());
}

TEST_CASE("follow: equal content does not make two files one, and a rename does not make one file two") {
    FollowedLog log("*.log");
    log.append("a.log", "x\n");
    CHECK(log.news() == "x\n");
    log.copy("a.log", "b.log");
    CHECK(log.news() == "x\n");
    log.rename("a.log", "c.log");
    log.restart();
    CHECK(log.news().empty());
    log.remove("b.log");
    log.append("b.log", "x\n");
    CHECK(log.news() == "x\n");
}

TEST_CASE("follow: a removed file is read while it is open, and is reported otherwise") {
    FollowedLog log;
    log.append("app.log", "a\n");
    CHECK(log.news() == "a\n");
    log.append("app.log", "b\n");
    log.remove("app.log");
    log.append("app.log", "c\n");
    CHECK(log.news(Follower::quiet_ms) == "b\nc\n");
    CHECK(log.problems.empty());
    log.remove("app.log");
    log.restart();
    CHECK(log.news().empty());
    CHECK(log.problems ==
          "app.log: the file was removed while nobody followed it; any lines after line 1 were not read. It may have "
          "been moved to another folder, or compressed with something other than gzip or zstd\n");
}

TEST_CASE("follow: a rotated file that is removed with unread lines is reported after a restart") {
    FollowedLog log;
    log.append("app.log", "a\n");
    test::ok(log.look());
    log.rename("app.log", "app.log.1");
    test::ok(log.look());
    log.remove("app.log.1");
    log.restart();
    CHECK(log.news().empty());
    CHECK(log.problems.starts_with("app.log.1: the file was removed"));
}

TEST_CASE("follow: a log with a number in its name is not taken for a rotated one") {
    FollowedLog log("php7.4.log");
    log.append("php7.4.log", "a\n");
    CHECK(log.news() == "a\n");
    log.copy("php7.4.log", "php7.4.log.1");
    CHECK(log.news().empty());

    FollowedLog other;
    other.append("app.8080.log", "a\n");
    CHECK(other.news().empty());
    other.append("app.8080.log", "b\n");
    CHECK(other.news().empty());
}

// limit: Connectors: a line of such a file
TEST_CASE("follow: a line that is too long is reported, and the next one is read") {
    FollowedLog log;
    log.append("app.log", "a\n" + std::string(Follower::line_bytes_max, 'x'));
    CHECK(log.news() == "a\n");
    log.append("app.log", "\nb\n");
    CHECK(log.news() == "b\n");
    CHECK(log.problems.starts_with("app.log: line 2 is longer than 8 MiB"));
}

TEST_CASE("follow: the rows of a table come whole, and with its head") {
    FollowedLog log("*.csv");
    log.append("a.csv", "id,note\n1,\"two\n");
    CHECK(log.news() == "id,note\n");
    log.append("a.csv", "lines\"\n");
    log.restart();
    CHECK(log.news() == "1,\"two\nlines\"\n");
    CHECK(log.table_head == "id,note\n");
    CHECK(whole_lines_bytes("1,5\" pipe\n2", true, 9) == 10);
    CHECK(whole_lines_bytes("\"a\"\"\n", true, 9) == 0);
}

TEST_CASE("follow: a position of another version is refused") {
    CHECK(Follower::open({}, "follow 2\n").error().code == Errc::corrupt);
    CHECK(Follower::open({}, "follow 1\n7 x\n").error().code == Errc::corrupt);
}

TEST_CASE("the names of rotated files") {
    for (const char* name : {"app.log", "app.log.1", "app.log.12.gz", "app.log-20260131.zst", "app.log.2026-01-31_08",
                             "app.1.log", "app-2026-01-31T08-00-00.000.log.gz", "app-2026-01-31-1.log"})
        CHECK(earlier_names(std::string("v1.2/") + name).back() == "v1.2/app.log");
    for (const char* name : {"app-2.log", "app2.log", "app.log.bak", "2026-01-31/log", "syslog"})
        CHECK(earlier_names(name).size() == 1);
    CHECK(earlier_names("worker-2.log.1").back() == "worker-2.log");
}

TEST_CASE("a pattern skips unfinished files") {
    CHECK(matches_pattern("out/**/*.csv", "out/day=1/part-0.csv"));
    const std::string days = "**/day={2025-12-31..2026-01-02}/*";
    CHECK(matches_pattern(days, "a/b/day=2025-12-31/f"));
    CHECK(matches_pattern(days, "day=2026-01-02/f"));
    CHECK_FALSE(matches_pattern(days, "2026-01-01/day=2026-01-03/f"));
    CHECK(fixed_prefix("a/day={2026-01-09..2026-01-12}/*") == "a/day=2026-01-");
    CHECK_FALSE(matches_pattern("out/**/*.csv", "out/_temporary/0/part-0.csv"));
    CHECK_FALSE(matches_pattern("*/*.csv", "_temporary/part-0.csv"));
    CHECK_FALSE(matches_pattern("*.csv", ".a.csv"));
    CHECK(matches_pattern("_temporary/*.csv", "_temporary/part-0.csv"));
    CHECK(may_match_below("out/**/*.csv", "out/a/b"));
    CHECK(may_match_below("*/in/*.csv", "a"));
    CHECK_FALSE(may_match_below("out/*.csv", "out/a"));
}

// limit: Connectors: files of a source with FOLLOW
TEST_CASE("follow: at most 2,000 files are followed", "[large]") {
    FollowedLog log("*.log");
    std::size_t made = 0;
    for (const std::size_t count : {Follower::files_max, 2 * Follower::files_max}) {
        for (; made < count; ++made)
            log.append(concat("f", made, ".log"), concat("the line of file ", made, "\n"));
        const Status looked = log.look();
        REQUIRE(looked.has_value() == (count == Follower::files_max));
        if (!looked) CHECK(looked.error().detail.starts_with("there are too many files to follow: at most 2,000"));
    }
}

}  // namespace
}  // namespace weir::connect
