#include "cli/produce/event_format.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cli {
namespace {

// "line: event" each, notes behind '#', and "!why" behind what came before an error.
std::string read_as(const InputOptions& options, const std::string& bytes, std::size_t step) {
    EventLines lines;
    FormatReader reader(options, lines);
    Status done;
    for (std::size_t at = 0; at < bytes.size() && done; at += step)
        done = reader.feed(std::string_view(bytes).substr(at, step));
    if (done) done = reader.finish();
    const LineBatch all = lines.take(1'000'000, SIZE_MAX, true);
    std::string out, body = all.body;
    for (const std::int64_t line : all.lines) {
        out += std::to_string(line) + ": " + body.substr(0, body.find('\n') + 1);
        body.erase(0, body.find('\n') + 1);
    }
    for (const auto& [reason, left] : lines.take_left_out())
        out += "- " + std::to_string(left.count) + " " + reason + ", line " + std::to_string(left.first_line) + ": " +
               left.why + "\n";
    for (const std::string& note : reader.take_notes())
        out += "# " + note + "\n";
    return done ? out : out + "!" + done.error().detail;
}

std::string read_as(const InputOptions& options, const std::string& bytes) {
    const std::string whole = read_as(options, bytes, bytes.size() + 1);
    for (const std::size_t step : {1u, 2u, 3u, 7u}) {
        INFO(bytes << " in steps of " << step);
        CHECK(read_as(options, bytes, step) == whole);
    }
    return whole;
}

TEST_CASE("a table is read as it was written, and that is told in a line") {
    const InputOptions csv{.format = EventFormat::csv};
    CHECK(read_as(csv, "id,n\nx,1\n") ==
          "2: {\"id\":\"x\",\"n\":1}\n# UTF-8, fields separated by ',', header in line 1\n");
    CHECK(read_as(csv, "M\xFCller\n") ==
          "!line 1 is not UTF-8. If the text has another encoding, name that, as with --encoding windows-1252");
    CHECK(read_as({.format = EventFormat::csv, .encoding = record::TextEncoding::windows_1252},
                  "Preise;;\nid;n;\nM\xFCller;1,5;\nx;1;2;3\n") ==
          "3: {\"id\":\"M\u00FCller\",\"n\":1.5}\n- 1 bad_csv, line 4: 4 fields, and the header has 3; not sent\n"
          "# Windows-1252, fields separated by ';', decimal comma, header in line 2\n"
          "# column 3 of the table left out: no name in the header\n# skipped 1 row above the header (line 1)\n");
    InputOptions told = csv;
    told.encoding = record::TextEncoding::mac_roman;
    told.table.title_rows = 0;
    CHECK(read_as(told, "a\tb\nM\x9Fller\t1\n") ==
          "2: {\"a\":\"M\u00FCller\",\"b\":1}\n# Mac Roman, fields separated by tabs, header in line 1\n");
}

TEST_CASE("JSON is read in the encoding that is named") {
    CHECK(read_as({.encoding = record::TextEncoding::windows_1252}, "{\"a\":\"M\xFCller\"}\n{\"a\":1}\n") ==
          "1: {\"a\":\"M\u00FCller\"}\n2: {\"a\":1}\n");
    CHECK(read_as({}, "\xef\xbb\xbf{\"a\":\"gr\u00FCn\"}\n") == "1: {\"a\":\"gr\u00FCn\"}\n");
}

TEST_CASE("raw lines are messages, and lines of an access log events") {
    const InputOptions raw{.format = EventFormat::raw}, combined{.format = EventFormat::combined};
    CHECK(
        read_as(raw, "\xef\xbb\xbfone \"two\"\r\n\n  \n{\"a\":1}\t\nlast") ==
        "1: {\"message\":\"one \\\"two\\\"\"}\n4: {\"message\":\"{\\\"a\\\":1}\\u0009\"}\n5: {\"message\":\"last\"}\n");
    CHECK(read_as(raw, "\xff\n") ==
          "1: {\"message\":\"\xff\"}\n# line 1: lines that are not UTF-8 become dead letters. If the text has "
          "another encoding, name that, as with --encoding windows-1252\n");
    CHECK(read_as(combined, "nope\n\n::1 - - [05/Mar/2026:08:15:00 +0100] \"-\" 408 0\r\n") ==
          "3: {\"timestamp\":\"05/Mar/2026:08:15:00 +0100\",\"ip\":\"::1\",\"status\":408,\"bytes\":0}\n"
          "- 1 bad_line, line 1: not a line of an access log (combined); not sent\n");
}

TEST_CASE("what --format may say") {
    CHECK(parse_event_format("csv").value() == EventFormat::csv);
    CHECK(parse_event_format("tsv").error().detail ==
          "--format takes ndjson, csv, combined, raw, parquet or xlsx, not \"tsv\"");
}

}  // namespace
}  // namespace weir::cli
