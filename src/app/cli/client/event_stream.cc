#include "cli/client/event_stream.h"

#include "base/limits.h"

#include <utility>

namespace weir::cli {
namespace {

constexpr std::size_t event_bytes_max = 64 * limits::mib;
constexpr std::size_t refusal_bytes_max = limits::mib;

std::string request_of(const ServerChoice& choice, const std::string& path, const std::string& last_id) {
    // No Accept: who names text/event-stream is not told why it is to come back later.
    std::string out =
        concat("GET ", choice.address.prefix, path, " HTTP/1.0\r\nHost: ", choice.address.authority(), "\r\n");
    if (!choice.api_key.empty()) out += "Authorization: Bearer " + choice.api_key + "\r\n";
    if (!last_id.empty()) out += "Last-Event-ID: " + last_id + "\r\n";
    return out + "\r\n";
}

}  // namespace

Result<std::optional<ServerEvent>> ServerEventParser::next() {
    ServerEvent event;
    std::string id = last_id_;
    bool has_data = false;
    std::size_t at = at_;
    while (true) {
        const std::size_t end = buffer_.find('\n', at);
        if (end == std::string::npos) {
            if (buffer_.size() - at_ > event_bytes_max)
                return Error{Errc::too_large, "the server sent an unterminated event"};
            // What was read goes once it is the larger part, so that each byte moves at most about once.
            if (at_ > 0 && at_ >= buffer_.size() / 2) {
                buffer_.erase(0, at_);
                at_ = 0;
            }
            return std::optional<ServerEvent>();
        }
        std::string_view line = std::string_view(buffer_).substr(at, end - at);
        if (line.ends_with('\r')) line.remove_suffix(1);
        at = end + 1;
        if (line.empty()) {
            at_ = at;
            last_id_ = id;
            if (has_data) return std::optional<ServerEvent>(std::move(event));
            event = {};
            continue;
        }
        const std::size_t colon = line.find(':');
        const std::string_view name = line.substr(0, colon);
        std::string_view value = colon == std::string_view::npos ? std::string_view() : line.substr(colon + 1);
        if (value.starts_with(' ')) value.remove_prefix(1);
        if (name == "data") {
            if (std::exchange(has_data, true)) event.data += '\n';
            event.data += value;
        } else if (name == "event") {
            event.event = value;
        } else if (name == "id") {
            id = value;
        }
    }
}

Result<EventStream> EventStream::open(const ServerChoice& choice, const std::string& path, const std::string& last_id,
                                      int stop_fd, std::int64_t timeout_ms, std::optional<Problem>& refused) {
    EventStream stream(TRY(Pipe::connect(choice.address, timeout_ms)));
    const Patience patience{timeout_ms, stop_fd};
    AnswerParser response;
    Status asked = stream.pipe_.send_all(request_of(choice, path, last_id), patience);
    if (asked) asked = stream.pipe_.receive_head(response, patience);
    if (!asked) {
        const Errc code = asked.error().code;
        if (code != Errc::deadline && code != Errc::io) return asked.error();
        return Error{code, choice.address.text() + (code == Errc::io ? " closed the connection" : " does not answer")};
    }
    Answer answer = static_cast<const Answer&>(response.head());
    if (answer.status == 200 && response.head().type.starts_with("text/event-stream")) {
        if (!last_id.empty()) stream.parser_.feed("id: " + last_id + "\n\n");  // until the server says another
        stream.parser_.feed(TRY(response.read_piece()));
        return stream;
    }
    const Result<bool> taken = stream.pipe_.receive_body(response, patience, [&answer](std::string_view piece) {
        return (answer.body += piece).size() < refusal_bytes_max;
    });
    if (!taken && taken.error().code != Errc::io) return taken.error();
    refused = problem_of(choice.address, answer);
    return stream;
}

Result<EventStream::Next> EventStream::next(ServerEvent& event) {
    heard_ = false;
    for (bool open = true; open;) {
        if (auto found = TRY(parser_.next())) {
            event = std::move(*found);
            return Next::event;
        }
        std::string bytes;
        const Result<bool> read = pipe_.read(bytes);
        open = read && read.value();
        if (open && bytes.empty()) return Next::quiet;
        heard_ |= !bytes.empty();
        parser_.feed(bytes);
    }
    return Next::ended;
}

}  // namespace weir::cli
