#include "tcp/detail/framer.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::tcp {
namespace {

using namespace std::string_view_literals;

std::string framed(Format format, std::string_view bytes, std::size_t step, bool is_cut = false) {
    Framer framer(format);
    std::string out;
    for (std::size_t at = 0; at < bytes.size(); at += step)
        framer.put(bytes.substr(at, step), {}, out);
    framer.finish(is_cut, {}, out);
    return out;
}

TEST_CASE("Lines pass unchanged, and an unfinished one only at a proper end") {
    for (const std::size_t step : {1u, 3u, 100u}) {
        CHECK(framed(Format::lines, "a\r\n\nbc\nd", step) == "a\r\n\nbc\nd\n");
        CHECK(framed(Format::lines, "a\r\n\nbc\nd", step, true) == "a\r\n\nbc\n");
    }
}

TEST_CASE("A syslog connection keeps its framing, and a length needs a whole priority behind it") {
    const auto f = [](std::string_view bytes, std::initializer_list<std::string_view> messages,
                      bool ends_truncated = false) {
        std::string want;
        for (const std::string_view& message : messages)
            append_syslog_event(message, {}, ends_truncated && &message == messages.end() - 1, want);
        for (const std::size_t step : {1u, 3u, 100u})
            CHECK(framed(Format::syslog, bytes, step) == want);
    };
    f("6 <1>a\nb4 <2>c\n<3>d\r\n<4>e\0<5>f"sv, {"<1>a\nb", "<2>c", "<3>d", "<4>e", "<5>f"});
    f("404 not found\n12\n0 <1>a\n1234567890 <1>b\n5  <1>c\n",
      {"404 not found", "12", "0 <1>a", "1234567890 <1>b", "5  <1>c"});
    for (const std::string line :
         {"502 <html>", "99999999 <3", "99999999 <3>x", "7 <", "7 <>", "7 <1 2>", "7 <192>x", "7 <1234>x", "2 <13>x"}) {
        f("<1>a\n" + line + "\n<2>b\n", {"<1>a", line, "<2>b"});
        f("4 <1>a" + line + "\n6 <2>b\nc", {"<1>a", line, "<2>b\nc"});
        f(line + "\n4 <1>a4 <2>b", {line, "<1>a", "<2>b"});
    }
    f("<1>a\n502 <13>b\n<2>c\n", {"<1>a", "502 <13>b", "<2>c"});
    f("3 <1>3 <2>", {"<1>", "<2>"});
    f("100 <1>short", {"<1>short"}, true);
}

TEST_CASE("What is too long is cut, and the next one is found") {
    const std::string line(line_bytes_max + 100'000, 'x');
    const std::string lines = framed(Format::lines, line + "\nnext\n", 65'536);
    CHECK(lines.size() == line_bytes_max + 6);
    CHECK(lines.ends_with("x\nnext\n"));
    const std::string message = "<1>" + std::string(syslog_bytes_max, 'x');
    for (const std::string& bytes : {message + "\nnext", std::to_string(message.size()) + ' ' + message + "next"})
        CHECK(framed(Format::syslog, bytes, 65'536).ends_with("x\",\"truncated\":true}\n{\"message\":\"next\"}\n"));
}

}  // namespace
}  // namespace weir::tcp
